//! Addresses change, and go to others.

use crate::support::cluster::{BOOTSTRAP_MEMBERS, settled, status, until};
use crate::unused_address;
use katakv_core::NodeId;
use katakv_testkit::cli::Cli;
use katakv_testkit::nodes::Process;
use serde_json::json;
use std::fs;

#[tokio::test]
async fn a_node_gets_another_address_by_a_command_and_all_get_one_by_the_file() {
    let (mut nodes, new) = (settled().await, unused_address());
    let (cli, command) = (nodes.cli(), format!("node address 1 {new}"));
    let listed = async |nodes: &_, node: usize| status(nodes).await["nodes"][node]["address"].clone();
    cli.run(&format!("{command} --dry-run"), 0)
        .await
        .prints("would list n1");
    let taken = format!("node address 1 {}", nodes.address(NodeId(2)));
    cli.run(&taken, 1).await.notes("n2 has that address");
    cli.run(&command, 0).await.prints(&format!("n1 is at {new}"));
    let kept = || fs::read_to_string(nodes.data(NodeId(1)).join("layout")).unwrap_or_default();
    until("n1 has heard of it", async || kept().contains(&new.to_string())).await;
    nodes.kill(NodeId(1));
    let moved = Process::start(&nodes.command("serve", NodeId(1)));
    let joined = |address| Cli::new(&format!("--join {address} --timeout-ms 60000"));
    until("n1 listens there", async || {
        joined(new).output("put k v --level all").await.code == Some(0)
    })
    .await;

    drop(moved);
    let (mut file, all_new) = (
        fs::read_to_string(nodes.file()).unwrap(),
        katakv_platform::loopback::unused_addresses::<3>().unwrap(),
    );
    for (node, new) in BOOTSTRAP_MEMBERS.into_iter().zip(all_new) {
        nodes.kill(node);
        file = file.replace(&format!("\"{}\"", nodes.address(node)), &format!("\"{new}\""));
    }
    fs::write(nodes.file(), file).unwrap();
    let _all = BOOTSTRAP_MEMBERS.map(|node| Process::start(&nodes.command("serve", node)));
    for (node, new) in all_new.iter().enumerate() {
        until("the list follows", async || {
            listed(&nodes, node).await == json!(new)
        })
        .await;
    }
    joined(all_new[0])
        .run("get k --linearizable", 0)
        .await
        .prints("v");
}

#[tokio::test]
async fn join_leads_to_the_cluster_that_the_file_names_and_to_no_other() {
    let (nodes, dir) = (settled().await, tempfile::tempdir().unwrap());
    nodes.put("k", "first").await;
    let [router, gone @ ..] = katakv_platform::loopback::unused_addresses::<4>().unwrap();
    let (file, running) = (dir.path().join("old.toml"), nodes.address(NodeId(1)));
    fs::write(
        &file,
        format!("cluster = '1'\nnodes = {}\njoin = '{running}'", json!(gone)),
    )
    .unwrap();
    let old = format!("--config {}", file.display());
    let _router = Process::start(&format!("router --listen {router} {old}"));
    let routed = format!("--router {router}");
    for way in [&old, &routed] {
        Cli::new(way)
            .run("get k --linearizable --timeout-ms 60000", 0)
            .await
            .prints("first");
    }
    let direct = format!("--config {}", nodes.file().display());
    for (way, code) in [(direct, 5), (routed, 1), (format!("--join {running}"), 1)] {
        // Exit code 5 comes only when the timeout has passed. The other refusals come at once.
        let timeout_ms = if code == 5 { 2000 } else { 60_000 };
        let refused = Cli::new(&way)
            .run(
                &format!("put k second --cluster b --timeout-ms {timeout_ms}"),
                code,
            )
            .await;
        refused.notes("000000000000000b");
    }
    nodes.cli().run("get k --linearizable", 0).await.prints("first");
    let example = async || Cli::new("").run("config", 0).await.stdout;
    assert_ne!(example().await, example().await, "each has its own id");
}
