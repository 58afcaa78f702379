//! Collects each node's report of its bad network links (its *outlook*). The leader balancer needs all
//! reports, because a node measures only its own links.
//!
//! A worker must not wait for the network, so a background task polls the nodes whenever the balancer asks.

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

/// The minimum pause between two polls of the nodes.
const PAUSE: Duration = Duration::from_millis(500);
/// How long the nodes' reports stay valid. The leader balancer reads them once a second.
const VALID_FOR: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub struct PeerOutlooks {
    latest: Mutex<Option<(Instant, Vec<Outlook>)>>,
    /// Whether each node had a damaged file when it last reported.
    damaged: Mutex<BTreeMap<NodeId, bool>>,
    wanted: Notify,
}

impl PeerOutlooks {
    /// Returns the bad links of `node`, keyed by the peer at the other end, or `None` if there are no recent
    /// reports. Each call triggers a new poll. A link is bad if either end says so, because a firewall may
    /// block only one direction, and releases before 0.5.0 report nothing.
    pub(crate) fn links_of(&self, node: NodeId) -> Option<BTreeMap<NodeId, Obstacle>> {
        let mut links = BTreeMap::new();
        for outlook in self.recent()? {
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

    /// Whether there are recent reports, and they show no damaged file on `node`. Each call triggers a new poll.
    pub(crate) fn is_intact(&self, node: NodeId) -> bool {
        self.recent().is_some() && !self.was_damaged(node)
    }

    /// Whether the last report of `node`, however old, shows a damaged file.
    pub(crate) fn was_damaged(&self, node: NodeId) -> bool {
        self.damaged.lock().get(&node) == Some(&true)
    }

    fn recent(&self) -> Option<Vec<Outlook>> {
        self.wanted.notify_one();
        let (at, outlooks) = self.latest.lock().clone()?;
        (at.elapsed() < VALID_FOR).then_some(outlooks)
    }

    pub(crate) fn set(&self, outlooks: Vec<Outlook>) {
        let reports = outlooks
            .iter()
            .filter(|outlook| **outlook != Outlook::of_silent(outlook.node));
        self.damaged
            .lock()
            .extend(reports.map(|outlook| (outlook.node, outlook.is_damaged())));
        *self.latest.lock() = Some((Instant::now(), outlooks));
    }

    /// Polls the nodes whenever a worker has asked for their reports. Never returns.
    pub async fn run(self: Arc<Self>, cluster: Cluster) {
        loop {
            self.wanted.notified().await;
            self.set(cluster.outlooks().await);
            sleep(PAUSE).await;
        }
    }
}
