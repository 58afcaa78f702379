//! A leader without followers, configured to keep its leadership: how many writes it acknowledges.

use super::{Cluster, NEVER, P, client_options, guarded, keys_of, protocol, put, write};
use crate::server::ServerConfig;
use katakv_client::client;
use katakv_core::limits::VALUE_BYTES_MAX;
use katakv_core::{AckLevel, NodeId, Refusal, Reply};
use katakv_listener::bounds::REQUESTS_KIB_MAX;
use katakv_wire::session::Session;
use std::assert_matches;

/// How many entries it may acknowledge alone.
const ALONE_MAX: u32 = 3;
/// How many entries may be uncommitted.
const UNCOMMITTED_MAX: u32 = 5;

fn configure(config: &mut ServerConfig) {
    config.limits.quorum_heartbeats = 0;
    config.limits.leader_acks_max = ALONE_MAX;
    config.limits.uncommitted_max = UNCOMMITTED_MAX;
}

/// These nodes never campaign, so the old leader keeps its leadership.
fn configure_followers(config: &mut ServerConfig) {
    configure(config);
    config.timing.election_min = NEVER;
    config.timing.election_max = 2 * NEVER;
}

/// Starts a cluster and stops all nodes except the leader of [`P`]. Returns its index.
async fn isolate(configure: fn(&mut ServerConfig)) -> (Cluster, usize) {
    let mut cluster = Cluster::start_with(configure).await;
    let leader = cluster.leader(P).await;
    for other in (0..3).filter(|index| *index != leader) {
        cluster.stop(other).await;
    }
    cluster.configure = configure_followers;
    (cluster, leader)
}

async fn restart_followers(cluster: &mut Cluster, leader: usize) {
    for other in (0..3).filter(|index| *index != leader) {
        cluster.restart(other).await;
    }
}

/// How many entries of [`P`] the node has acknowledged alone, if it leads.
async fn unreplicated(cluster: &Cluster, index: usize) -> Option<u64> {
    let status = cluster.client(index).await.status().await;
    let replica = status.partitions.into_iter().find(|of| of.partition == P)?;
    (replica.leader == Some(status.node)).then_some(replica.unreplicated)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_client_can_write_to_it_and_registers_when_there_are_followers_again() {
    let (mut cluster, leader) = isolate(configure).await;
    let key = keys_of(P).next().unwrap();
    assert_eq!(unreplicated(&cluster, leader).await, Some(0));
    let options = client_options();
    let client = client::Client::with_nodes(cluster.addrs, options);
    let mut session = Session::default();
    let put = client.put(&mut session, key.as_str(), "alone", AckLevel::Leader);
    let written = guarded(put).await.unwrap();
    assert_eq!((written.copies, written.node), (1, NodeId(leader as u8)));
    assert!(unreplicated(&cluster, leader).await > Some(0));

    restart_followers(&mut cluster, leader).await;
    let put = client.put(&mut session, key.as_str(), "followed", AckLevel::Quorum);
    assert!(guarded(put).await.unwrap().copies >= 2);
    let got = guarded(client.get(&mut session, key.as_str())).await.unwrap();
    assert_eq!(got.value, Some("followed".into()));
    let leader = cluster.leader(P).await;
    assert_eq!(unreplicated(&cluster, leader).await, Some(0));
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn it_acknowledges_some_writes_lets_some_wait_and_refuses_the_rest() {
    let (mut cluster, leader) = isolate(configure).await;
    let mut client = cluster.client(leader).await;
    let key = keys_of(P).next().unwrap();
    let all = u64::from(UNCOMMITTED_MAX) + 1;
    for id in 1..=all {
        let request = write(put(&key, "v"), AckLevel::Leader);
        client.send_request(id, request).await;
    }
    let mut replies = Vec::new();
    for _ in 0..=ALONE_MAX {
        let frame = client.receive().await;
        replies.push((frame.id, protocol(frame.reply)));
    }
    replies.sort_by_key(|(id, _)| *id);
    assert_eq!(replies.pop(), Some((all, Refusal::Busy.into())));
    for (expected, (id, reply)) in (1..).zip(&replies) {
        assert_eq!(*id, expected);
        assert_matches!(reply, Reply::Written { copies: 1, .. });
    }
    assert_eq!(unreplicated(&cluster, leader).await, Some(ALONE_MAX.into()));

    // Those that wait are acknowledged when there are followers.
    restart_followers(&mut cluster, leader).await;
    for id in u64::from(ALONE_MAX) + 1..all {
        let frame = client.receive().await;
        assert_eq!(frame.id, id);
        let reply = protocol(frame.reply);
        assert_matches!(reply, Reply::Written { copies: 2.., .. });
    }
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_it_acknowledges_takes_no_more_memory_than_requests_in_flight() {
    let (mut cluster, leader) = isolate(|config| config.limits.quorum_heartbeats = 0).await;
    let mut client = cluster.client(leader).await;
    let (key, largest) = (keys_of(P).next().unwrap(), "v".repeat(VALUE_BYTES_MAX));
    let mut acknowledged = 0;
    let refused = loop {
        match client.put(&key, &largest, AckLevel::Leader).await {
            Reply::Written { .. } => acknowledged += VALUE_BYTES_MAX,
            refused => break refused,
        }
        assert!(acknowledged <= REQUESTS_KIB_MAX * 1024);
    };
    assert_eq!(refused, Refusal::Busy.into());

    restart_followers(&mut cluster, leader).await;
    guarded(cluster.put(&key, "small", AckLevel::Leader)).await;
    cluster.stop_all().await;
}
