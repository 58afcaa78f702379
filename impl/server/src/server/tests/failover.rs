use super::{
    CLUSTER, Cluster, NEVER, RunningNode, ServeError, ServerConfig, bind, guarded, panicking_log, serve_on,
};
use katakv_client::client::Connection;
use katakv_core::{AckLevel, EntryId, NodeId, Partition};
use katakv_wire::placement::Placement;
use katakv_wire::wire::ClientRequest;
use std::assert_matches;
use std::future::pending;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpListener;

fn keys() -> impl Iterator<Item = String> {
    (0..40).map(|n| format!("key-{n}"))
}

/// Writes every key, with its name and `round` as the value.
async fn write_all(cluster: &Cluster, round: u32) -> Vec<EntryId> {
    let mut written = Vec::new();
    for key in keys() {
        let value = format!("{key}={round}");
        written.push(cluster.put(&key, &value, AckLevel::Quorum).await);
    }
    written
}

async fn assert_all(cluster: &Cluster, index: usize, round: u32, seen: &[EntryId]) {
    for (key, seen) in keys().zip(seen) {
        let value = format!("{key}={round}");
        cluster.assert_value(index, &key, *seen, &value).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_writes_survive_a_failover_and_a_restart() {
    let mut cluster = Cluster::start().await;
    let first = write_all(&cluster, 1).await;
    let leader = cluster.leader(Partition(0)).await;
    cluster.stop(leader).await;
    assert_ne!(cluster.leader(Partition(0)).await, leader);
    for index in (0..3).filter(|index| *index != leader) {
        assert_all(&cluster, index, 1, &first).await;
    }
    let second = write_all(&cluster, 2).await;

    // The node that was away catches up, from its own log and from the leader's.
    cluster.restart(leader).await;
    assert_all(&cluster, leader, 2, &second).await;

    cluster.restart_all().await;
    for index in 0..3 {
        assert_all(&cluster, index, 2, &second).await;
    }
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leaders_spread_themselves_and_no_write_is_lost() {
    let cluster = Cluster::start_with(|config| config.balance_after = Some(Duration::from_millis(200))).await;
    let mut round = 0;
    loop {
        round += 1;
        let seen = write_all(&cluster, round).await;
        let mut leaders = Vec::new();
        for partition in Partition::all() {
            leaders.push(NodeId(cluster.leader(partition).await as u8));
        }
        if leaders == Placement::THREE_NODES.leaders() {
            assert_all(&cluster, 0, round, &seen).await;
            break;
        }
    }
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dropping_a_node_stops_it_and_releases_its_port_and_data() {
    let mut cluster = Cluster::start().await;
    let seen = write_all(&cluster, 1).await;
    let RunningNode { stop, ended } = cluster.nodes[0].take().unwrap();
    ended.abort();
    assert!(guarded(ended).await.is_err());
    drop(stop);
    // It stops in the background. Until then its port and its data are in use: a new node fails, and does not
    // hang.
    guarded(async {
        loop {
            if let Ok(listener) = TcpListener::bind(cluster.addrs[0]).await {
                cluster.start_on(0, listener);
                // A node that answers has opened its data.
                if answers(cluster.addrs[0]).await {
                    break;
                }
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    })
    .await;
    assert_all(&cluster, 0, 1, &seen).await;
    cluster.stop_all().await;
}

/// Whether a node answers. One that does not may close the connection at any point.
async fn answers(addr: SocketAddr) -> bool {
    match Connection::open(addr).await {
        Ok(connection) => connection.call(None, ClientRequest::Status, NEVER).await.is_ok(),
        Err(_) => false,
    }
}

/// Otherwise it would run on without a connection to one of its peers.
#[tokio::test]
async fn a_node_ends_when_a_task_in_the_background_panics() {
    // The node's tasks run on this thread.
    let _log = panicking_log("katakv_node::dial");
    let (own, peers) = (bind().await, [bind().await, bind().await]);
    let addrs = [&own, &peers[0], &peers[1]].map(|listener| listener.local_addr().unwrap());
    let data_dir = tempfile::tempdir().unwrap();
    let config = ServerConfig::new(CLUSTER, NodeId(0), addrs, data_dir.path().join("0"));
    let served = guarded(serve_on(config, own, pending())).await;
    assert_matches!(served, Err(ServeError::Panicked));
}
