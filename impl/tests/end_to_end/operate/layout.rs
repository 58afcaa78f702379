//! Nodes come and go, and partitions move.

use crate::support::cluster::{BOOTSTRAP_MEMBERS, key_in, settled, status, until};
use crate::unused_address;
use katakv_core::{Index, NodeId};
use katakv_node::driver::{origin, version_file};
use katakv_testkit::cli::{Cli, katakv, words};
use katakv_testkit::nodes::{Nodes, Process};
use katakv_wire::wire::PartitionStatus;
use serde_json::json;
use std::process::Stdio;
use tokio::io::{AsyncReadExt, copy};
use tokio::net::{TcpListener, TcpStream};

/// Initializes and starts a node that has been added.
async fn start(nodes: &Nodes, id: u8) -> Process {
    Cli::new("").run(&nodes.command("init", NodeId(id)), 0).await;
    Process::start(&nodes.command("serve", NodeId(id)))
}

/// How many partitions each of the first five nodes has a replica of.
async fn held(nodes: &Nodes) -> [usize; 5] {
    let status = status(nodes).await;
    let partitions = status["partitions"].as_array().into_iter().flatten();
    let replicas = Vec::from_iter(partitions.flat_map(|of| of["replicas"].as_array().unwrap()));
    std::array::from_fn(|node| {
        replicas
            .iter()
            .filter(|of| of["node"] == format!("n{node}"))
            .count()
    })
}

async fn fill(nodes: &Nodes) {
    for partition in 0..10 {
        nodes.put(&key_in(partition), "kept").await;
    }
}

async fn assert_kept(nodes: &Nodes) {
    for partition in 0..10 {
        let command = format!("get {} --linearizable", key_in(partition));
        nodes.cli().run(&command, 0).await.prints("kept");
    }
}

/// A stopped cluster whose directories are as 0.1.0 would have left them.
async fn stopped_at_first_version() -> Nodes {
    let mut nodes = settled().await;
    // A node whose log is empty would take the missing files for a lost disk.
    for node in BOOTSTRAP_MEMBERS {
        let has_entries = |of: &PartitionStatus| of.applied.index > Index::ZERO;
        nodes
            .wait_for(node, |partitions| partitions.iter().all(has_entries))
            .await;
    }
    for node in BOOTSTRAP_MEMBERS {
        nodes.kill(node);
    }
    for node in BOOTSTRAP_MEMBERS {
        for file in ["founding", "version", "origin"] {
            std::fs::remove_file(nodes.data(node).join(file)).unwrap();
        }
        // This one lists no other file.
        origin::mark(&nodes.data(node)).unwrap();
    }
    nodes
}

async fn start_bootstrap_members(nodes: &mut Nodes, stopped: &[NodeId]) {
    for node in stopped {
        nodes.restart(*node);
    }
    for node in BOOTSTRAP_MEMBERS {
        nodes.wait_for_voter(node).await;
    }
}

#[tokio::test]
async fn what_is_not_possible_is_refused_and_a_dry_run_changes_nothing() {
    let mut nodes = settled().await;
    let (cli, new, own) = (nodes.cli(), unused_address(), nodes.address(NodeId(1)));
    let planned = cli.run(&format!("node replace 1 --by {new} --dry-run"), 0).await;
    assert_eq!(
        planned.stdout.matches("would move").count(),
        10,
        "{}",
        planned.stdout
    );
    planned.prints(&format!("would add n3 at {new}"));
    planned.prints("would remove n1");
    cli.run("balance", 0).await.prints("evenly");
    cli.run("move p3 --undo", 0).await.prints("p3 does not move");
    for (command, why) in [
        ("node remove 1", "only two would be left"),
        ("node remove 7", "there is no node n7"),
        ("move p3 --from 1 --to 3", "there is no node n3"),
        ("move p3 --from 1 --to 2", "n2 holds p3 already"),
        (&format!("node replace 1 --by {own}"), "katakv rebuild"),
    ] {
        cli.run(command, 1).await.notes(why);
    }
    let not_added = Cli::new("").run(&nodes.command("init", NodeId(3)), 1).await;
    not_added.notes("katakv node add");
    assert_eq!(status(&nodes).await["nodes"].as_array().unwrap().len(), 3);

    nodes.kill(NodeId(1));
    nodes.kill(NodeId(2));
    let replace = format!("node replace 1 --by {new}");
    nodes.cli_with("").run(&replace, 1).await.notes("no majority");
}

