//! What a node answers.

use katakv_common::placement::{Layout, Placement};
use katakv_common::wire::{ClusterStatus, PartitionStatus};
use katakv_core::{NodeId, Partition};
use katakv_node::bounds;
use katakv_node::health::{Health, PeerHealth};
use katakv_node::inbox::Inbox;
use katakv_node::metrics::Metrics;
use std::sync::Arc;
use tokio::sync::oneshot;
use tokio::time::timeout;

#[derive(Clone)]
pub(crate) struct NodeProbe {
    pub(crate) inbox: Inbox,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) health: Arc<Health>,
}

impl NodeProbe {
    /// What has hung for long, if anything. At once: it does not wait behind the requests of clients.
    pub(super) fn why_not_alive(&self) -> Option<String> {
        if !self.metrics.progress.is_alive() {
            return Some("a worker hangs".to_owned());
        }
        let ailment = self.health.ailment().filter(|_| self.health.has_hung_for_long());
        ailment.map(|ailment| ailment.to_string())
    }

    /// A peer that is not fit, if there is one. The cluster needs this node then.
    pub(super) fn unfit_peer(&self, own: NodeId, layout: &Layout) -> Option<String> {
        let shares = |peer| {
            Partition::all().any(|partition| layout.holds(own, partition) && layout.holds(peer, partition))
        };
        self.health
            .peers()
            .filter(|(peer, _)| shares(*peer))
            .find_map(|(peer, health)| match health {
                PeerHealth::Fit => None,
                PeerHealth::Sick(ailment) => Some(format!("{peer} is sick: {ailment}")),
                PeerHealth::Silent => Some(format!("{peer} does not answer")),
            })
    }

    /// Resolves when the node has read its data, and serves.
    pub(crate) async fn started(&self) {
        while self.gather().await.is_none() {}
    }

    /// The metrics, if the workers answer in time.
    pub(super) async fn metrics(&self) -> Option<String> {
        self.metrics.stands(&self.health.standing);
        Some(self.metrics.text(&self.gather().await?))
    }

    /// Why the node should get no requests, if so.
    pub(super) async fn why_not_ready(&self) -> Option<String> {
        if let Some(ailment) = self.health.ailment() {
            return Some(format!("this node is sick: {ailment}"));
        }
        let standing = &self.health.standing;
        if let Some(why) = standing.stopped() {
            return Some(format!("this node {why}"));
        }
        let with_cause = |why| match standing.waits() {
            Some(cause) => format!("{why}. This node {cause}"),
            None => why,
        };
        match self.gather().await {
            Some(partitions) => why_not_ready(&partitions).map(with_cause),
            None => Some("the workers do not answer".to_owned()),
        }
    }

    /// The state of the node's partitions, if the workers answer in time.
    async fn gather(&self) -> Option<Vec<PartitionStatus>> {
        let (sender, receiver) = oneshot::channel();
        self.inbox.gather(|partitions| {
            // After the timeout nobody receives it.
            let _ = sender.send(partitions);
        });
        timeout(bounds::GATHER_TIMEOUT, receiver).await.ok()?.ok()
    }
}

/// A partition that would have no majority without the node `own`, if there is one.
pub(super) fn why_needed(own: NodeId, placement: &Placement, status: &ClusterStatus) -> Option<String> {
    let mut held = crate::ops::status::partitions(status).filter(|of| placement.holds(own, of.partition));
    held.find_map(|of| {
        let counts = |peer: &NodeId| {
            of.replicas
                .get(usize::from(peer.0))
                .copied()
                .flatten()
                .is_some_and(PartitionStatus::counts)
        };
        let mut peers = placement
            .replicas(of.partition)
            .into_iter()
            .filter(|peer| *peer != own);
        let peer = peers.find(|peer| !counts(peer))?;
        Some(format!(
            "{peer} does not answer, or does not count in {} yet",
            of.partition
        ))
    })
}

