//! The connections from this node to the others. They come and go with the layout, and carry it.
//!
//! A node connects to all others, also to those that share no partition with it. The bootstrap needs that. Once the layout has
//! changed, each connection begins with it. So news reaches a node that holds nothing, or that knows none of today's nodes.

use super::config::ServerConfig;
use super::dir_lock::DirWriter;
use super::driver::layout_file;
use super::peer_connection::PeerConnection;
use katakv_client::client::Cluster;
use katakv_common::placement::Layout;
use katakv_core::{NodeId, Partition};
use katakv_platform::Tasks;
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::sync::Arc;

/// See the module. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Peers(Arc<RwLock<BTreeMap<NodeId, Arc<PeerConnection>>>>);

impl FromIterator<Arc<PeerConnection>> for Peers {
    fn from_iter<I: IntoIterator<Item = Arc<PeerConnection>>>(connections: I) -> Peers {
        let by_id = connections
            .into_iter()
            .map(|connection| (connection.peer, connection));
        Peers(Arc::new(RwLock::new(by_id.collect())))
    }
}

impl Peers {
    pub(crate) fn get(&self, peer: NodeId) -> Option<Arc<PeerConnection>> {
        self.0.read().get(&peer).cloned()
    }

    /// In the order of their ids.
    pub(crate) fn all(&self) -> Vec<Arc<PeerConnection>> {
        self.0.read().values().cloned().collect()
    }

    /// Keeps the connections and the file `layout` as `cluster` knows the layout. `connect` runs one connection, and
    /// `forget` gets each peer that is removed. Returns when this node is.
    pub async fn follow<F>(
        self,
        config: ServerConfig,
        dir: DirWriter,
        cluster: Cluster,
        connect: impl Fn(Arc<PeerConnection>) -> F,
        forget: impl Fn(NodeId),
    ) where
        F: Future<Output = ()> + Send + 'static,
    {
        let mut tasks = Tasks::default();
        let mut saved = cluster.layout();
        loop {
            let layout = cluster.layout();
            let wanted = peers_of(&config, &layout);
            for &peer in &wanted {
                let new = || Arc::new(PeerConnection::new(peer));
                let connection = Arc::clone(self.0.write().entry(peer).or_insert_with(new));
                if layout.version() > 0 {
                    connection.tell(&layout);
                }
                tasks.ensure(peer, || connect(connection));
            }
            for peer in tasks.keep_only(&wanted) {
                tracing::info!(%peer, "a node was removed");
                self.0.write().remove(&peer);
                forget(peer);
            }
            if std::mem::replace(&mut saved, layout.clone()) != layout {
                let placement = config.nodes.placement;
                let written = dir.write(move |dir| layout_file::write(dir, placement, layout));
                // The peers have it, too. The next change tries again.
                if let Err(error) = written.await {
                    tracing::warn!(%error, "cannot keep the layout");
                }
            }
            if saved.is_removed(config.id) {
                let next = after_removal(config.id, &saved);
                return tracing::error!("this node was removed from its cluster, and stops. {next}");
            }
            let change = cluster.known.until(|layout| *layout != saved);
            tasks.run_until(change).await;
        }
    }
}

/// The nodes to which the node of `config` connects.
pub fn peers_of(config: &ServerConfig, layout: &Layout) -> Vec<NodeId> {
    layout.nodes().filter(|node| *node != config.id).collect()
}

/// What the operator has to do about a removed node. Before version 14 a move can overtake its removal.
pub fn after_removal(own: NodeId, layout: &Layout) -> String {
    match Partition::all().find(|partition| layout.holds(own, *partition)) {
        Some(held) => format!(
            "It may still hold {held}: keep its data until `katakv node remove {}` has succeeded again",
            own.0
        ),
        None => "Its data directory can be deleted".to_owned(),
    }
}
