//! A cluster of real processes that has settled, and how a test waits for it.

use katakv_core::{NodeId, Partition};
use katakv_testkit::TEST_TIMEOUT;
use katakv_testkit::nodes::Nodes;
use serde_json::Value;
use std::time::Duration;

pub(crate) const BOOTSTRAP_MEMBERS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// Three nodes whose replicas all count.
pub(crate) async fn settled() -> Nodes {
    let nodes = Nodes::start().await;
    for node in BOOTSTRAP_MEMBERS {
        nodes.wait_for_voter(node).await;
    }
    nodes
}

pub(crate) fn key_in(partition: u8) -> String {
    let mut keys = (0..).map(|number| format!("k{number}"));
    keys.find(|key| Partition::of_key(key.as_bytes()) == Partition(partition))
        .unwrap()
}

pub(crate) async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let ended = tokio::time::timeout(TEST_TIMEOUT, waiting).await;
    assert!(ended.is_ok(), "gave up waiting until {what}");
}

/// What `katakv status --json` prints, also if a node is down.
pub(crate) async fn status(nodes: &Nodes) -> Value {
    let printed = nodes.cli_with("").output("status --json").await.stdout;
    serde_json::from_str(&printed).unwrap_or_default()
}