#[tokio::test]
async fn a_node_is_added_gets_its_share_and_another_one_leaves() {
    let (mut nodes, new) = (stopped_at_first_version().await, unused_address());
    start_bootstrap_members(&mut nodes, &BOOTSTRAP_MEMBERS).await;
    let cli = nodes.cli();
    fill(&nodes).await;
    let added = cli.run(&format!("node add {new}"), 0).await;
    added.prints(&format!("n3 is at {new}"));
    added.notes("--id 3");
    let a_move = "move p3 --from 1 --to 3";
    cli.run(a_move, 1).await.notes("n3 does not answer");

    let _new = start(&nodes, 3).await;
    until("n3 answers", async || {
        cli.output(&format!("{a_move} --dry-run")).await.code == Some(0)
    })
    .await;
    assert_eq!(held(&nodes).await[3], 0, "it was a dry run");
    for _ in 0..2 {
        cli.run(a_move, 0).await.prints("p3 is on n0 n2 n3");
    }
    cli.run("balance --dry-run", 0).await.prints("would move");
    cli.run(&format!("node add {new} --balance"), 0)
        .await
        .prints("6 of 6: moved");
    let is_even = async || {
        held(&nodes).await[..4]
            .iter()
            .all(|count| (7..=8).contains(count))
    };
    until("they are spread", is_even).await;

    cli.run("node remove 0", 0).await.prints("n0 is removed");
    until("n0 has left", async || held(&nodes).await == [0, 10, 10, 10, 0]).await;
    assert_kept(&nodes).await;
    let joined = Cli::new(&format!("--join {new} --timeout-ms 60000"));
    joined.run(&format!("get {}", key_in(3)), 0).await.prints("kept");
    let again = async || Cli::new("").output(&nodes.command("serve", NodeId(0))).await;
    until("n0 has stopped for good", async || {
        again().await.stderr.contains("was removed")
    })
    .await;
    let (data, dir) = (nodes.data(NodeId(0)), tempfile::tempdir().unwrap());
    let recover = format!("recover {} --to {}", data.display(), dir.path().display());
    let left = Cli::new("").run(&recover, 7).await.stdout;
    assert_eq!(
        left.matches("EMPTY").count(),
        10,
        "it has removed its data: {left}"
    );
    let other = format!("node replace 0 --by {}", unused_address());
    cli.run(&other, 1).await.notes("removed already");
}

#[tokio::test]
async fn a_dead_node_is_replaced_and_its_disk_is_no_part_of_a_majority() {
    let (mut nodes, new) = (settled().await, unused_address());
    fill(&nodes).await;
    nodes.kill(NodeId(2));
    let (cli, replace) = (nodes.cli(), format!("node replace 2 --by {new}"));
    let starting = async {
        until("n3 is listed", async || {
            status(&nodes).await["nodes"].get(3).is_some()
        })
        .await;
        start(&nodes, 3).await
    };
    let (replaced, heir) = tokio::join!(cli.run(&replace, 0), starting);
    replaced.prints("10 of 10: moved p9 from n2 to n3");
    cli.run(&replace, 0).await.prints("n2 is removed");

    // What is known of the layout survives a restart, and the joining replica counts.
    nodes.restart_with(NodeId(0), "");
    nodes.wait_for_voter(NodeId(0)).await;
    nodes.kill(NodeId(1));
    assert_kept(&nodes).await;

    drop(heir);
    BOOTSTRAP_MEMBERS.into_iter().for_each(|node| nodes.kill(node));
    for (other, missing) in [(2, "levels leader and quorum"), (3, "level leader")] {
        let ([one, other], dir) = (
            [0, other].map(|id| nodes.data(NodeId(id))),
            tempfile::tempdir().unwrap(),
        );
        let recover = format!(
            "recover {} {} --to {}",
            one.display(),
            other.display(),
            dir.path().display()
        );
        let printed = Cli::new("").run(&recover, 0).await.stdout;
        assert_eq!(
            printed.matches(&format!("at {missing} after")).count(),
            10,
            "{printed}"
        );
    }
}

/// Runs `command`, and kills it once it `has_begun`. If it ends by itself, the test fails with its output.
async fn interrupt(nodes: &Nodes, command: &str, has_begun: impl AsyncFn() -> bool) {
    let line = format!("{command} --timeout-ms 60000 --config {}", nodes.file().display());
    let mut process = katakv(&words(&line))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    until(&format!("`{command}` has begun"), async || {
        process.try_wait().unwrap().is_some() || has_begun().await
    })
    .await;
    process.kill().unwrap();
    let output = process.wait_with_output().unwrap();
    assert_eq!(output.status.code(), None, "{command}: {output:?}");
}

/// Proxies connections to `node`, and closes each one once the client has sent `bytes_max` bytes.
async fn forward_at_most(bytes_max: u64, listener: TcpListener, node: String) {
    while let Ok((mut client, _)) = listener.accept().await {
        let Ok(mut server) = TcpStream::connect(&node).await else {
            continue;
        };
        tokio::spawn(async move {
            let (from_client, mut to_client) = client.split();
            let (mut from_server, mut to_server) = server.split();
            let mut from_client = from_client.take(bytes_max);
            tokio::select! {
                _ = copy(&mut from_client, &mut to_server) => {}
                _ = copy(&mut from_server, &mut to_client) => {}
            }
        });
    }
}

