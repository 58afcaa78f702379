//! The node's bootstrap state: which bootstrap it belongs to, whom its replicas wait for, and whether it has
//! met another history. [`Bootstrap`] decides. This module makes the decisions durable and tells the peers,
//! and `words.rs` explains them to the operator.

mod words;

use crate::config::ServerConfig;
use crate::dir_lock::DirWriter;
use crate::driver::{Driver, bootstrap_file};
use crate::inbox::Inbox;
use crate::peer_connection::PeerConnection;
use crate::peers::Peers;
use katakv_core::{Epoch, Joined, NodeId, Partition};
use katakv_platform::Watched;
use katakv_policy::bootstrap::{Bootstrap, Origin, Participant};
use katakv_wire::placement::KnownLayout;
use katakv_wire::wire::{BootstrapId, Introduction};
use parking_lot::Mutex;
use rand::RngExt;
use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// How often a new node advances its bootstrap timeout.
const TICK: Duration = Duration::from_millis(250);
/// After how many ticks the node logs whom it waits for. This is shortly before the bootstrap timeout.
const TICKS_UNTIL_WARNING: u32 = 16;

/// The node's bootstrap state. It stops and holds back nothing until the node has opened its data.
#[derive(Debug, Default)]
pub struct BootstrapState {
    opened: OnceLock<Opened>,
    /// Whether any partition is stopped. Cached, because every message and request checks it.
    is_stopped: AtomicBool,
    /// The bootstrap's id, once the bootstrap is decided. Cached, because every request needs it.
    id: OnceLock<Option<BootstrapId>>,
    /// For each replica in its rollback check: the peers that have not answered.
    pub(crate) awaited: Mutex<BTreeMap<Partition, Vec<NodeId>>>,
}

#[derive(Debug)]
struct Opened {
    own: NodeId,
    dir: DirWriter,
    inbox: Inbox,
    peers: Peers,
    layout: KnownLayout,
    bootstrap: Watched<Bootstrap>,
    /// Serializes changes: held from reading the state until the new state is in place.
    changing: tokio::sync::Mutex<()>,
}

impl BootstrapState {
    /// Initializes the state, once the node has opened its data.
    pub(crate) fn open(
        &self,
        config: &ServerConfig,
        dir: DirWriter,
        origin: Origin,
        (inbox, peers, layout): (Inbox, Peers, KnownLayout),
    ) {
        let placement = config.nodes.placement;
        let groups = Partition::all().map(|partition| placement.replicas(partition));
        let waits_for_all = Driver::waits_for_all(&config.data);
        let random = katakv_platform::rng().random();
        let participant = Participant::new(config.id, groups, placement.checksum(), waits_for_all, random);
        let bootstrap = Bootstrap::new(origin, participant);
        self.opened.get_or_init(|| Opened {
            own: config.id,
            dir,
            inbox,
            peers,
            layout,
            bootstrap: Watched::new(bootstrap),
            changing: Default::default(),
        });
    }

    fn with_bootstrap<T>(&self, question: impl FnOnce(&Bootstrap) -> T) -> Option<T> {
        self.opened.get().map(|opened| question(&opened.bootstrap.now()))
    }

    /// Queues this node's introduction, with which every connection to a peer begins.
    pub(crate) fn introduce_to(&self, peer: &PeerConnection) {
        if let Some(opened) = self.opened.get() {
            let bootstrap = opened.bootstrap.now();
            peer.introduce(&opened.introduction(&bootstrap));
        }
    }

    /// Whether the node accepts messages from `peer`.
    pub(crate) fn admits(&self, peer: NodeId) -> bool {
        self.with_bootstrap(|bootstrap| bootstrap.admits(peer))
            .unwrap_or(true)
    }

    /// Whether `peer` belongs to another bootstrap.
    pub(crate) fn is_stranger(&self, peer: NodeId) -> bool {
        self.with_bootstrap(|bootstrap| bootstrap.strangers().any(|stranger| stranger == peer)) == Some(true)
    }

    /// Whether the node has met a peer of another bootstrap.
    pub(crate) fn knows_stranger(&self) -> bool {
        self.with_bootstrap(|bootstrap| bootstrap.strangers().next().is_some()) == Some(true)
    }

    /// Whether a directory with this `origin` is of another bootstrap.
    pub(crate) fn conflicts_with(&self, origin: &Origin) -> bool {
        self.with_bootstrap(|bootstrap| bootstrap.origin().conflicts_with(origin)) == Some(true)
    }

    /// See [`Bootstrap::is_outnumbered`].
    pub(crate) fn is_outnumbered(&self) -> bool {
        self.with_bootstrap(Bootstrap::is_outnumbered) == Some(true)
    }

    /// How this node's directory joined its cluster.
    pub(crate) fn joined(&self) -> Joined {
        self.with_bootstrap(Bootstrap::joined).unwrap_or(Joined::NotYet)
    }

    /// See [`Origin::first_epoch`].
    pub(crate) fn first_epoch(&self) -> Epoch {
        self.with_bootstrap(|bootstrap| bootstrap.origin().first_epoch())
            .unwrap_or(Epoch::ZERO)
    }

    /// The id by which session tokens name the bootstrap, if it has one.
    pub(crate) fn id(&self) -> Option<BootstrapId> {
        if let Some(id) = self.id.get() {
            return *id;
        }
        let name = |bootstrap: &Bootstrap| {
            bootstrap
                .origin()
                .is_decided()
                .then(|| bootstrap.origin().name_in_tokens())
        };
        let name = self.with_bootstrap(name)??;
        *self.id.get_or_init(|| name.map(BootstrapId))
    }

