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
    /// The bad links of `node`, by their other end, or `None` without recent answers. Each call has the nodes
    /// asked again. A report from either end counts: a firewall may block only one direction, and a program
    /// before 0.5.0 reports nothing.
    pub(crate) fn links_of(&self, node: NodeId) -> Option<BTreeMap<NodeId, Obstacle>> {
        self.wanted.notify_one();
        let latest = self.latest.lock();
        let (_, outlooks) = latest.as_ref().filter(|(at, _)| at.elapsed() < VALID_FOR)?;
        let mut links = BTreeMap::new();
        for outlook in outlooks {
            for &(peer, obstacle) in &outlook.peers {
                if [outlook.node, peer].contains(&node) && !matches!(obstacle, Obstacle::Sick(_)) {
                    let other_end = if peer == node { outlook.node } else { peer };
                    let worst = links.entry(other_end).or_insert(obstacle);
                    *worst = obstacle.min(*worst);
                }
            }
        }
        Some(links)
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
