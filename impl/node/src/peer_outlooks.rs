//! Which bad links the other nodes have. The balancer needs that, and a node measures only its own links.
//!
//! A worker cannot wait for the network, so a task asks the nodes, and only while the balancer is interested.

use katakv_client::client::Cluster;
use katakv_common::wire::Outlook;
use katakv_core::NodeId;
use katakv_core::takeover::Obstacle;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

/// The shortest pause between two rounds of questions.
const PAUSE: Duration = Duration::from_millis(500);
/// For how long the answers are used. The balancer looks once a second.
const VALID_FOR: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub struct PeerOutlooks {
    latest: Mutex<Option<(Instant, Vec<Outlook>)>>,
    wanted: Notify,
}

impl PeerOutlooks {
    /// What `node` holds against each of its peers, or `None` without a recent answer. Each call has the
    /// nodes asked again. A program before 0.5.0 cannot answer, and is taken to reach everybody.
    pub(crate) fn links_of(&self, node: NodeId) -> Option<BTreeMap<NodeId, Obstacle>> {
        self.wanted.notify_one();
        let latest = self.latest.lock();
        let (_, outlooks) = latest.as_ref().filter(|(at, _)| at.elapsed() < VALID_FOR)?;
        let of_node = outlooks.iter().filter(|outlook| outlook.node == node);
        Some(of_node.flat_map(|outlook| outlook.peers.clone()).collect())
    }

    pub(crate) fn set(&self, outlooks: Vec<Outlook>) {
        *self.latest.lock() = Some((Instant::now(), outlooks));
    }

    /// Asks the nodes whenever their answers are wanted. Never returns.
    pub async fn run(self: Arc<Self>, cluster: Cluster) {
        loop {
            self.wanted.notified().await;
            self.set(cluster.outlooks().await);
            sleep(PAUSE).await;
        }
    }
}
