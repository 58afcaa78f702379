use super::{
    CLUSTER, Cluster, P, client_options, framed, guarded, keys_of, protocol, put, read, value, write, written,
};
use katakv_client::client::{self, Session};
use katakv_core::limits::{KEY_BYTES_MAX, VALUE_BYTES_MAX};
use katakv_core::{AckLevel, EntryId, Epoch, Index, NodeId, Partition, Refusal, Reply, RequestBody};
use katakv_node::bounds;
use katakv_wire::wire::{ClientFrame, ClientReply, ClientRequest, ClusterId, Error};
use std::assert_matches;
use std::collections::BTreeSet;
use tokio::io::AsyncWriteExt;
use tokio::task::JoinSet;

const KEY: &str = "colour";

/// A cluster, and the index of the leader of [`KEY`].
async fn start() -> (Cluster, usize) {
    let cluster = Cluster::start().await;
    let leader = cluster.leader(Partition::of_key(KEY.as_bytes())).await;
    (cluster, leader)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_reads_its_writes_of_each_level_on_each_replica() {
    let (cluster, leader) = start().await;
    let mut client = cluster.client(leader).await;
    for (level, copies_min) in [(AckLevel::Leader, 1), (AckLevel::Quorum, 2), (AckLevel::All, 3)] {
        let text = level.to_string();
        let (at, copies) = written(client.put(KEY, &text, level).await);
        assert!(copies >= copies_min, "{level}: {copies}");
        for index in 0..3 {
            cluster.assert_value(index, KEY, at, &text).await;
        }
    }
    let mut follower = cluster.client((leader + 1) % 3).await;
    let refused = follower.put(KEY, "x", AckLevel::Quorum).await;
    assert_matches!(refused,
        Reply::Refused(Refusal::NotLeader { leader: Some(node) }) if usize::from(node.0) == leader);
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_that_is_ahead_of_the_replica_gets_an_error_after_its_wait() {
    let (cluster, leader) = start().await;
    let mut client = cluster.client(leader).await;
    let (at, _) = written(client.put(KEY, "blue", AckLevel::All).await);
    let ahead = EntryId::new(at.epoch, Index(at.index.0 + 1000));
    for wait_ms in [0, 50] {
        let read = client.get(KEY, ahead, wait_ms).await;
        assert_matches!(read, Reply::Refused(Refusal::NotCaughtUp { applied }) if applied >= at);
    }
    // Another epoch owns this index.
    let lost = client.get(KEY, EntryId::new(Epoch(0), at.index), 10_000).await;
    assert_matches!(lost, Reply::Lost(_));
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deferred_read_is_answered_when_the_write_arrives() {
    let (cluster, leader) = start().await;
    let mut writer = cluster.client(leader).await;
    let (at, _) = written(writer.put(KEY, "old", AckLevel::All).await);
    let next = EntryId::new(at.epoch, at.index.next());
    let mut reader = cluster.client((leader + 1) % 3).await;
    // Requests of one connection are handled in order: after the status, the read is deferred.
    reader.send_request(7, read(KEY, next, 10_000)).await;
    reader.send_request(8, ClientRequest::Status).await;
    assert_eq!(reader.receive().await.id, 8);
    let (written_at, _) = written(writer.put(KEY, "new", AckLevel::Leader).await);
    assert_eq!(written_at, next);
    let reply = protocol(reader.receive().await.reply);
    assert_eq!(value(reply).as_deref(), Some("new"));
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_above_the_limits_is_refused_and_the_connection_continues() {
    let (cluster, leader) = start().await;
    let mut client = cluster.client(leader).await;
    let (long_key, long_value) = ("k".repeat(KEY_BYTES_MAX + 1), "v".repeat(VALUE_BYTES_MAX + 1));
    for request in [
        write(put(&long_key, ""), AckLevel::Leader),
        write(put("", &long_value), AckLevel::Leader),
        read(&long_key, EntryId::ZERO, 0),
        // The key belongs to another partition.
        ClientRequest::for_key(b"elsewhere", RequestBody::StaleRead { key: KEY.into() }),
    ] {
        let reply = client.ask(request).await;
        assert_matches!(reply, ClientReply::Failed(Error::Invalid(_)));
    }
    let largest = "v".repeat(VALUE_BYTES_MAX);
    written(client.put(KEY, &largest, AckLevel::All).await);
    let found = value(client.get(KEY, EntryId::ZERO, 0).await);
    assert!(found == Some(largest));
    cluster.stop_all().await;
}

/// The node has the address that one of the other cluster had before.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_write_for_another_cluster_is_refused() {
    let (cluster, leader) = start().await;
    let mut client = cluster.client(leader).await;
    let frame = ClientFrame {
        id: 1,
        cluster: Some(ClusterId(1)),
        token: None,
        request: write(put(KEY, "v"), AckLevel::Quorum),
        span: None,
    };
    client.send(&frame).await;
    let reply = client.receive().await.reply;
    assert_matches!(reply, ClientReply::Failed(Error::WrongCluster(_)));
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_request_of_a_client_with_too_many_gets_a_reply() {
    let (cluster, _) = start().await;
    let mut client = cluster.client(0).await;
    // No replica can answer these reads yet, so they stay in flight.
    let seen = EntryId::new(Epoch(u64::MAX / 2), Index(1 << 40));
    let count = bounds::REQUESTS_PER_CONNECTION_MAX as u64 + 100;
    for id in 0..count {
        client.send_request(id, read(KEY, seen, 300)).await;
    }
    let (mut ids, mut busy) = (BTreeSet::new(), 0);
    for _ in 0..count {
        let frame = client.receive().await;
        ids.insert(frame.id);
        match protocol(frame.reply) {
            Reply::Refused(Refusal::Busy) => busy += 1,
            Reply::Refused(Refusal::NotCaughtUp { .. }) => {}
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(ids.len() as u64, count, "one reply to each request");
    assert!(busy <= 100);
    guarded(client.status()).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_for_the_quarantine_of_another_node_is_rejected() {
    let cluster = Cluster::start().await;
    let mut client = cluster.client(1).await;
    let quarantine = |node| ClientRequest::Quarantine {
        node: NodeId(node),
        partition: P,
        from: EntryId::ZERO,
    };
    let own = client.ask(quarantine(1)).await;
    assert_matches!(own, ClientReply::Quarantine(page) if page.entries.is_empty());
    let other = client.ask(quarantine(2)).await;
    assert_matches!(other, ClientReply::Failed(Error::Invalid(why)) if why.contains("n1, not n2"));
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_that_begin_together_register_their_client_once() {
    const WRITES: usize = 50;
    let cluster = Cluster::start().await;
    let last = async || {
        let leader = cluster.leader(P).await;
        let status = cluster.client(leader).await.status().await;
        status.partitions[usize::from(P.0)].last.index.0
    };
    let before = last().await;
    let options = client_options();
    let client = client::Client::with_nodes(cluster.addrs, options);
    let mut writes = JoinSet::new();
    for key in keys_of(P).take(WRITES) {
        let client = client.clone();
        writes.spawn(async move {
            let mut session = Session::default();
            client.put(&mut session, key, "v", AckLevel::Quorum).await
        });
    }
    for written in guarded(writes.join_all()).await {
        written.unwrap();
    }
    // Some room for elections and repeated registrations.
    let entries = last().await - before;
    assert!(entries < WRITES as u64 + 20, "{entries}");
    cluster.stop_all().await;
}

/// The connection and the worker share one thread here, and the requests arrive in one write. So the requests
/// queue up before the worker answers any.
#[tokio::test]
async fn large_replies_of_one_partition_do_not_hold_up_another_one() {
    const LARGE: u64 = 100;
    let cluster = Cluster::start().await;
    let [large, small] = [2, 4].map(|partition| keys_of(Partition(partition)).next().unwrap());
    let text = "v".repeat(VALUE_BYTES_MAX);
    let seen = cluster.put(&large, &text, AckLevel::All).await;
    // The first node has one worker for all partitions.
    cluster.assert_value(0, &large, seen, &text).await;
    let mut client = cluster.client(0).await;
    let frames = (0..=LARGE).flat_map(|id| {
        let key = if id < LARGE { &large } else { &small };
        framed(&ClientFrame {
            id,
            cluster: Some(CLUSTER),
            token: None,
            request: read(key, EntryId::ZERO, 0),
            span: None,
        })
    });
    let frames: Vec<u8> = frames.collect();
    client.stream.get_mut().write_all(&frames).await.unwrap();
    let mut before = 0;
    while client.receive().await.id != LARGE {
        before += 1;
    }
    assert!(before < LARGE, "the small reply came last");
    cluster.stop_all().await;
}
