//! Serves one node: sockets, clocks and threads around the [`Driver`](katakv_node::driver::Driver).
//!
//! ```text
//!   peers ----> peer connections ----+                             +--> peer connections --> peers
//!                                    |          +-----------+      |
//!   clients --> client connections --+--> inbox | partition |------+--> replies --> clients
//!                                    |          |  workers  |      |
//!                        WAL --------+          +-----------+      +--> WAL
//! ```
//! The *partition workers* share the partitions of the node. Each has the driver and the timers of its
//! partitions, and nobody else uses them: see `node/worker`.
//!
//! # Threads
//! With one worker, one thread does everything that decides: it reads the connections, runs the worker and
//! writes the replies, in turn. So a request never waits for another thread. With more workers, there are as
//! many such threads. What blocks is done elsewhere: a thread syncs the WAL, two serve the storage engine, and
//! pages of scans and snapshots are read wherever there is a free one.
//!
//! # What clients and peers cannot do
//! - End the node. Bytes that cannot be decoded, or that no well-behaved peer sends, close the connection.
//!   The node logs a warning with its address.
//! - Fill its memory. The modules `bounds` of node and net have a bound for every queue. When clients have
//!   too many requests in flight, further ones get `Busy`. If a client does not read its replies, its
//!   requests are not read either. A peer that does not keep up loses messages, which the protocol repeats.
//! - Keep others out. A connection without progress makes room for others that need its place or its memory.
//! - Block it. A worker never waits for a socket. It may wait for the storage engine, which waits for nobody.
//!
//! # When the disk fails
//! A failed sync or a failed store ends [`serve`] with an error. Then end the process: [`wal`](katakv_storage::wal)
//! explains why nothing is retried.

#[cfg(test)]
pub(crate) mod tests;

pub use katakv_listener::error::ConnectionError;
pub use katakv_node::config::ScrubSettings;
pub use katakv_node::config::{
    BALANCE_AFTER, CHECKPOINT_BYTES, DISK_RESERVE_BYTES, ServerConfig, TTL_KEYS_MAX, Timing, WORKERS_MAX,
    workers_by_cores,
};
pub use katakv_node::error::ServeError;

use crate::ops::http::{self, HttpState, NodeProbe};
use crate::ops::report_ready;
use katakv_client::client::{ClientOptions, Cluster, ReadPreference};
use katakv_listener::accept;
use katakv_listener::admission::Admission;
use katakv_listener::capacity::Capacity;
pub use katakv_listener::capacity::ConnectionBounds;
use katakv_listener::closing::Closing;
use katakv_listener::listener::Listener;
use katakv_node::disk_space::{self, DiskSpace};
use katakv_node::driver::version_file;
use katakv_node::health::Health;
use katakv_node::inbox::Inbox;
use katakv_node::metrics::Metrics;
use katakv_node::peer_connection::PeerConnection;
use katakv_node::peers::{self, Peers};
use katakv_node::scrub;
use katakv_node::service::connection::{self, Shared};
use katakv_node::service::peer::InboundPeers;
use katakv_node::upgrade::Upgrade;
use katakv_node::worker::{self, WorkerContext};
use katakv_node::{addresses, bounds, snapshots};
use katakv_platform::tcp::BoxFuture;
use katakv_platform::wait::serve_until;
use katakv_redis::{Gateway, RedisNodes};
pub use katakv_redis::{Reads, RedisSettings};
use katakv_wire::connection::endpoint::CONNECTIONS_MAX;
use katakv_wire::security;
use std::future::Future;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Runs a node until `stop` resolves, or until it is removed from its cluster. The node listens where the
/// configuration says.
///
/// After `stop` the node transfers its leadership to other nodes, answers the requests in flight, sends
/// `GoAway` to its clients, and syncs all records. Each step has a time limit, so the node also stops if its
/// peers are away. This function returns when the node's last write has ended, and the data directory is
/// unlocked.
///
/// If this future is dropped, the node ends as if it was killed. Then, and after an error, writes may still
/// be in progress. The directory stays locked until they have ended.
///
/// # Errors
/// [`ServeError`], which says what to do.
pub async fn serve(config: ServerConfig, stop: impl Future<Output = ()>) -> Result<(), ServeError> {
    serve_with(config, RedisSettings::default(), stop).await
}

/// As [`serve`], with other settings for clients of Redis.
pub async fn serve_with(
    mut config: ServerConfig,
    redis: RedisSettings,
    stop: impl Future<Output = ()>,
) -> Result<(), ServeError> {
    config.read_layout()?;
    let own = config.listen()?.to_vec();
    // Only an address that the node binds is certain to be its own. Its published address may have gone to the
    // very peer that it is looking for, as when containers get their addresses in another order.
    config.join.retain(|address| !own.contains(address));
    let listeners = Listener::bind_all(&own).await?;
    serve_until(stop, |stop| boxed(config, redis, listeners, stop)).await
}

