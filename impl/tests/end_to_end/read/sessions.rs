//! Sessions in the client and on the command line: merges, shared files, other clusters, and the choice of a replica.

use katakv::client::{Client, ClientOptions, ClusterId, Error, Session};
use katakv::session;
use katakv_core::{EntryId, Epoch, Index, Partition, Reply, ScanPage};
use katakv_testkit::TEST_TIMEOUT;
use katakv_testkit::cli::Cli;
use katakv_testkit::fake_node::{CLUSTER, FakeNode, Reaction, lost, value, written};
use std::assert_matches;
use std::fs::File;
use std::time::Duration;

/// A session that has written the key `a` at index 7 in each of these epochs.
pub(crate) fn wrote(cluster: ClusterId, epochs: &[u64]) -> Session {
    let mut session = Session::default();
    session.bind_cluster(cluster).unwrap();
    for epoch in epochs {
        session.record_write(Partition::of_key(b"a"), EntryId::new(Epoch(*epoch), Index(7)));
    }
    session
}

/// A node in epoch 9 that has lost index 7 of the epochs 1 and 2.
pub(crate) async fn after_failovers() -> FakeNode {
    let node = FakeNode::start(0, |request, _| {
        Reaction::Reply(match request.seen() {
            Some(EntryId {
                epoch: Epoch(epoch @ (1 | 2)),
                index: Index(7),
            }) => Reply::Lost(lost(epoch, 7, 7)),
            _ if request.write_level().is_some() => written(9, 7),
            _ => value(9, 7),
        })
    });
    node.await
}

#[tokio::test]
async fn the_command_line_merges_four_epochs_and_hides_no_loss() {
    let node = after_failovers().await;
    let merge = format!(
        "session merge {} {}",
        wrote(CLUSTER, &[1, 3]),
        wrote(CLUSTER, &[2, 4])
    );
    let output = Cli::with_nodes(node.as_all_nodes()).run(&merge, 0).await;
    assert_eq!(output.stdout.trim().parse(), Ok(wrote(CLUSTER, &[1, 4])));
    output.notes("LOST: e2:7");
}

#[tokio::test]
async fn a_session_file_keeps_what_another_command_has_stored_meanwhile() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("session");
    let shared = file.clone();
    let node = FakeNode::start(0, move |request, _| {
        if request.seen().is_some() {
            return Reaction::Reply(value(9, 7));
        }
        session::store(&shared, &wrote(CLUSTER, &[3, 4])).unwrap();
        Reaction::Reply(written(9, 7))
    })
    .await;
    let put = format!("put a 1 --session {}", file.display());
    Cli::with_nodes(node.as_all_nodes()).run(&put, 0).await;
    assert_eq!(session::load(&file).unwrap(), wrote(CLUSTER, &[4, 9]));
}

#[tokio::test]
async fn a_command_waits_for_no_lock_of_the_script_that_runs_it() {
    let node = after_failovers().await;
    let cli = Cli::with_nodes(node.as_all_nodes());
    let expected = wrote(CLUSTER, &[9]);
    for command in [
        "put a 1 --session",
        &format!("session merge {expected} {expected} --into"),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("session");
        let held = [
            File::create(&file),
            File::create(file.with_extension("lock")),
            File::open(&directory),
        ];
        held.iter()
            .for_each(|file| file.as_ref().unwrap().lock().unwrap());
        cli.run(&format!("{command} {}", file.display()), 0).await;
        assert_eq!(session::load(&file).unwrap(), expected, "{command}");
    }
}

#[tokio::test]
async fn a_command_gives_up_on_a_locked_session_file_at_its_timeout() {
    let node = after_failovers().await;
    let cli = Cli::with_nodes(node.as_all_nodes());
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("session");
    let _held = session::lock(&file, Duration::ZERO).await.unwrap();
    let token = wrote(CLUSTER, &[9]);
    for command in [
        "put a 1 --session",
        &format!("session merge {token} {token} --into"),
    ] {
        let output = cli
            .run(&format!("{command} {} --timeout-ms 20", file.display()), 1)
            .await;
        output.notes("still locked after 20 ms");
    }
    assert_eq!(node.requests(), []);
}

#[tokio::test]
async fn a_symbolic_link_and_its_target_stay_one_session_file() {
    let node = after_failovers().await;
    let cli = Cli::with_nodes(node.as_all_nodes());
    let expected = wrote(CLUSTER, &[9]);
    let merge = format!("session merge {expected} {expected} --into");
    for command in ["put a 1 --session", &merge] {
        for target_exists in [true, false] {
            let directory = tempfile::tempdir().unwrap();
            let [link, target] = ["link", "target"].map(|name| directory.path().join(name));
            std::os::unix::fs::symlink("target", &link).unwrap();
            if target_exists {
                session::store(&target, &Session::default()).unwrap();
            }
            cli.run(&format!("{command} {}", link.display()), 0).await;
            assert!(link.is_symlink(), "{command}");
            assert_eq!(session::load(&target).unwrap(), expected, "{command}");
        }
    }
}

#[tokio::test]
async fn a_session_of_another_cluster_reaches_no_replica() {
    let node = after_failovers().await;
    let client = node.client(ClientOptions::default());
    let mut own = Session::default();
    let foreign = &mut wrote(ClusterId(5), &[3, 4]);
    for error in [
        client.get(foreign, "a").await.err(),
        client.get_linearizable(foreign, "b").await.err(),
        client.scan(foreign, "", None, 1).await.err(),
        client.confirm(foreign).await.err(),
        client.merge(&mut own, foreign).await.err(),
    ] {
        assert_matches!(error, Some(Error::WrongCluster(_)));
    }
    assert_eq!(own, Session::default());
    assert_eq!(node.requests(), []);
}

/// Only the nodes' answers move the simulated clock.
#[tokio::test(start_paused = true)]
async fn scans_leave_a_slow_follower() {
    // While a blocking task runs, tokio does not skip to the next timer when it waits for a socket.
    let (_is_running, end) = std::sync::mpsc::channel::<()>();
    tokio::task::spawn_blocking(move || end.recv_timeout(TEST_TIMEOUT));
    let start = |id, takes_ms| {
        FakeNode::start(id, move |_, _| {
            tokio::spawn(tokio::time::advance(Duration::from_millis(takes_ms)));
            Reaction::Reply(Reply::Page {
                page: ScanPage::default(),
                at: EntryId::ZERO,
            })
        })
    };
    let nodes = [start(0, 100).await, start(1, 3).await, start(2, 3).await];
    let client = Client::with_nodes(
        nodes.each_ref().map(|node| node.address),
        ClientOptions::default(),
    );
    for _ in 0..20 {
        client.scan(&mut Session::default(), "", None, 1).await.unwrap();
    }
    assert_eq!(nodes[0].requests().len(), 4, "it gets one turn");
}
