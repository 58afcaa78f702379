//! `status` and `transfer-leadership` on real nodes.

use crate::{k, long_timeout};
use katakv::client::{Client, Error};
use katakv_core::NodeId;
use katakv_platform::loopback::unused_addresses;
use katakv_testkit::cli::Cli;
use katakv_testkit::nodes::Nodes;
use katakv_wire::wire::{ClientFrame, ClientReply, ClusterStatus, Hello, ServerFrame, frame};
use serde_json::Value;
use std::assert_matches;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;

#[tokio::test]
async fn status_shows_disk_use_and_followers_that_are_behind() {
    let mut nodes = Nodes::start().await;
    let leader = nodes.put("k", "one").await.node;
    let [down, _] = Nodes::others(leader);
    nodes.kill(down);
    let leader = nodes.put("k", "two").await.node;
    let status = nodes.cli().run("status --json", 0).await;
    let status: Value = serde_json::from_str(&status.stdout).unwrap();

    let of_node = |node: NodeId| &status["nodes"][usize::from(node.0)];
    assert_eq!(of_node(down)["up"], false);
    for size in ["wal_bytes", "store_bytes", "free_bytes"] {
        assert!(of_node(leader)[size].as_u64() > Some(0), "{size}: {status}");
        assert_eq!(of_node(down)[size], Value::Null);
    }
    let partition = &status["partitions"][usize::from(k().0)];
    assert_eq!(partition["partition"], k().to_string());
    assert_eq!(partition["leader"], leader.to_string());
    assert_eq!(partition["unreplicated"], 0);
    let mut behind = partition["behind"].as_array().unwrap().iter();
    let lag = behind.find(|lag| lag["node"] == down.to_string()).unwrap();
    assert!(
        lag["entries"].as_u64() > Some(0) && lag["bytes"].as_u64() > Some(0),
        "{lag}"
    );

    let table = nodes.cli().run("status", 0).await;
    table.prints(&format!("behind: {down} lacks "));
}

/// Nobody prints the status of a node that cannot exist.
#[tokio::test]
async fn a_status_of_more_nodes_than_there_can_be_is_no_answer() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let _router = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let _: Option<Hello> = frame::read(&mut stream).await.unwrap();
        let request: Option<ClientFrame> = frame::read(&mut stream).await.unwrap();
        let reply = ClientReply::ClusterStatus(ClusterStatus {
            nodes: vec![None; 300],
            failures: Vec::new(),
        });
        let (id, mut bytes) = (request.unwrap().id, Vec::new());
        frame::encode(&mut bytes, &ServerFrame { id, reply });
        stream.write_all(&bytes).await.unwrap();
    });
    let client = Client::with_router(address.into(), long_timeout());
    let status = client.status().await;
    assert_matches!(status, Err(Error::Unavailable { .. }));
}

#[tokio::test]
async fn leadership_moves_to_the_chosen_node_and_writes_follow() {
    let mut nodes = Nodes::start().await;
    let leader = nodes.put("k", "one").await.node;
    let [to, third] = Nodes::others(leader);
    let transfer = |to: NodeId| format!("transfer-leadership {} --to {}", k(), to.0);
    let [router] = unused_addresses().unwrap();
    let _router = nodes.start_router(router);
    let routed = Cli::new(&format!("--timeout-ms 60000 --router {router}"));
    // The second time the node leads already, unless there was an election in between.
    for cli in [routed, nodes.cli()] {
        let output = cli.run(&transfer(to), 0).await;
        output.prints(&format!("{to} leads {} in e", k()));
    }
    nodes.put("k", "two").await;
    // No node has this number, so nobody is asked.
    let wrong = nodes.cli().run("transfer-leadership p3 --to n7", 1).await;
    wrong.notes("n7 does not hold p3: n0, n1 and n2 do");

    nodes.process(third).pause();
    let in_vain = nodes.cli_with("--timeout-ms 4000").run(&transfer(third), 5).await;
    in_vain.notes("nothing was changed");
    in_vain.notes("has missed several heartbeats");
    nodes.put("k", "three").await;
}

#[tokio::test]
async fn a_reserve_may_be_larger_than_4_gib() {
    let mut nodes = Nodes::start().await;
    nodes.put("k", "v").await;
    for node in [0, 1, 2].map(NodeId) {
        nodes.restart_with(node, "--disk-reserve-mib 4294963200");
    }
    let refused = nodes.cli_with("--timeout-ms 4000").run("put k v", 5).await;
    refused.notes("disk is nearly full");
}
