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
    latest: Mutex<Option<(Instant, Arc<[Outlook]>)>>,
    /// Whether each node suspected old values in its store when it last answered.
    pub(crate) suspicions: Mutex<BTreeMap<NodeId, bool>>,
    wanted: Notify,
}

impl PeerOutlooks {
    /// Returns the bad links of `node`, keyed by the peer at the other end, or `None` if there are no recent
    /// reports. Each call triggers a new poll. A link is bad if either end says so, because a firewall may
    /// block only one direction, and releases before 0.5.0 report nothing.
    pub(crate) fn links_of(&self, node: NodeId) -> Option<BTreeMap<NodeId, Obstacle>> {
        let mut links = BTreeMap::new();
        for outlook in self.recent()?.iter() {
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
        let shows_damage = |outlook: &Outlook| outlook.node == node && outlook.is_damaged();
        self.recent()
            .is_some_and(|outlooks| !outlooks.iter().any(shows_damage))
    }

    /// Whether `node` had damage that no read notices when it last answered. The caller has to keep polling.
    pub(crate) fn suspects_old_values(&self, node: NodeId) -> bool {
        self.suspicions.lock().get(&node) == Some(&true)
    }

    pub(crate) fn poll(&self) {
        self.wanted.notify_one();
    }

    fn recent(&self) -> Option<Arc<[Outlook]>> {
        self.poll();
        let (at, outlooks) = self.latest.lock().clone()?;
        (at.elapsed() < VALID_FOR).then_some(outlooks)
    }

    pub(crate) fn set(&self, outlooks: Vec<Outlook>) {
        *self.latest.lock() = Some((Instant::now(), outlooks.into()));
    }

    /// Polls the nodes whenever a worker has asked for their reports. Never returns.
    pub async fn run(self: Arc<Self>, cluster: Cluster) {
        loop {
            self.wanted.notified().await;
            let outlooks = cluster.outlooks().await;
            for outlook in outlooks.iter().filter(|it| **it != Outlook::of_silent(it.node)) {
                let suspects = outlook.is_damaged() && cluster.suspects_old_values(outlook.node).await;
                self.suspicions.lock().insert(outlook.node, suspects);
            }
            self.set(outlooks);
            sleep(PAUSE).await;
        }
    }
}
