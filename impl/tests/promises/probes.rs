//! `/readyz` says whether a node serves, and `/stopz` whether the cluster can do without it.

use crate::{settled, until, unused_address};
use katakv_core::NodeId;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Waits until a route answers with this code, and with a body that ends with `text`.
async fn answers(address: SocketAddr, route: &str, code: u16, text: &str) {
    let ask = async || {
        let (mut stream, mut answer) = (TcpStream::connect(address).await?, String::new());
        stream
            .write_all(format!("GET {route} HTTP/1.0\r\n\r\n").as_bytes())
            .await?;
        stream.read_to_string(&mut answer).await.map(|_| answer)
    };
    let is_it = |answer: String| answer.contains(&format!(" {code} ")) && answer.trim_end().ends_with(text);
    until(&format!("{route} says {code} {text}"), async || {
        ask().await.is_ok_and(is_it)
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
