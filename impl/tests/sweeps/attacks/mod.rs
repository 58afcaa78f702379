//! Attackers who hold on to what others need: connections, memory, the probes of an operator.
//!
//! Beside each attack, a well-behaved client works at the same node. None of its operations may fail. The
//! attackers have an address of their own on the loopback interface.

#![allow(clippy::print_stdout, reason = "the figures are for people")]

mod attackers;
mod well_behaved;

use crate::{TEST_TIMEOUT, long_timeout};
use attackers::{announce_requests, connect_and_stay, leave_replies_unread, send_nothing};
use katakv::client::{Client, ClientOptions};
use katakv_core::NodeId;
use katakv_platform::loopback::unused_addresses;
use katakv_testkit::nodes::{Nodes, read};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use well_behaved::{KEY, WellBehaved};

/// What a node may take at most, in MiB: what it needs anyway, and its bounds on requests and replies.
const MEMORY_MIB_MAX: u64 = 640;

/// Longer than an attacker can keep anything that others need, also on a busy machine.
fn patient() -> ClientOptions {
    ClientOptions {
        timeout: Duration::from_secs(60),
        ..long_timeout()
    }
}

/// Three nodes with a large value, and the leader of its partition.
async fn nodes_with_a_large_value() -> (Nodes, NodeId) {
    let nodes = Nodes::start().await;
    let client = nodes.client(long_timeout());
    // The first one is in a file of the store soon.
    for _ in 0..20 {
        WellBehaved::write(&client).await.unwrap();
    }
    let (_, leader) = read(&client, KEY).await;
    (nodes, leader)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replies_that_nobody_reads_take_bounded_memory() {
    let (nodes, leader) = nodes_with_a_large_value().await;
    let attackers = leave_replies_unread(nodes.address(leader), KEY, 12).await;
    let client = || nodes.client(patient());
    WellBehaved::work(client).await.assert_no_failure();
    nodes.assert_memory_peak(leader, MEMORY_MIB_MAX);
    drop(attackers);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_that_are_announced_and_never_sent_hold_up_nobody() {
    let (nodes, leader) = nodes_with_a_large_value().await;
    let attackers = announce_requests(nodes.address(leader), 200).await;
    let client = || nodes.client(patient());
    WellBehaved::work(client).await.assert_no_failure();
    drop(attackers);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn attackers_at_a_router_hold_up_nobody() {
    let (nodes, _) = nodes_with_a_large_value().await;
    let [listen] = unused_addresses().unwrap();
    let _router = nodes.start_router(listen);
    let client = || Client::with_router(listen.into(), patient());
    WellBehaved::write(&client()).await.unwrap();
    let quiet = connect_and_stay(listen, 1500).await;
    let announcing = announce_requests(listen, 200).await;
    let deaf = leave_replies_unread(listen, KEY, 12).await;
    WellBehaved::work(client).await.assert_no_failure();
    drop((quiet, announcing, deaf));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn probes_are_answered_beside_idle_connections() {
    let [http] = unused_addresses().unwrap();
    let mut nodes = Nodes::start().await;
    nodes.restart_with(NodeId(0), &format!("--http {http}"));
    connected(http).await;
    let attackers = send_nothing(http, 100).await;
    for path in ["/livez", "/metrics"] {
        assert_answer(http, path).await;
    }
    drop(attackers);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_attacks_at_once() {
    let [http] = unused_addresses().unwrap();
    let (mut nodes, node) = nodes_with_a_large_value().await;
    nodes.restart_with(node, &format!("--http {http}"));
    connected(http).await;
    let address = nodes.address(node);
    let client = || nodes.client(patient());
    WellBehaved::work(client).await.assert_no_failure();
    println!("memory before: {} MiB", nodes.memory_peak_mib(node).unwrap());
    for _ in 0..3 {
        let attackers = (
            leave_replies_unread(address, KEY, 24).await,
            announce_requests(address, 200).await,
            connect_and_stay(address, 1500).await,
            send_nothing(http, 100).await,
        );
        assert_answer(http, "/livez").await;
        WellBehaved::work(client).await.assert_no_failure();
        assert_answer(http, "/livez").await;
        drop(attackers);
    }
    println!("memory at most: {} MiB", nodes.memory_peak_mib(node).unwrap());
    nodes.assert_memory_peak(node, MEMORY_MIB_MAX);
}

async fn connected(address: SocketAddr) {
    while TcpStream::connect(address).await.is_err() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Expects an answer while the attackers' connections are open.
async fn assert_answer(http: SocketAddr, path: &str) {
    let answer = async {
        let mut stream = TcpStream::connect(http).await.unwrap();
        let request = format!("GET {path} HTTP/1.1\r\nHost: node\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        response
    };
    let answer = timeout(TEST_TIMEOUT / 8, answer).await;
    let answer = answer.expect("the idle connections make room");
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
}
