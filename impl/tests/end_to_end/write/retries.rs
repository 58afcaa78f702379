//! Real nodes whose acknowledgements get lost: each write is applied exactly once.

use crate::long_timeout;
use crate::support::lossy_proxy::{DroppedReplies, lossy_proxy};
use katakv::client::{Client, Error};
use katakv::session::Session;
use katakv_core::limits::EXTENDED_BYTES_MAX;
use katakv_core::{AckLevel::Quorum, Bytes, EntryId, Op, Partition, Transaction};
use katakv_testkit::nodes::Nodes;
use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::task::JoinSet;

/// A client whose connections to the nodes lose replies.
async fn client(nodes: &Nodes, dropped: &Arc<DroppedReplies>, tasks: &mut JoinSet<()>) -> Client {
    let mut proxies = nodes.addresses;
    for node in &mut proxies {
        *node = lossy_proxy(*node, dropped.clone(), tasks).await;
    }
    Client::with_nodes(proxies, long_timeout())
}

/// Compare-and-swap shows it: a write that was applied twice would be in conflict with itself, and a lost one
/// would be missing from the counter.
#[tokio::test]
async fn a_write_with_a_lost_acknowledgement_is_applied_once() {
    let nodes = Nodes::start().await;
    let (dropped, mut tasks) = (Arc::new(DroppedReplies::default()), JoinSet::new());
    let client = client(&nodes, &dropped, &mut tasks).await;
    let mut session = Session::default();
    let mut version: Option<EntryId> = None;
    for count in 1..=20_u32 {
        dropped.due.fetch_add(2, Ordering::SeqCst);
        let value = count.to_string();
        let written = client
            .compare_and_set(&mut session, "counter", version, value.as_str(), Quorum)
            .await
            .unwrap();
        let got = client.get(&mut session, "counter").await.unwrap();
        // The retry was answered with the entry of the first attempt.
        assert_eq!(
            (got.version, got.value),
            (Some(written.at), Some(value.as_str().into()))
        );
        version = got.version;
    }
    assert!(dropped.lost.load(Ordering::SeqCst) >= 20);
}

/// Acknowledgements get lost, and the leader dies on the way. The sum would show an increment that was lost or
/// applied twice.
#[tokio::test]
async fn each_increment_is_applied_once() {
    let mut nodes = Nodes::start().await;
    let (dropped, mut tasks) = (Arc::new(DroppedReplies::default()), JoinSet::new());
    let client = client(&nodes, &dropped, &mut tasks).await;
    let mut session = Session::default();
    let leader = nodes.put("counter", "0").await.node;
    for count in 1..=20 {
        dropped.due.fetch_add(2, Ordering::SeqCst);
        if count == 10 {
            nodes.kill(leader);
        }
        assert_eq!(client.increment(&mut session, "counter", 1).await, Ok(count));
    }
    assert!(dropped.lost.load(Ordering::SeqCst) >= 20);
    let output = nodes.cli().run("incr counter -25", 0).await;
    assert_eq!(output.stdout, "-5\n");
}

/// The same for extensions, through a command that does not know the key.
#[tokio::test]
async fn each_extension_is_applied_once() {
    let mut nodes = Nodes::start().await;
    let (dropped, mut tasks) = (Arc::new(DroppedReplies::default()), JoinSet::new());
    let client = client(&nodes, &dropped, &mut tasks).await;
    let mut session = Session::default();
    let leader = nodes.put("list", "").await.node;
    for length in 1..=20 {
        dropped.due.fetch_add(2, Ordering::SeqCst);
        if length == 10 {
            nodes.kill(leader);
        }
        let digit = (length % 10).to_string();
        assert_eq!(client.extend(&mut session, "list", digit).await, Ok(length));
    }
    assert!(dropped.lost.load(Ordering::SeqCst) >= 20);
    let output = nodes.cli().run("get list --linearizable", 0).await;
    assert_eq!(output.stdout, "12345678901234567890\n");
}

#[tokio::test]
async fn an_increment_without_a_sum_changes_nothing() {
    let nodes = Nodes::start().await;
    let (client, mut session) = (nodes.client(long_timeout()), Session::default());
    for (value, message) in [("one", "not a number"), ("9223372036854775807", "overflow")] {
        client.put(&mut session, "k", value, Quorum).await.unwrap();
        let error = client.increment(&mut session, "k", 1).await.unwrap_err();
        assert!(error.to_string().starts_with(message), "{error}");
        let got = client.get(&mut session, "k").await.unwrap();
        assert_eq!(got.value, Some(value.into()));
    }
}

#[tokio::test]
async fn an_extension_beyond_the_limit_changes_nothing() {
    let nodes = Nodes::start().await;
    let (client, mut session) = (nodes.client(long_timeout()), Session::default());
    let longest = "x".repeat(EXTENDED_BYTES_MAX - 1);
    assert_eq!(
        client.extend(&mut session, "k", &longest[1..]).await,
        Ok(longest.len() as u64 - 1)
    );
    // What is in another key counts, too.
    let both = Transaction {
        conditions: Vec::new(),
        ops: ["{k}2", "k"]
            .map(|key| Op::Extend {
                key: key.into(),
                value: "xy".into(),
            })
            .into(),
    };
    for (ops, place) in [
        (both, 1),
        (
            Op::Extend {
                key: "k".into(),
                value: "xyz".into(),
            }
            .into(),
            0,
        ),
    ] {
        let error = client.transact(&mut session, ops, Quorum).await.unwrap_err();
        assert_matches!(error, Error::TooLong { op, .. } if op == place);
    }
    assert_eq!(
        client.extend(&mut session, "k", "xy").await,
        Ok(EXTENDED_BYTES_MAX as u64)
    );
    assert_eq!(client.get(&mut session, "{k}2").await.unwrap().value, None);
}

/// Many writes are in flight when the leader dies. Each creates a key that must be absent.
#[tokio::test]
async fn writes_in_flight_survive_a_failover_each_once() {
    let mut nodes = Nodes::start().await;
    let (dropped, mut tasks) = (Arc::new(DroppedReplies::default()), JoinSet::new());
    let client = Arc::new(client(&nodes, &dropped, &mut tasks).await);
    let leader = nodes.put("first", "v").await.node;
    let keys = (0..).map(|number| Bytes::from(format!("k{number}").as_str()));
    let keys = keys.filter(|key| Partition::of_key(key) == Partition::of_key(b"first"));
    dropped.due.store(10, Ordering::SeqCst);
    let mut writes = JoinSet::new();
    for key in keys.take(100) {
        let client = client.clone();
        writes.spawn(async move {
            let written = client
                .compare_and_set(&mut Session::default(), key.clone(), None, "v", Quorum)
                .await;
            (key, written.unwrap())
        });
    }
    // A few are acknowledged, the others are anywhere.
    let mut written = Vec::new();
    for _ in 0..5 {
        written.push(writes.join_next().await.unwrap().unwrap());
    }
    nodes.kill(leader);
    written.extend(writes.join_all().await);
    assert_eq!(written.len(), 100);
    for (key, written) in written {
        let got = client
            .get_linearizable(&mut Session::default(), key)
            .await
            .unwrap();
        assert_eq!(got.version, Some(written.at));
    }
}
