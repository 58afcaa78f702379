//! `/readyz` says whether a node serves, and `/stopz` whether the cluster can do without it.

use crate::support::cluster::{settled, until};
use crate::unused_address;
use katakv_core::NodeId;
use katakv_testkit::cli::Cli;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

async fn get(address: SocketAddr, route: &str) -> std::io::Result<String> {
    let (mut stream, mut answer) = (TcpStream::connect(address).await?, String::new());
    stream
        .write_all(format!("GET {route} HTTP/1.0\r\n\r\n").as_bytes())
        .await?;
    stream.read_to_string(&mut answer).await.map(|_| answer)
}

/// Waits until a route answers with this code, and with a body that ends with `text`.
async fn answers(address: SocketAddr, route: &str, code: u16, text: &str) {
    let is_it = |answer: String| answer.contains(&format!(" {code} ")) && answer.trim_end().ends_with(text);
    until(&format!("{route} says {code} {text}"), async || {
        get(address, route).await.is_ok_and(is_it)
    })
    .await;
}

#[tokio::test]
async fn a_node_may_stop_only_while_both_of_its_peers_count() {
    let (mut nodes, http) = (settled().await, unused_address());
    nodes.restart_with(NodeId(0), &format!("--http {http}"));
    answers(http, "/readyz", 200, "ready").await;
    answers(http, "/stopz", 200, "may stop").await;
    until("status says that a node may fail", async || {
        let status = nodes.cli().run("status", 0).await;
        status.stdout.contains("failure tolerance: 1 more node may fail")
    })
    .await;

    nodes.kill(NodeId(2));
    let status = nodes.cli().run("status", 0).await;
    status.prints("failure tolerance: 0 more nodes may fail; p0 needs n0, because ");
    answers(http, "/stopz", 503, "n2 does not answer").await;
    answers(
        http,
        "/readyz",
        200,
        "ready, and must not stop: n2 does not answer",
    )
    .await;
    nodes.kill(NodeId(1));
    answers(
        http,
        "/readyz",
        503,
        "no known leader: p0, p1, p2, p3, p4, p5, p6, p7, p8, p9",
    )
    .await;
    answers(http, "/livez", 200, "").await;

    nodes.restart(NodeId(1));
    nodes.restart(NodeId(2));
    answers(http, "/stopz", 200, "may stop").await;
}

#[tokio::test]
async fn a_damaged_file_is_reported_and_protects_the_other_nodes_until_the_rebuild() {
    let (mut nodes, [good, damaged]) = (settled().await, [unused_address(), unused_address()]);
    nodes.restart_with(NodeId(0), &format!("--http {good}"));
    nodes.restart_with(NodeId(1), &format!("--http {damaged} --scrub-interval 100ms"));
    answers(good, "/stopz", 200, "may stop").await;

    until("n1 leads p0", async || {
        nodes.cli().output("transfer-leadership p0 --to 1").await.code == Some(0)
    })
    .await;

    // The first table holds only the node's identity, which a running node does not read.
    let table = nodes.data(NodeId(1)).join("store/tables/0");
    let file = std::fs::File::options().write(true).open(table).unwrap();
    std::os::unix::fs::FileExt::write_all_at(&file, b"rot", 40).unwrap();
    answers(good, "/stopz", 503, "n1 has a damaged or unreadable file").await;
    nodes
        .wait_for(NodeId(1), |replicas| {
            replicas.iter().all(|replica| !replica.serving)
        })
        .await;
    answers(damaged, "/stopz", 200, "may stop").await;
    until("the metrics show it", async || {
        let metrics = get(damaged, "/metrics").await.unwrap_or_default();
        let is_positive =
            |name| metrics.contains(&format!("\n{name} ")) && !metrics.contains(&format!("\n{name} 0\n"));
        [
            "katakv_scrub_damaged_files",
            "katakv_scrub_bytes_total",
            "katakv_scrub_passes_total",
        ]
        .into_iter()
        .all(is_positive)
    })
    .await;
    let router = unused_address();
    let _router = nodes.start_router(router);
    until("status shows it through a router", async || {
        let status = Cli::new(&format!("--router {router}"))
            .output("status")
            .await
            .stdout;
        [
            "DAMAGED: store/tables/0 of n1",
            "discard nothing",
            "katakv rebuild --id 1",
            "tolerance: 0",
        ]
        .iter()
        .all(|text| status.contains(text))
    })
    .await;

    nodes.kill(NodeId(1));
    Cli::new("").run(&nodes.command("rebuild", NodeId(1)), 0).await;
    nodes.restart(NodeId(1));
    answers(good, "/stopz", 200, "may stop").await;
}
