//! The connections from this node to the others. They come and go with the layout, and carry it.
//!
//! At first a node connects only to those that share a partition with it. Once the layout has changed, it connects to all, and
//! tells each what it knows. So news reaches a node that holds nothing, or that was away and knows none of today's nodes.

use super::config::ServerConfig;
use super::driver::layout_file;
use super::peer_connection::PeerConnection;
use katakv_client::client::Cluster;
use katakv_common::Address;
use katakv_common::placement::Layout;
use katakv_core::NodeId;
use katakv_platform::Tasks;
use katakv_platform::blocking;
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

    /// Keeps the connections and the file `layout` as `cluster` knows the layout. `connect` runs one connection. Returns when this
    /// node is removed.
    pub async fn follow<F>(
        self,
        config: ServerConfig,
        cluster: Cluster,
        connect: impl Fn(Arc<PeerConnection>, Address) -> F,
    ) where
        F: Future<Output = ()> + Send + 'static,
    {
        let mut tasks = Tasks::default();
        let mut saved = cluster.known.now().version();
        loop {
            let layout = cluster.layout();
            let wanted = peers_of(&config, &layout);
            for (peer, address) in wanted
                .iter()
                .filter_map(|peer| Some((*peer, cluster.address_of(*peer)?)))
            {
                let new = || Arc::new(PeerConnection::new(peer));
                let connection = Arc::clone(self.0.write().entry(peer).or_insert_with(new));
                if layout.version() > 0 {
                    connection.tell(&layout);
                }
                tasks.ensure(peer, || connect(connection, address));
            }
            for peer in tasks.keep_only(&wanted) {
                tracing::info!(%peer, "a node was removed");
                self.0.write().remove(&peer);
            }
            let is_removed = layout.is_removed(config.id);
            if std::mem::replace(&mut saved, layout.version()) != layout.version() {
                let (dir, placement) = (config.data.clone(), config.nodes.placement);
                // The peers have it, too. The next change tries again.
                if let Err(error) = blocking(move || layout_file::write(&dir, placement, layout)).await {
                    tracing::warn!(%error, "cannot keep the layout");
                }
            }
            if is_removed {
                return tracing::error!(
                    "this node was removed from its cluster, and stops. Its data directory can be deleted"
                );
            }
            let change = cluster.known.until(|layout| layout.version() != saved);
            tasks.run_until(change).await;
        }
    }
}

/// The nodes to which the node of `config` connects.
pub fn peers_of(config: &ServerConfig, layout: &Layout) -> Vec<NodeId> {
    match layout.version() {
        0 => config.peers().map(|(peer, _)| peer).collect(),
        _ => layout.nodes().filter(|node| *node != config.id).collect(),
    }
}
