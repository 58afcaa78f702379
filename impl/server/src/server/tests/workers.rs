//! Partition workers: what they take from peers, and that their number makes no difference.

use super::disk::{config, workers};
use super::{Cluster, NEVER, P, guarded, keys_of};
use crate::server::{ServerConfig, WORKERS_MAX};
use katakv_core::{AckLevel, Epoch, Message, NodeId, PARTITIONS, Partition};
use katakv_listener::handle::{CloseReason, ConnectionHandle};
use katakv_wire::wire::{ClientReply, ClientRequest, Elections, PeerFrame};
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Semaphore, oneshot};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_restarts_with_all_its_data_whatever_the_number_of_workers() {
    let mut cluster = Cluster::start().await;
    let mut seen = Vec::new();
    for partition in Partition::all() {
        let key = keys_of(partition).next().unwrap();
        seen.push((cluster.put(&key, &key, AckLevel::All).await, key));
    }
    let configurations: [fn(&mut ServerConfig); 2] = [
        |config| config.workers = WORKERS_MAX,
        |config| config.workers = NonZeroUsize::MIN,
    ];
    for configure in configurations {
        cluster.configure = configure;
        cluster.restart_all().await;
        for index in 0..3 {
            for (seen, key) in &seen {
                cluster.assert_value(index, key, *seen, key).await;
            }
            let status = cluster.client(index).await.status().await;
            let reported = status.partitions.iter().map(|state| state.partition);
            assert!(reported.eq(Partition::all()), "{status:?}");
        }
    }
    cluster.stop_all().await;
}

/// Each worker knows the leaders of its own partitions only.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_status_says_for_how_long_each_partition_has_had_its_leader() {
    let mut cluster = Cluster::start_with(|config| config.workers = WORKERS_MAX).await;
    cluster.leader(P).await;
    let before = Instant::now();
    let leader = cluster.leader(P).await;
    cluster.stop(leader).await;
    let next = cluster.leader(P).await;
    let status = cluster.client(next).await.status().await;
    let ms = status.partitions[usize::from(P.0)].leader_for_ms;
    assert!(Duration::from_millis(ms) <= before.elapsed(), "{ms} ms");
    cluster.stop_all().await;
}

/// A router that watches over one connection hears of the elections of all workers.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_watcher_hears_of_the_elections_of_all_workers() {
    let cluster = Cluster::start_with(|config| config.workers = WORKERS_MAX).await;
    for partition in Partition::all() {
        // It knows the newest elections of all other partitions.
        let mut known = vec![Epoch::LIMIT; usize::from(PARTITIONS)];
        known[usize::from(partition.0)] = Epoch::ZERO;
        guarded(async {
            loop {
                let leader = cluster.leader(partition).await;
                let request = ClientRequest::Watch { known: known.clone() };
                let reply = cluster.client(leader).await.ask(request).await;
                let ClientReply::Elected(Elections { won, .. }) = reply else {
                    panic!("{reply:?}");
                };
                // Without news the node has lost the partition by then.
                if let [(elected, epoch)] = won[..] {
                    assert!(elected == partition && epoch > Epoch::ZERO);
                    break;
                }
            }
        })
        .await;
    }
    cluster.stop_all().await;
}

/// A restarted replica asks what it had promised. The answer would lack a claim that arrives after it.
#[tokio::test]
async fn what_a_peer_has_sent_on_a_replaced_connection_is_ignored() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut config = config(data_dir.path(), 0);
    (config.timing.election_min, config.timing.election_max) = (NEVER, NEVER);
    config.limits.recall_attempts = 0;
    let (inbox, running) = workers(config, 1);
    let [older, newer] = [0, 1].map(|_| Arc::new(ConnectionHandle::new(([127, 0, 0, 1], 1).into())));
    older.close(CloseReason::Replaced);
    let budget = Arc::new(Semaphore::new(2));
    for (connection, epoch) in [(older, 5), (newer, 3)] {
        let frame = PeerFrame::new(P, Message::Vote { epoch: Epoch(epoch) });
        let permit = Arc::clone(&budget).try_acquire_owned().unwrap();
        inbox.push_message(NodeId(1), frame, Default::default(), connection, permit);
    }
    let (sender, status) = oneshot::channel();
    inbox.gather(|partitions| sender.send(partitions).unwrap());
    inbox.stop();
    guarded(running).await.unwrap();
    let partitions = status.await.unwrap();
    assert_eq!(partitions[usize::from(P.0)].status.epoch, Epoch(3));
}