/// As [`serve`], with a listener that is already bound, so that the operating system can choose the port.
pub async fn serve_on(
    config: ServerConfig,
    listener: TcpListener,
    stop: impl Future<Output = ()>,
) -> Result<(), ServeError> {
    let listeners = vec![Listener::Tcp(Box::new(listener))];
    serve_until(stop, |stop| {
        boxed(config, RedisSettings::default(), listeners, stop)
    })
    .await
}

/// Boxes the future of [`run`], so that it is compiled only in this crate.
fn boxed(
    config: ServerConfig,
    redis: RedisSettings,
    listeners: Vec<Listener>,
    stop: BoxFuture<'static, ()>,
) -> BoxFuture<'static, Result<(), ServeError>> {
    Box::pin(run(config, redis, listeners, stop))
}

async fn run(
    mut config: ServerConfig,
    redis: RedisSettings,
    mut listeners: Vec<Listener>,
    stop: BoxFuture<'static, ()>,
) -> Result<(), ServeError> {
    let layout = config.read_layout()?;
    config.check()?;
    let credentials = config.credentials()?;
    let (inbox, events) = Inbox::new(config.workers.get());
    let peers = peers::peers_of(&config, &layout).into_iter();
    let peer_connections: Peers = peers.map(|peer| Arc::new(PeerConnection::new(peer))).collect();
    let metrics = Arc::<Metrics>::default();
    let options = ClientOptions {
        // Prefer this node's own replicas, whose answers need no other machine.
        prefer: ReadPreference::Node(config.id),
        ..ClientOptions::default()
    };
    let cluster = Cluster::new(config.nodes.clone(), options)
        .with_cluster_id(config.cluster)
        .with_join(config.join.clone());
    // This client serves the probes, forwarded requests and Redis clients. The node's own requests need no
    // role, so they carry no access token.
    let cluster = cluster.with_credentials(credentials.clone()).for_client(None);
    cluster.known.merge(&layout);
    let saved = cluster.layout();
    listeners.push(Listener::InProcess(cluster.connect_in_process(config.id)));
    let disk_space = DiskSpace::of(&config.data, config.disk_reserve_bytes);
    let health = Arc::new(Health::new(peer_connections.clone(), Arc::clone(&disk_space)));
    let probe = NodeProbe {
        health: Arc::clone(&health),
        inbox: inbox.clone(),
        metrics: Arc::clone(&metrics),
    };
    let mut tasks = JoinSet::new();
    tasks.spawn({
        let probe = probe.clone();
        async move {
            probe.wait_until_started().await;
            report_ready();
        }
    });
    let http_state = HttpState::new(
        Some((config.id, probe)),
        cluster.clone(),
        metrics.bounds.clone(),
        credentials.clone(),
    );
    let own_addresses = config.listen.iter().chain(&config.http).chain(&config.redis);
    let http_state = http_state.with_host_names(own_addresses.chain(&config.redis_nodes), &config.security);
    let http_listeners = Listener::bind_all(&config.http).await?;
    let redis_listeners = Listener::bind_all(&config.redis).await?;
    let (snapshots, queues) = snapshots::channels();
    // Reserve outgoing connections. Redis commands need them to all other nodes. Forwarded requests need them
    // only to the one node that some clients cannot reach.
    let outgoing = config
        .redis
        .as_ref()
        .map_or(CONNECTIONS_MAX, |_| cluster.connections_max());
    let connections = config.connections.within_open_files(outgoing);
    let capacity = Arc::new(Capacity::new(connections, metrics.bounds.clone()));
    let context = WorkerContext {
        peer_connections: peer_connections.clone(),
        layout: cluster.known.clone(),
        metrics: Arc::clone(&metrics),
        health: Arc::clone(&health),
        snapshots: snapshots.clone(),
        disk_space: Arc::clone(&disk_space),
    };
    let (has_opened, opened) = oneshot::channel();
    // Dropping a set ends its tasks.
    let mut workers = JoinSet::new();
    workers.spawn(worker::run(
        config.clone(),
        inbox.clone(),
        events,
        context,
        queues,
        has_opened,
    ));
    for listener in http_listeners {
        tasks.spawn(http::run(listener, http_state.clone()));
    }
    // Connect to peers only once the data directory is open. If the node is started twice, the first process
    // has the data, and must keep its connections.
    let Ok(dir) = opened.await else {
        let ended = workers.join_next().await.expect("there is one task");
        return ended.map_err(|_| ServeError::Panicked)?;
    };
    let target = scrub::Target {
        dir: config.data.clone(),
        identity: config.driver().identity(),
        writer: dir.clone(),
    };
    tasks.spawn(Arc::clone(&health.scrub).start(target, config.scrub, Arc::clone(&metrics)));
    tasks.spawn(Arc::clone(&health.scrub).reread(config.data.clone()));
    let state = version_file::read(&config.data)?;
    let upgrade = Upgrade::new(dir.clone(), config.driver().identity(), state);
    tasks.spawn(Arc::clone(&upgrade).run(cluster.clone()));
    tasks.spawn(Arc::clone(&health.bootstrap).count_time());
    let connect = {
        let own = (config.cluster, config.id);
        let credentials = credentials.clone();
        let inbox = inbox.clone();
        let node = (Arc::clone(&upgrade), Arc::clone(&health), cluster.known.clone());
        let cluster = cluster.clone();
        move |peer: Arc<PeerConnection>| {
            let cluster = cluster.clone();
            let id = peer.peer;
            katakv_node::dial::run(
                peer,
                move || cluster.addresses_of(id),
                own,
                credentials.clone(),
                node.clone(),
                inbox.clone(),
            )
        }
    };
    tasks.spawn(addresses::correct_list(
        config.id,
        config.nodes.addresses.clone(),
        cluster.clone(),
        inbox.clone(),
    ));
    if !config.join.is_empty() {
        tasks.spawn(addresses::find_peers(cluster.clone(), Arc::clone(&health)));
    }
    let bootstrap = Arc::clone(&health.bootstrap);
    let forget = move |peer| bootstrap.forget(peer);
    let followed =
        peer_connections
            .clone()
            .follow(config.clone(), dir, saved, cluster.clone(), connect, forget);
    let (is_removed, removed) = oneshot::channel();
    tasks.spawn(async move {
        followed.await;
        // The receiver is gone if the node is stopping anyway.
        let _ = is_removed.send(());
    });
    let stop = async {
        tokio::select! {
            biased;
            () = stop => {}
            Ok(()) = removed => {}
        }
    };
    for address in config.own_addresses()? {
        tasks.spawn(security::warn_if_open(address.clone(), credentials.clone()));
    }
    tasks.spawn(disk_space::watch_files(Arc::clone(&disk_space)));
    tasks.spawn(Arc::clone(&health).run(metrics));
    tasks.spawn(Arc::clone(&health.peer_reports).run(cluster.clone()));
    let closing = Closing::default();
    let mut accepting = JoinSet::new();
    for listener in redis_listeners {
        let nodes = (!config.redis_nodes.is_empty()).then(|| RedisNodes {
            own: config.id,
            addresses: config.redis_nodes.clone(),
            leaders: Arc::clone(&health.leaders),
        });
        if nodes.is_some() {
            let cluster = cluster.clone();
            tasks.spawn(async move {
                cluster
                    .for_each_node(|cluster, node| async move { cluster.watch(node).await })
                    .await
            });
        }
        let cluster = cluster.clone();
        let capacity = Arc::clone(&capacity);
        let gateway = Gateway::new(
            cluster,
            nodes,
            credentials.clone(),
            capacity,
            closing.clone(),
            Arc::clone(&health.clock),
        );
        accepting.spawn(gateway.run(redis, listener));
    }
    let shared = Arc::new(Shared {
        config,
        credentials,
        inbox: inbox.clone(),
        snapshots,
        disk_space,
        health,
        capacity,
        admission: Admission::default(),
        peers: InboundPeers::default(),
        peer_connections,
        cluster,
        upgrade,
        closing: closing.clone(),
    });
    for listener in listeners {
        let shared = Arc::clone(&shared);
        accepting.spawn(async move {
            let serve =
                |socket, connection, place| connection::serve(socket, connection, place, Arc::clone(&shared));
            accept::run(listener, &shared.capacity.places, shared.closing.begun(), serve).await;
        });
    }
    drop(shared);

    wait_for_end(&inbox, &closing, workers, tasks, accepting, stop).await
}

