//! Reads from the nearest of three real nodes, while their distances change.

use crate::support::proxy::proxy;
use crate::{TEST_TIMEOUT, long_timeout, unused_address};
use katakv::client::{Client, ClientOptions, Error, ReadPreference};
use katakv::session::Session;
use katakv_core::{AckLevel::Quorum, NodeId};
use katakv_testkit::fake_node::{FakeNode, Reaction, value};
use katakv_testkit::nodes::Nodes;
use katakv_wire::wire::ClusterId;
use std::assert_matches;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::task::JoinSet;

/// Much longer than a busy machine delays a reply.
const FAR_MS: u64 = 200;

/// A proxy that delays everything to the node by `delay_ms`.
async fn slow_proxy(node: SocketAddr, delay_ms: Arc<AtomicU64>, tasks: &mut JoinSet<()>) -> SocketAddr {
    proxy(node, tasks, move |client, server| {
        let delay_ms = delay_ms.clone();
        async move {
            let ((from_client, to_client), (from_server, to_server)) =
                (client.into_split(), server.into_split());
            let no_delay = AtomicU64::new(0);
            tokio::select! {
                () = carry(from_client, to_server, &delay_ms) => {}
                () = carry(from_server, to_client, &no_delay) => {}
            }
        }
    })
    .await
}

async fn carry(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, delay_ms: &AtomicU64) {
    let mut bytes = vec![0; 4096];
    while let Ok(count @ 1..) = from.read(&mut bytes).await {
        tokio::time::sleep(Duration::from_millis(delay_ms.load(Relaxed))).await;
        if to.write_all(&bytes[..count]).await.is_err() {
            return;
        }
    }
}

/// Reads until `node` answers five times in a row. Each answer includes the session's write.
async fn read_until_from(client: &Client, session: &mut Session, node: NodeId) {
    let since = Instant::now();
    let mut in_a_row = 0;
    while in_a_row < 5 {
        let got = client.get(session, "k").await.unwrap();
        assert_eq!(got.value, Some("v".into()));
        in_a_row = if got.node == node { in_a_row + 1 } else { 0 };
        assert!(
            since.elapsed() < TEST_TIMEOUT,
            "{node} is nearest, and {} answers",
            got.node
        );
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn reads_go_to_the_nearest_replica_while_distances_change() {
    let mut nodes = Nodes::start().await;
    let mut tasks = JoinSet::new();
    let delays = [FAR_MS, FAR_MS, 0].map(|ms| Arc::new(AtomicU64::new(ms)));
    let mut proxies = nodes.addresses;
    for ((proxy, delay_ms), node) in proxies.iter_mut().zip(&delays).zip(nodes.addresses) {
        *proxy = slow_proxy(node, delay_ms.clone(), &mut tasks).await;
    }
    let mut session = Session::default();
    let writer = nodes.client(long_timeout());
    writer.put(&mut session, "k", "v", Quorum).await.unwrap();
    let client = Client::with_nodes(
        proxies,
        ClientOptions {
            prefer: ReadPreference::Nearest,
            ..long_timeout()
        },
    );

    // It does not matter who leads, nor who is first in the placement.
    read_until_from(&client, &mut session, NodeId(2)).await;
    delays[2].store(FAR_MS, Relaxed);
    delays[1].store(0, Relaxed);
    read_until_from(&client, &mut session, NodeId(1)).await;

    // While it is down, the others answer, however far they are.
    nodes.kill(NodeId(1));
    let got = client.get(&mut session, "k").await.unwrap();
    assert_ne!(got.node, NodeId(1));
    nodes.restart(NodeId(1));
    read_until_from(&client, &mut session, NodeId(1)).await;
}

#[tokio::test]
async fn a_node_of_another_cluster_is_never_the_nearest() {
    let own = FakeNode::replying(0, [value(1, 5)]).await;
    let foreign = FakeNode::start_as(2, ClusterId(1), true, |_, _| Reaction::Close).await;
    let mut tasks = JoinSet::new();
    let far = slow_proxy(own.address, Arc::new(AtomicU64::new(FAR_MS)), &mut tasks).await;
    let options = ClientOptions {
        prefer: ReadPreference::Nearest,
        ..long_timeout()
    };
    let client = Client::with_nodes([far, far, foreign.address], options);
    // This goes to the first node, so the client knows its cluster.
    client
        .get_linearizable(&mut Session::default(), "k")
        .await
        .unwrap();
    for _ in 0..2 {
        client.get(&mut Session::default(), "k").await.unwrap();
    }
    assert_eq!(foreign.requests(), []);
}

#[tokio::test]
async fn a_node_that_takes_long_is_given_more_time() {
    let node = FakeNode::replying(0, [value(1, 5)]).await;
    let mut tasks = JoinSet::new();
    let address = slow_proxy(node.address, Arc::new(AtomicU64::new(600)), &mut tasks).await;
    let options = ClientOptions {
        timeout: Duration::from_secs(20),
        ..long_timeout()
    };
    let client = Client::with_nodes([address; 3], options);
    client
        .get_linearizable(&mut Session::default(), "k")
        .await
        .unwrap();
    client.get(&mut Session::default(), "k").await.unwrap();
}

/// However often it asks, each attempt may take longer than the one before.
#[tokio::test(start_paused = true)]
async fn a_read_ends_although_no_node_listens() {
    let options = ClientOptions {
        timeout: Duration::from_secs(600),
        ..long_timeout()
    };
    let client = Client::with_nodes([unused_address(); 3], options);
    let read = client.get(&mut Session::default(), "k").await;
    assert_matches!(read, Err(Error::Unavailable { .. }));
}
