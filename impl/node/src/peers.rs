//! The connections from this node to the others. They follow the layout, and tell the peers when it changes.
//!
//! A node connects to all others, also to those that share no partition with it. The bootstrap needs that. Once the layout has
//! changed, each connection begins with it. So news reaches a node that holds nothing, or that knows none of today's nodes.

use super::config::ServerConfig;
use super::dir_lock::DirWriter;
use super::driver::layout_file;
use super::peer_connection::PeerConnection;
use katakv_client::client::Cluster;
use katakv_core::{NodeId, Partition};
use katakv_platform::Tasks;
use katakv_wire::placement::Layout;
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;

/// The outgoing connection to each peer. Clones share the connections.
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

    /// All connections, in the order of their peers' ids.
    pub(crate) fn all(&self) -> Vec<Arc<PeerConnection>> {
        self.0.read().values().cloned().collect()
    }

    /// Keeps the connections and the file `layout` up to date with the layout that `cluster` knows. Returns when
    /// this node has been removed.
    ///
    /// `saved` is the layout from before the workers started, which may since have recovered a later one from
    /// the log. `connect` runs one connection, and `forget` gets each peer that is removed.
    pub async fn follow<F>(
        self,
        config: ServerConfig,
        dir: DirWriter,
        saved: Layout,
        cluster: Cluster,
        connect: impl Fn(Arc<PeerConnection>) -> F,
        forget: impl Fn(NodeId),
    ) where
        F: Future<Output = ()> + Send + 'static,
    {
        // The two loops are separate so that a hung write cannot keep the node from connecting to a new peer.
        tokio::select! {
            biased;
            never = self.keep_connected(&config, &cluster, connect, forget) => match never {},
            last = save_until_removed(&config, &cluster, dir, saved) => {
                let next = after_removal(config.id, &last);
                tracing::error!("this node was removed from its cluster, and stops. {next}");
            }
        }
    }

    /// Runs one connection to each peer, and tells the peers about each change of the layout.
    async fn keep_connected<F>(
        self,
        config: &ServerConfig,
        cluster: &Cluster,
        connect: impl Fn(Arc<PeerConnection>) -> F,
        forget: impl Fn(NodeId),
    ) -> Infallible
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let mut tasks = Tasks::default();
        loop {
            let layout = cluster.layout();
            let wanted = peers_of(config, &layout);
            for &peer in &wanted {
                let new = || Arc::new(PeerConnection::new(peer));
                let connection = Arc::clone(self.0.write().entry(peer).or_insert_with(new));
                if layout.version() > 0 {
                    connection.announce_layout(&layout);
                }
                tasks.ensure(peer, || connect(connection));
            }
            for peer in tasks.keep_only(&wanted) {
                tracing::info!(%peer, "a node was removed");
                self.0.write().remove(&peer);
                forget(peer);
            }
            let change = cluster.known.until(|known| *known != layout);
            tasks.run_until(change).await;
        }
    }
}

/// Writes the file `layout` after each change. Returns the layout that removes this node, once its write has
/// ended: the file then keeps the node from running again.
async fn save_until_removed(
    config: &ServerConfig,
    cluster: &Cluster,
    dir: DirWriter,
    mut saved: Layout,
) -> Layout {
    while !saved.is_removed(config.id) {
        cluster.known.until(|known| *known != saved).await;
        saved = cluster.layout();
        let (placement, layout) = (config.nodes.placement, saved.clone());
        let written = dir.write(move |dir| layout_file::write(dir, placement, layout));
        // The peers have the layout, too. The next change or the next start tries again.
        if let Err(error) = written.await {
            tracing::warn!(%error, "cannot keep the layout");
        }
    }
    saved
}

/// The nodes to which the node of `config` connects.
pub fn peers_of(config: &ServerConfig, layout: &Layout) -> Vec<NodeId> {
    layout.nodes().filter(|node| *node != config.id).collect()
}

/// What the operator has to do about a removed node. A stored layout of version 13 may have a move that overtook the removal.
pub fn after_removal(own: NodeId, layout: &Layout) -> String {
    match Partition::all().find(|partition| layout.holds(own, *partition)) {
        Some(held) => format!(
            "It may still hold {held}: keep its data until `katakv node remove {}` has succeeded again",
            own.0
        ),
        None => "Its data directory can be deleted".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dir_lock::DirLock;
    use katakv_client::client::ClientOptions;
    use katakv_wire::wire::ClusterId;
    use std::future::pending;
    use std::net::SocketAddr;
    use std::pin::pin;
    use std::task::{Context, Waker};

    #[tokio::test]
    async fn a_node_connects_to_new_peers_while_a_write_hangs_and_saves_its_removal_before_it_stops() {
        let dir = tempfile::tempdir().unwrap();
        let address = |port| SocketAddr::from(([127, 0, 0, 1], port));
        let config = ServerConfig::new(
            ClusterId(1),
            NodeId(0),
            [1, 2, 3].map(address),
            dir.path().to_owned(),
        );
        let cluster = Cluster::new(config.nodes.clone(), ClientOptions::default());
        let (peers, lock) = (Peers::default(), DirLock::of(dir.path()));
        let hung_write = lock.begin_hung_write().await;
        let mut layout = cluster.layout();
        let following = peers.clone().follow(
            config,
            lock.writer(),
            layout.clone(),
            cluster.clone(),
            |_| pending(),
            |_| {},
        );
        let mut following = pin!(following);
        let mut announce = |layout: &mut Layout| {
            layout.imagine().version += 1;
            cluster.known.merge(layout);
            let context = &mut Context::from_waker(Waker::noop());
            assert!(following.as_mut().poll(context).is_pending());
        };

        for added in 3..6 {
            let at = address(u16::from(added) + 1);
            layout.imagine().add(at.into(), None).unwrap();
            announce(&mut layout);
            assert!(peers.get(NodeId(added)).is_some(), "no connection to n{added}");
        }
        layout.imagine().nodes[0].address = None;
        announce(&mut layout);
        drop(hung_write);
        following.await;
        assert_eq!(layout_file::read(dir.path()).unwrap().unwrap().layout, layout);
    }
}