fn why_not_ready(partitions: &[PartitionStatus]) -> Option<String> {
    let list = |concerned: fn(&PartitionStatus) -> bool| {
        let concerned = partitions.iter().filter(|status| concerned(status));
        let concerned: Vec<String> = concerned.map(|status| status.partition.to_string()).collect();
        (!concerned.is_empty()).then(|| concerned.join(", "))
    };
    let leaderless = list(|status| status.leader.is_none());
    if let Some(leaderless) = leaderless {
        return Some(format!("these partitions have no known leader: {leaderless}"));
    }
    let not_counting = list(|status| !status.counts())?;
    Some(format!(
        "the replicas of these partitions do not count yet, as `katakv status` explains: {not_counting}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_common::wire::{ClusterId, DiskUsage, Status};
    use katakv_core::{Epoch, Membership, Partition};

    #[test]
    fn a_node_is_not_ready_before_its_replicas_count() {
        let mut partitions: Vec<_> = Partition::all()
            .map(|partition| PartitionStatus::example(partition, Epoch(1)))
            .collect();
        let why = why_not_ready(&partitions).unwrap();
        assert!(why.contains("no known leader: p0, p1"), "{why}");
        for status in &mut partitions {
            status.leader = Some(NodeId(1));
        }
        assert_eq!(why_not_ready(&partitions), None);
        partitions[3].recalling = true;
        partitions[7].membership = Membership::Learner { rebuild_id: 1 };
        let why = why_not_ready(&partitions).unwrap();
        assert!(why.ends_with("explains: p3, p7"), "{why}");
    }

    #[test]
    fn a_node_is_needed_while_a_peer_of_one_of_its_own_partitions_does_not_count() {
        let placement = Placement::spread(5).unwrap();
        let status = |learner: Option<(u8, u8)>, silent: Option<u8>| {
            let node = |id: u8| {
                let replica = |partition: Partition| PartitionStatus {
                    recalling: learner == Some((id, partition.0)),
                    ..PartitionStatus::example(partition, Epoch(1))
                };
                (silent != Some(id)).then(|| Status {
                    cluster: ClusterId(1),
                    node: NodeId(id),
                    disk_usage: DiskUsage::default(),
                    partitions: placement.partitions_of(NodeId(id)).map(replica).collect(),
                })
            };
            let (nodes, failures) = ((0..5).map(node).collect(), Vec::new());
            why_needed(NodeId(0), &placement, &ClusterStatus { nodes, failures })
        };
        assert_eq!(placement.replicas(Partition(2)), [1, 2, 3].map(NodeId));
        for not_its_own in [None, Some((1, 2)), Some((0, 1))] {
            assert_eq!(status(not_its_own, None), None);
        }
        for (learner, silent, why) in [
            (Some((2, 1)), None, "n2 p1"),
            (Some((4, 9)), None, "n4 p9"),
            (None, Some(1), "n1 p0"),
        ] {
            let found = status(learner, silent).unwrap();
            assert!(why.split(' ').all(|word| found.contains(word)), "{found}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_has_not_started_before_its_workers_answer() {
        let (inbox, _events) = Inbox::new(1);
        let metrics = Arc::default();
        let probe = NodeProbe {
            inbox,
            metrics,
            health: Arc::default(),
        };
        assert!(
            timeout(10 * bounds::GATHER_TIMEOUT, probe.started())
                .await
                .is_err()
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_with_a_full_disk_is_alive_and_not_ready_and_only_those_who_share_with_it_are_needed() {
        use katakv_node::{disk_space::DiskSpace, peer_connection::PeerConnection};
        let peers = [(1, false), (2, true)]
            .map(|(peer, is_low)| Arc::new(PeerConnection::connected(NodeId(peer), is_low)));
        let disk_space = Arc::<DiskSpace>::default();
        disk_space.set_free(1000, 1600);
        let health = Arc::new(Health::new(peers.into_iter().collect(), disk_space));
        let (inbox, metrics) = (Inbox::new(1).0, Arc::default());
        let probe = NodeProbe {
            inbox,
            metrics,
            health,
        };
        let examining = Arc::clone(&probe.health).run(Arc::clone(&probe.metrics));
        timeout(std::time::Duration::from_millis(500), examining)
            .await
            .unwrap_err();
        assert_eq!(
            probe.why_not_ready().await.unwrap(),
            "this node is sick: its disk is nearly full"
        );
        assert_eq!(probe.why_not_alive(), None);

        let layout = Layout::of(&[std::net::SocketAddr::from(([127, 0, 0, 1], 1)); 3].into());
        assert_eq!(
            probe.unfit_peer(NodeId(0), &layout).unwrap(),
            "n2 is sick: its disk is nearly full"
        );
        assert_eq!(probe.unfit_peer(NodeId(3), &layout), None);
    }
}
