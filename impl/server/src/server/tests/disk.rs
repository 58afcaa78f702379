//! A node ends when its disk fails, and rejects writes before the disk is full.

use super::connections::{node_with, peer_hello};
use super::{
    CLUSTER, Cluster, P, bind, client_options, delete, framed, guarded, keys_of, put, value, write, written,
};
use crate::server::{ConnectionBounds, ServeError, ServerConfig, serve};
use katakv_client::client::{Session, put_with_ttl};
use katakv_core::limits::VALUE_BYTES_MAX;
use katakv_core::{
    AckLevel, EntryId, Epoch, Message, NodeId, Partition, Refusal, Reply, RequestBody, Transaction,
};
use katakv_listener::handle::ConnectionHandle;
use katakv_node::disk_space::{DiskSpace, directory_bytes};
use katakv_node::driver::OpenError;
use katakv_node::inbox::Inbox;
use katakv_node::peer_connection::PeerConnection;
use katakv_node::service::client::followers_have_room;
use katakv_node::service::connection;
use katakv_node::snapshots;
use katakv_node::worker::{self, WorkerContext};
use katakv_storage::disk::disk;
use katakv_storage::wal::{GroupResult, WalError};
use katakv_wire::Address;
use katakv_wire::placement::Placement;
use katakv_wire::stream::Socket;
use katakv_wire::wire::{NodeFrame, PeerFrame};
use std::assert_matches;
use std::fs;
use std::future::{pending, ready};
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::sync::oneshot;

type Configure = fn(&mut ServerConfig);

/// The configuration of node `id`. It listens on any free port, and its peers do not exist.
pub(super) fn config(dir: &Path, id: u8) -> ServerConfig {
    let mut nodes = ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"];
    nodes[usize::from(id)] = "127.0.0.1:0";
    let nodes = nodes.map(|addr| addr.parse().unwrap());
    ServerConfig::new(CLUSTER, NodeId(id), nodes, dir.to_owned())
}

/// The workers of a node without connections, and their inbox.
pub(super) fn workers(
    config: ServerConfig,
    count: usize,
) -> (Inbox, impl Future<Output = Result<(), ServeError>>) {
    let (inbox, events) = Inbox::new(count);
    let (snapshots, queues) = snapshots::channels();
    let context = WorkerContext {
        peer_connections: Default::default(),
        layout: katakv_wire::placement::KnownLayout::new(&config.nodes),
        metrics: Arc::default(),
        health: Arc::default(),
        snapshots,
        disk_space: DiskSpace::of(&config.data, 0),
    };
    let (has_opened, _) = oneshot::channel();
    let running = worker::run(config, inbox.clone(), events, context, queues, has_opened);
    (inbox, running)
}

#[tokio::test]
async fn a_failed_sync_ends_the_workers() {
    let data_dir = tempfile::tempdir().unwrap();
    let (inbox, running) = workers(config(data_dir.path(), 0), 2);
    inbox.push_wal_result(GroupResult::Failed);
    let ended = guarded(running).await;
    assert_matches!(ended, Err(ServeError::Wal(WalError::Poisoned)));
}

#[tokio::test]
async fn a_node_does_not_start_with_the_data_of_another_one() {
    let data_dir = tempfile::tempdir().unwrap();
    serve(config(data_dir.path(), 0), ready(())).await.unwrap();
    let error = serve(config(data_dir.path(), 1), pending()).await.unwrap_err();
    assert_matches!(error, ServeError::Open(_));
    assert!(
        error.to_string().contains("the log belongs to n0 of cluster "),
        "{error}"
    );
}

/// Otherwise its connections would replace those of the process that has the data.
#[tokio::test]
async fn a_node_that_is_started_twice_connects_to_no_peer() {
    let data_dir = tempfile::tempdir().unwrap();
    let log = data_dir.path().join("wal");
    fs::create_dir(&log).unwrap();
    let _first_process = disk().lock(&log).unwrap().unwrap();
    let peer = bind().await;
    let mut config = config(data_dir.path(), 0);
    config.nodes.addresses[1] = peer.local_addr().unwrap().into();
    let error = guarded(serve(config, pending())).await.unwrap_err();
    assert_matches!(error, ServeError::Open(OpenError::Wal(WalError::InUse { .. })));
    let connected = peer.into_std().unwrap().accept();
    assert!(connected.is_err(), "{connected:?}");
}

