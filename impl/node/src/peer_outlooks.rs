//! Collects each node's report of its bad network links (its *outlook*). The leader balancer needs all
//! reports, because a node measures only its own links.
//!
//! A worker must not wait for the network, so a background task polls the nodes whenever the balancer asks.

use katakv_client::client::Cluster;
use katakv_core::NodeId;
use katakv_policy::replica::Files;
use katakv_policy::takeover::Obstacle;
use katakv_wire::wire::Outlook;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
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
    /// The nodes that refused to serve their suspect stores when they last answered.
    suspects: Mutex<BTreeSet<NodeId>>,
    wanted: Notify,
}

impl PeerOutlooks {
    /// Returns the bad links of `node`, keyed by the peer at the other end, or `None` if there are no recent
    /// reports. Each call triggers a new poll. A link is bad if either end says so, because a firewall may
    /// block only one direction.
    pub(crate) fn links_of(&self, node: NodeId) -> Option<BTreeMap<NodeId, Obstacle>> {
        self.poll();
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

    /// What `node` has reported of its files. The caller has to keep polling.
    pub(crate) fn files_of(&self, node: NodeId) -> Files {
        let shows_damage = |outlook: &Outlook| outlook.node == node && outlook.is_damaged();
        match self.recent() {
            _ if self.suspects.lock().contains(&node) => Files::Suspect,
            Some(outlooks) if !outlooks.iter().any(shows_damage) => Files::Intact,
            _ => Files::Faulty,
        }
    }

    /// Notes the answer of `node` to whether it is suspect.
    pub(crate) fn note_suspicion(&self, node: NodeId, is_suspect: bool) {
        match is_suspect {
            true => self.suspects.lock().insert(node),
            false => self.suspects.lock().remove(&node),
        };
    }

    pub(crate) fn poll(&self) {
        self.wanted.notify_one();
    }

    fn recent(&self) -> Option<Arc<[Outlook]>> {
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
                let node = outlook.node;
                if !outlook.is_damaged() {
                    self.note_suspicion(node, false);
                } else if let Some(is_suspect) = cluster.suspects_old_values(node).await {
                    self.note_suspicion(node, is_suspect);
                }
            }
            self.set(outlooks);
            sleep(PAUSE).await;
        }
    }
}