/// A proxy in front of n3 cuts each connection before the large value in p6 gets through. So a move of p6 to
/// n3 stays unfinished, however long the test takes.
#[tokio::test]
async fn a_slow_move_goes_on_without_its_command_and_can_be_undone() {
    let (nodes, new) = (settled().await, unused_address());
    let cli = nodes.cli();
    nodes.put(&key_in(6), &"v".repeat(1 << 20)).await;
    let published = TcpListener::bind(new.to_string()).await.unwrap();
    let own = unused_address();
    tokio::spawn(forward_at_most(1 << 19, published, own.to_string()));
    cli.run(&format!("node add {new}"), 0).await;
    Cli::new("").run(&nodes.command("init", NodeId(3)), 0).await;
    let _new = Process::start(&format!("{} --listen {own}", nodes.command("serve", NodeId(3))));
    let slowly = "move p6 --from 2 --to 3 --rate-mib 1";
    until("n3 answers", async || {
        cli.output(&format!("{slowly} --dry-run")).await.code == Some(0)
    })
    .await;
    let is_shown = async || {
        cli.output("status")
            .await
            .stdout
            .contains("moving: p6 from n2 to n3")
    };
    interrupt(&nodes, slowly, async || {
        is_shown().await && held(&nodes).await[3] == 1
    })
    .await;
    cli.run("move p6 --from 1 --to 3", 1)
        .await
        .notes("on its way from n2 to n3");
    cli.run("move p6 --undo --dry-run", 0).await.prints("would undo");
    assert!(is_shown().await);
    cli.run("move p6 --undo", 0).await.prints("p6 is on n0 n1 n2");
    until("n3 has nothing", async || {
        held(&nodes).await == [10, 10, 10, 0, 0]
    })
    .await;

    // A node is marked before it is emptied, so that nobody moves anything to it meanwhile.
    interrupt(&nodes, "node remove 2 --rate-mib 1", async || {
        held(&nodes).await[3] > 0
    })
    .await;
    until("n2 is marked", async || {
        status(&nodes).await["nodes"][2]["leaving"] == true
    })
    .await;
}

#[tokio::test]
async fn status_says_what_an_upgrade_waits_for_until_it_is_finished() {
    let mut nodes = stopped_at_first_version().await;
    nodes.restart(NodeId(0));
    let cli = nodes.cli_with("");
    let newest = json!(katakv_wire::wire::greeting::SPOKEN.newest);
    let upgrade = async |nodes: &Nodes| status(nodes).await["upgrade"].clone();
    until("n0 answers", async || cli.output("status").await.code == Some(0)).await;
    assert_eq!(
        upgrade(&nodes).await,
        json!({"version": newest, "waits_for": ["n1", "n2"]})
    );
    cli.run("status", 0)
        .await
        .prints("A node can still go back to a program that has run");
    cli.run("upgrade finish", 5).await.notes("n1");
    let promised = version_file::read(&nodes.data(NodeId(0))).unwrap().promised;
    assert_eq!(
        promised,
        katakv_wire::wire::greeting::FIRST,
        "nothing was changed"
    );

    start_bootstrap_members(&mut nodes, &BOOTSTRAP_MEMBERS[1..]).await;
    for _ in 0..2 {
        let finished = nodes.cli().ask_all("upgrade finish").await.stdout;
        assert!(
            finished.contains("versions") && !finished.contains("waits"),
            "{finished}"
        );
    }
    nodes.restart_with(NodeId(2), "");
    nodes.wait_for_voter(NodeId(2)).await;
    assert_eq!(upgrade(&nodes).await, json!({"version": newest, "waits_for": []}));
    assert_eq!(status(&nodes).await["nodes"][2]["version"]["promised"], newest);
}

#[tokio::test]
async fn a_node_that_was_away_during_its_removal_hears_of_it_and_stops() {
    let (mut nodes, new) = (settled().await, unused_address());
    let cli = nodes.cli();
    cli.run(&format!("node add {new}"), 0).await;
    Cli::new("").run(&nodes.command("init", NodeId(3)), 0).await;
    let serve = nodes.command("serve", NodeId(3));
    let (client, leave) = (
        nodes.client(Default::default()),
        katakv::client::LayoutChange::Leave(NodeId(3)),
    );
    let is_marked = async || {
        client
            .change_layout(leave.clone())
            .await
            .is_ok_and(|layout| layout.is_leaving(NodeId(3)))
    };
    until("n3 is marked", is_marked).await;
    cli.run("status", 0).await.prints("leaving: n3");
    cli.run("move p3 --from 1 --to 3", 1).await.notes("n3 is leaving");
    cli.run("balance", 0).await.prints("evenly");
    cli.run(&format!("node add {new}"), 0).await;
    assert_eq!(status(&nodes).await["nodes"][3]["leaving"], false);
    cli.run("node remove 3", 0).await.prints("n3 is removed");
    let log = nodes.log("back");
    let _back = Process::start_logging(&serve, std::fs::File::create(&log).unwrap());
    let says_so = async || {
        std::fs::read_to_string(&log)
            .unwrap()
            .contains("was removed from its cluster, and stops. Its data directory can be deleted")
    };
    until("n3 stops", says_so).await;

    let client = katakv::client::Cluster::new(nodes.placed(), Default::default());
    assert!(client.refresh_layout().await.unwrap().is_removed(NodeId(3)));
    BOOTSTRAP_MEMBERS.into_iter().for_each(|node| nodes.kill(node));
    assert!(client.refresh_layout().await.is_err(), "nobody has answered");
}