#[tokio::test]
async fn an_invalid_configuration_is_refused() {
    let data_dir = tempfile::tempdir().unwrap();
    let invalid: [(Configure, &str); 6] = [
        (
            |config| config.timing.heartbeat = config.timing.election_min,
            "heartbeat",
        ),
        (|config| config.wal.segment_bytes = 1 << 20, "segment_bytes"),
        (
            |config| config.workers = NonZeroUsize::new(11).unwrap(),
            "workers",
        ),
        (
            |config| config.disk_reserve_bytes = 100 << 20,
            "must be at least 603979776",
        ),
        (|config| config.id = NodeId(3), "n3"),
        (
            |config| config.redis_nodes = vec![Address::Unix("redis".into()); 3],
            "redis_nodes",
        ),
    ];
    for (change, word) in invalid {
        let mut config = config(data_dir.path(), 0);
        change(&mut config);
        let error = serve(config, pending()).await.unwrap_err().to_string();
        assert!(error.contains(word), "{error}");
    }
    let files = fs::read_dir(data_dir.path()).unwrap().count();
    assert_eq!(files, 0, "nothing was created");
    for disk_reserve_bytes in [0, 603_979_776] {
        let config = ServerConfig {
            disk_reserve_bytes,
            ..config(data_dir.path(), 0)
        };
        assert!(config.check().is_ok(), "{disk_reserve_bytes}");
    }
}