/// Waits until a part of the node ends, or until `stop` resolves and the clients have their answers. Then
/// ends the other parts.
async fn wait_for_end(
    inbox: &Inbox,
    closing: &Closing,
    mut workers: JoinSet<Result<(), ServeError>>,
    mut tasks: JoinSet<()>,
    mut accepting: JoinSet<()>,
    stop: impl Future<Output = ()>,
) -> Result<(), ServeError> {
    let mut ended = tokio::select! {
        biased;
        ended = workers.join_next() => ended,
        // End the node if a task panics. Otherwise it could run on without a peer or a listener.
        () = worker::panicked(&mut tasks) => Some(Ok(Err(ServeError::Panicked))),
        () = worker::panicked(&mut accepting) => Some(Ok(Err(ServeError::Panicked))),
        () = stop => {
            drain(inbox, closing, &mut accepting).await;
            None
        }
    };
    accepting.shutdown().await;
    tasks.shutdown().await;
    inbox.stop();
    // Wait for the workers, and report the result of whatever has ended first.
    while let Some(later) = workers.join_next().await {
        ended.get_or_insert(later);
    }
    ended
        .expect("there is one task")
        .map_err(|_| ServeError::Panicked)?
}

/// Stops gracefully: first other nodes take over the leadership, and then the clients close their
/// connections.
async fn drain(inbox: &Inbox, closing: &Closing, accepting: &mut JoinSet<()>) {
    let (done, transferred) = oneshot::channel();
    inbox.transfer_leadership(done);
    let transferred = timeout(bounds::LEADERSHIP_TRANSFER_TIMEOUT, transferred).await;
    if transferred.is_err() {
        tracing::warn!("stopping, although no other node has taken over some partitions");
    }
    closing.begin();
    let ended = async { while accepting.join_next().await.is_some() {} };
    let _ = timeout(bounds::DRAIN_TIMEOUT, ended).await;
}
