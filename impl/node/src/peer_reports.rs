//! Collects each node's health report, which lists its bad network links. The leader balancer needs all
//! reports, because a node measures only its own links.
//!
//! A worker must not wait for the network, so a background task polls the nodes whenever the balancer asks.

use katakv_client::client::Cluster;
use katakv_core::NodeId;
use katakv_policy::replica::Files;
use katakv_policy::takeover::TransferBlocker;
use katakv_wire::wire::HealthReport;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

/// The minimum pause between two polls of the nodes.
const POLL_PAUSE_MIN: Duration = Duration::from_millis(500);
/// How long the nodes' reports stay valid. The leader balancer reads them once a second.
const VALID_FOR: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub struct PeerReports {
    latest: Mutex<Option<(Instant, Arc<[HealthReport]>)>>,
    /// The nodes that refused to serve their suspect stores when they last answered.
    suspects: Mutex<BTreeSet<NodeId>>,
    wanted: Notify,
}

impl PeerReports {
    /// Returns the bad links of `node`, keyed by the peer at the other end, or `None` if there are no recent
    /// reports. Each call triggers a new poll. A link is bad if either end says so, because a firewall may
    /// block only one direction.
    pub(crate) fn bad_links(&self, node: NodeId) -> Option<BTreeMap<NodeId, TransferBlocker>> {
        self.poll();
        let mut links = BTreeMap::new();
        for report in self.recent_reports()?.iter() {
            for &(peer, blocker) in &report.peers {
                if [report.node, peer].contains(&node) && !matches!(blocker, TransferBlocker::Sick(_)) {
                    let other_end = if peer == node { report.node } else { peer };
                    let worst = links.entry(other_end).or_insert(blocker);
                    *worst = blocker.min(*worst);
                }
            }
        }
        Some(links)
    }

    /// What `node` has reported of its files. The caller has to keep polling.
    pub(crate) fn reported_files(&self, node: NodeId) -> Files {
        let shows_damage = |report: &HealthReport| report.node == node && report.is_damaged();
        match self.recent_reports() {
            _ if self.suspects.lock().contains(&node) => Files::Suspect,
            Some(reports) if !reports.iter().any(shows_damage) => Files::Intact,
            _ => Files::Faulty,
        }
    }

    /// Notes whether `node` has reported that its store is suspect.
    pub(crate) fn note_suspicion(&self, node: NodeId, is_suspect: bool) {
        match is_suspect {
            true => self.suspects.lock().insert(node),
            false => self.suspects.lock().remove(&node),
        };
    }

    pub(crate) fn poll(&self) {
        self.wanted.notify_one();
    }

    fn recent_reports(&self) -> Option<Arc<[HealthReport]>> {
        let (at, reports) = self.latest.lock().clone()?;
        (at.elapsed() < VALID_FOR).then_some(reports)
    }

    pub(crate) fn set(&self, reports: Vec<HealthReport>) {
        *self.latest.lock() = Some((Instant::now(), reports.into()));
    }

    /// Polls the nodes whenever a worker has asked for their reports. Never returns.
    pub async fn run(self: Arc<Self>, cluster: Cluster) {
        loop {
            self.wanted.notified().await;
            let reports = cluster.health_reports().await;
            let is_answer = |report: &&HealthReport| **report != HealthReport::of_silent(report.node);
            for report in reports.iter().filter(is_answer) {
                let node = report.node;
                if !report.is_damaged() {
                    self.note_suspicion(node, false);
                } else if let Some(is_suspect) = cluster.suspects_old_values(node).await {
                    self.note_suspicion(node, is_suspect);
                }
            }
            self.set(reports);
            sleep(POLL_PAUSE_MIN).await;
        }
    }
}