/// Two thirds of the reserve are free.
fn nearly_full(config: &mut ServerConfig) {
    let free = DiskSpace::of(&config.data, 0).disk_usage().free;
    config.disk_reserve_bytes = free.unwrap() / 2 * 3;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_a_nearly_full_disk_deletes_and_expiry_go_on_and_make_room() {
    let mut cluster = Cluster::start().await;
    let keys: Vec<String> = keys_of(P).take(8).collect();
    for key in &keys {
        // The engine must not compress it.
        let words = (0..VALUE_BYTES_MAX / 16).map(|_| format!("{:016x}", rand::random::<u64>()));
        cluster.put(key, &words.collect::<String>(), AckLevel::All).await;
    }
    let expiring = "expires while the disk is nearly full";
    let leader = cluster.leader(Partition::of_key(expiring.as_bytes())).await;
    let op = put_with_ttl(expiring.into(), "v".into(), Duration::from_secs(5));
    let reply = cluster
        .client(leader)
        .await
        .protocol(write(op, AckLevel::All))
        .await;
    let (seen, _) = written(reply);

    cluster.configure = nearly_full;
    cluster.restart_all().await;
    let leader = cluster.leader(P).await;
    let mut client = cluster.client(leader).await;
    assert_eq!(
        client.put(&keys[0], "", AckLevel::Leader).await,
        Refusal::DiskFull.into()
    );
    // This is what applications use. It registers itself first, and all replicas must accept the entries.
    let application = katakv_client::client::Client::with_nodes(cluster.addrs, client_options());
    for key in &keys {
        let mut session = Session::default();
        let deleted = application.delete(&mut session, key.as_str(), AckLevel::All);
        guarded(deleted).await.unwrap();
    }
    guarded(async {
        while value(read_at_leader(&cluster, expiring, seen).await).is_some() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        for index in 0..3 {
            let tables = cluster.data_dir.path().join(format!("{index}/store"));
            assert!(tables.is_dir());
            while directory_bytes(&tables) > VALUE_BYTES_MAX as u64 {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
    })
    .await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_with_space_rejects_writes_for_which_its_followers_have_no_room() {
    let mut cluster = Cluster::start().await;
    let key = keys_of(P).next().unwrap();
    let leader = cluster.leader(P).await;
    cluster.configure = nearly_full;
    for follower in (0..3).filter(|index| *index != leader) {
        cluster.stop(follower).await;
        cluster.restart(follower).await;
        cluster.leader(P).await;
    }
    guarded(async {
        loop {
            let mut client = cluster.client(cluster.leader(P).await).await;
            // The followers answer a heartbeat with it.
            if client.put(&key, "v", AckLevel::Leader).await == Refusal::DiskFull.into() {
                break;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    let application = katakv_client::client::Client::with_nodes(cluster.addrs, client_options());
    let mut session = Session::default();
    let deleted = application.delete(&mut session, key.as_str(), AckLevel::All);
    guarded(deleted).await.unwrap();
    cluster.stop_all().await;
}

/// If it forgot the second, its leaders would reject writes for ever.
#[tokio::test]
async fn a_node_tells_its_peers_when_its_disk_is_nearly_full_and_when_it_has_space_again() {
    let (inbox, _events) = Inbox::new(1);
    let shared = node_with(ConnectionBounds::default(), inbox);
    let connection = Arc::new(ConnectionHandle::new(([127, 0, 0, 1], 1).into()));
    let place = shared.capacity.places.enter(&connection).unwrap();
    let (mut peer, socket) = UnixStream::pair().unwrap();
    let disk_space = Arc::clone(&shared.disk_space);
    let serving = connection::serve(Socket::Unix(socket), connection, place, shared);
    let vote = Message::Vote { epoch: Epoch(1) };
    let message = framed(&NodeFrame::Message(PeerFrame::new(P, vote)));
    let telling = async {
        peer.write_all(&peer_hello(CLUSTER, 1)).await.unwrap();
        katakv_wire::wire::frame::read_any(&mut peer, 64)
            .await
            .expect("the node greets");
        for (free_bytes, is_low) in [(1000, 1), (2000, 0)] {
            disk_space.set_free(free_bytes, 1600);
            peer.write_all(&message).await.unwrap();
            assert_eq!(peer.read_u8().await.unwrap(), is_low);
        }
        drop(peer);
    };
    let (served, ()) = guarded(async { tokio::join!(serving, telling) }).await;
    served.unwrap();
}

#[test]
fn only_the_disks_of_a_partitions_own_replicas_matter_to_its_writes() {
    let mut shared = node_with(ConnectionBounds::default(), Inbox::new(1).0);
    let placement = Placement::spread(4).unwrap();
    let partition = Partition::all().find(|partition| placement.holds(NodeId(0), *partition));
    let partition = partition.unwrap();
    let replicas = placement.replicas(partition);
    let peers = [1, 2, 3].map(NodeId);
    let peers = peers.map(|peer| Arc::new(PeerConnection::connected(peer, replicas.contains(&peer))));
    let node = Arc::get_mut(&mut shared).unwrap();
    node.config.nodes.placement = placement;
    node.cluster.known = katakv_wire::placement::KnownLayout::new(&node.config.nodes);
    node.peer_connections = peers.into_iter().collect();
    let has_room = |op| {
        let level = AckLevel::Quorum;
        followers_have_room(&shared, partition, &RequestBody::Write { op, level })
    };
    assert!(!has_room(put("k", "v")));
    assert!(has_room(delete("k")));
    let (level, transaction) = (AckLevel::Quorum, Transaction::default());
    let empty = RequestBody::Transact { transaction, level };
    assert!(!followers_have_room(&shared, partition, &empty), "it frees none");
}

async fn read_at_leader(cluster: &Cluster, key: &str, seen: EntryId) -> Reply {
    let leader = cluster.leader(Partition::of_key(key.as_bytes())).await;
    cluster.client(leader).await.get(key, seen, 10_000).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_a_full_disk_a_node_rejects_writes_answers_reads_and_loses_nothing() {
    let mut cluster = Cluster::start().await;
    let seen = cluster.put("k", "before", AckLevel::All).await;
    let reserves: [(Configure, bool); 2] = [
        (|config| config.disk_reserve_bytes = u64::MAX, true),
        (|config| config.disk_reserve_bytes = 0, false),
    ];
    for (configure, is_full) in reserves {
        cluster.configure = configure;
        cluster.restart_all().await;
        for index in 0..3 {
            cluster.assert_value(index, "k", seen, "before").await;
            if is_full {
                let mut client = cluster.client(index).await;
                // Until a peer has said that it is full, too.
                let mut reply = Reply::from(Refusal::Busy);
                guarded(async {
                    while reply == Refusal::Busy.into() {
                        reply = client.protocol(write(delete("k"), AckLevel::Leader)).await;
                    }
                })
                .await;
                assert_eq!(reply, Refusal::DiskFull.into());
            }
        }
    }
    cluster.put("k", "after", AckLevel::All).await;
    cluster.stop_all().await;
}

/// The others may be about to elect a leader that has room.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_node_that_reaches_no_peer_does_not_make_a_client_give_up() {
    let mut cluster = Cluster::start_with(|config| config.disk_reserve_bytes = u64::MAX).await;
    for index in 0..3 {
        cluster.stop(index).await;
    }
    cluster.restart(0).await;
    let reply = cluster
        .client(0)
        .await
        .protocol(write(put("k", "v"), AckLevel::Leader))
        .await;
    assert_eq!(reply, Refusal::Busy.into());
    cluster.stop_all().await;
}
