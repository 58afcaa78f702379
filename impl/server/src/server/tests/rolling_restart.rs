use super::{Cluster, client_options, guarded};
use crate::server::Timing;
use katakv_client::client::Client;
use katakv_core::{AckLevel, NodeId, Partition};
use katakv_wire::session::Session;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

/// Writes until `stop` is set. No write may fail.
async fn write_until(client: Client, done: Arc<AtomicUsize>, stop: Arc<AtomicBool>) {
    let mut session = Session::default();
    while !stop.load(Ordering::Relaxed) {
        let round = done.load(Ordering::Relaxed);
        let key = format!("key-{}", round % 40);
        let put = client.put(&mut session, key.as_str(), "value", AckLevel::Quorum);
        put.await
            .unwrap_or_else(|error| panic!("write {round} of {key}: {error}"));
        done.fetch_add(1, Ordering::Relaxed);
    }
}

/// Waits for 50 more writes.
async fn wait_for_writes(done: &AtomicUsize) {
    let before = done.load(Ordering::Relaxed);
    while done.load(Ordering::Relaxed) < before + 50 {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

async fn wait_for_leaders(cluster: &Cluster) {
    for partition in Partition::all() {
        cluster.leader(partition).await;
    }
}

/// In no partition do both other nodes still follow the node that has stopped.
async fn assert_replaced(cluster: &Cluster, stopped: usize) {
    let one = cluster.client((stopped + 1) % 3).await.status().await;
    let other = cluster.client((stopped + 2) % 3).await.status().await;
    for (one, other) in one.partitions.iter().zip(&other.partitions) {
        assert_ne!([one.leader, other.leader], [Some(NodeId(stopped as u8)); 2]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopping_node_transfers_its_leadership_so_in_a_rolling_restart_no_write_fails() {
    let mut cluster = Cluster::start().await;
    wait_for_leaders(&cluster).await;
    // Nodes that start from now on campaign long after a stop is over. They have to campaign at all, because a transfer
    // may lose a message to a peer that has only just come back.
    cluster.configure = |config| {
        config.timing = Timing {
            heartbeat: Duration::from_millis(500),
            election_min: Duration::from_secs(10),
            election_max: Duration::from_secs(20),
        };
    };
    let options = client_options();
    let (done, stop) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicBool::new(false)));
    let client = Client::with_nodes(cluster.addrs, options);
    let writer = tokio::spawn(write_until(client, Arc::clone(&done), Arc::clone(&stop)));
    for (stops, index) in [0, 1, 2, 0, 1, 2].into_iter().enumerate() {
        guarded(wait_for_writes(&done)).await;
        cluster.stop(index).await;
        // In the second round, only a transfer makes a node give up its leader so early.
        if stops >= 3 {
            assert_replaced(&cluster, index).await;
        }
        guarded(wait_for_writes(&done)).await;
        cluster.restart(index).await;
        wait_for_leaders(&cluster).await;
    }
    stop.store(true, Ordering::Relaxed);
    guarded(writer).await.unwrap();
    cluster.stop_all().await;
}