    /// Whether the directory has the data of a backup, and belongs to no bootstrap yet.
    pub(crate) fn is_restored(&self) -> bool {
        self.with_bootstrap(Bootstrap::is_restored) == Some(true)
    }

    /// Whether replicas with an empty disk get election timeouts.
    pub(crate) fn lets_new_replicas_go_on(&self) -> bool {
        self.with_bootstrap(Bootstrap::lets_new_replicas_go_on)
            .unwrap_or(true)
    }

    /// Whether the replica of `partition` must do nothing.
    pub(crate) fn stops(&self, partition: Partition) -> bool {
        self.is_stopped.load(Ordering::Acquire)
            && self.with_bootstrap(|bootstrap| bootstrap.stops(partition)) == Some(true)
    }

    /// Notes the `origin` with which `peer` has introduced itself on `connection`.
    pub(crate) async fn note_origin(
        self: &Arc<Self>,
        peer: NodeId,
        connection: u64,
        origin: Origin,
    ) -> io::Result<()> {
        self.change(move |bootstrap| bootstrap.hear(peer, connection, origin.clone()))
            .await
    }

    /// Notes an attempt to connect to `peer`. `is_listening` says whether the connection was accepted.
    pub(crate) async fn note_dial(self: &Arc<Self>, peer: NodeId, is_listening: bool) {
        if self.joined() == Joined::NotYet
            && let Err(error) = self
                .change(move |bootstrap| bootstrap.dial(peer, is_listening))
                .await
        {
            tracing::warn!(%error, "cannot bootstrap the cluster yet");
        }
    }

    /// A connection of `peer` has ended.
    pub(crate) async fn note_closed(self: &Arc<Self>, peer: NodeId, connection: u64) -> io::Result<()> {
        self.change(move |bootstrap| bootstrap.disconnect(peer, connection))
            .await
    }

    /// A message of `peer` contradicts what is committed in `partition`.
    pub(crate) fn note_contradiction(&self, peer: NodeId, partition: Partition) {
        self.update(|bootstrap| bootstrap.contradict(peer, partition));
    }

    /// `peer` was removed from the cluster.
    pub fn forget(&self, peer: NodeId) {
        self.update(|bootstrap| bootstrap.forget(peer));
    }

    /// Applies `change`: syncs the new origin, tells the peers, and only then acts on it. An error leaves the
    /// state unchanged.
    async fn change(self: &Arc<Self>, change: impl Fn(&mut Bootstrap) + Send + 'static) -> io::Result<()> {
        let state = Arc::clone(self);
        // A separate task completes the change, even if the connection that caused it is closed.
        let changed = tokio::spawn(async move {
            let Some(opened) = state.opened.get() else {
                return Ok(());
            };
            let _one_at_a_time = opened.changing.lock().await;
            let before = opened.bootstrap.now().clone();
            let mut next = before.clone();
            change(&mut next);
            if next.origin() != before.origin() {
                let origin = next.origin().clone();
                opened
                    .dir
                    .write(move |dir| bootstrap_file::write(dir, &origin))
                    .await?;
            }
            state.update(change);
            if before.origin().is_decided() != next.origin().is_decided() {
                tracing::info!(origin = ?next.origin(), "this node knows how its cluster was bootstrapped");
                // The peers' questions were dropped until now, so treat each peer as newly connected.
                opened
                    .peers
                    .all()
                    .iter()
                    .for_each(|peer| opened.inbox.connected(peer.peer));
            }
            Ok(())
        });
        changed.await?
    }

    fn update(&self, change: impl FnOnce(&mut Bootstrap)) {
        let Some(opened) = self.opened.get() else { return };
        let before = self.stopped().or_else(|| self.refuses());
        opened.bootstrap.change(|bootstrap| {
            let origin = bootstrap.origin().clone();
            change(bootstrap);
            if *bootstrap.origin() != origin {
                let introduction = opened.introduction(bootstrap);
                opened
                    .peers
                    .all()
                    .iter()
                    .for_each(|peer| peer.introduce(&introduction));
            }
            let is_stopped = Partition::all().any(|partition| bootstrap.stops(partition));
            self.is_stopped.store(is_stopped, Ordering::Release);
            true
        });
        match self.stopped().or_else(|| self.refuses()) {
            same if same == before => {}
            Some(why) => tracing::error!("this node {why}"),
            None => tracing::info!("no peer has another history any more"),
        }
    }

    /// Counts the bootstrap timeout. Returns when time changes nothing any more.
    pub async fn count_time(self: Arc<Self>) {
        let is_over = |bootstrap: &Bootstrap| {
            let mut later = bootstrap.clone();
            later.wait(u64::MAX);
            bootstrap.origin().is_decided() && later == *bootstrap
        };
        for tick in 1.. {
            tokio::time::sleep(TICK).await;
            if let Err(error) = self
                .change(|bootstrap| bootstrap.wait(TICK.as_millis() as u64))
                .await
            {
                tracing::warn!(%error, "cannot bootstrap the cluster yet");
            }
            if tick == TICKS_UNTIL_WARNING
                && let Some(why) = self.waits()
            {
                tracing::warn!("this node {why}");
            }
            if tick >= TICKS_UNTIL_WARNING && self.with_bootstrap(is_over) != Some(false) {
                return;
            }
        }
    }
}

impl Opened {
    fn introduction(&self, bootstrap: &Bootstrap) -> Introduction {
        Introduction {
            origin: bootstrap.origin().clone(),
            has_changed: self.layout.now().version() > 0,
        }
    }
}
