//! What the documents promise to operators and to clients of Redis, on real processes. `tests/client` has what the first
//! release has promised, and stays as that release has it.

#![allow(clippy::unwrap_used)]

mod addresses;
mod files;
mod kubernetes;
mod layout;
mod probes;
mod processes;
mod recover;
mod redis;
mod sessions;
mod stopping;
mod timeouts;
mod transfer;

use katakv::loopback::unused_addresses;
use katakv_core::{NodeId, Partition};
use katakv_testkit::TEST_TIMEOUT;
use katakv_testkit::nodes::Nodes;
use serde_json::Value;
use std::net::SocketAddr;
use std::time::Duration;

const FOUNDERS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// Three nodes whose replicas all count.
async fn settled() -> Nodes {
    let nodes = Nodes::start().await;
    for node in FOUNDERS {
        nodes.wait_for_voter(node).await;
    }
    nodes
}

fn unused_address() -> SocketAddr {
    let [address] = unused_addresses().unwrap();
    address
}

fn key_in(partition: u8) -> String {
    let mut keys = (0..).map(|number| format!("k{number}"));
    keys.find(|key| Partition::of_key(key.as_bytes()) == Partition(partition))
        .unwrap()
}

async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let ended = tokio::time::timeout(TEST_TIMEOUT, waiting).await;
    assert!(ended.is_ok(), "gave up waiting until {what}");
}

/// What `katakv status --json` prints, also if a node is down.
async fn status(nodes: &Nodes) -> Value {
    let printed = nodes.cli_with("").output("status --json").await.stdout;
    serde_json::from_str(&printed).unwrap_or_default()
}
