//! Tracks the nodes that requests avoid for a while, and ask last. A silent node is avoided until it answers
//! again. A node that has refused a read, because it is sick, busy or cut off, is avoided for a short pause.

use super::cluster::Cluster;
use katakv_core::{NodeId, Refusal};
use katakv_wire::connection::attempts::AttemptError;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// After this time a node that has refused is asked again, and a silent one is asked for its status.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// How a node has responded recently. Requests try the nodes in the order of these variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Responsiveness {
    Good,
    HasRefused,
    Silent,
}

#[derive(Debug, Default)]
pub(super) struct AvoidedNodes {
    /// The avoided nodes, each with the end of its pause.
    nodes: Mutex<BTreeMap<NodeId, (Responsiveness, Instant)>>,
    /// When the latest status probe of each node began.
    probed: Mutex<BTreeMap<NodeId, Instant>>,
}

impl AvoidedNodes {
    /// Records the result of a request to `node`. `error` is `None` after a success.
    pub(super) fn note_result(&self, node: NodeId, error: Option<&AttemptError>) {
        let standing = match error {
            Some(AttemptError::Failed(_)) => Responsiveness::Silent,
            Some(AttemptError::Refused(Refusal::Busy)) => Responsiveness::HasRefused,
            _ => {
                self.nodes.lock().remove(&node);
                return;
            }
        };
        self.nodes
            .lock()
            .insert(node, (standing, Instant::now() + RETRY_PAUSE));
    }

    /// Whether `node` has been silent, and has not answered since.
    pub(super) fn is_silent(&self, node: NodeId) -> bool {
        matches!(self.nodes.lock().get(&node), Some((Responsiveness::Silent, _)))
    }
}

impl Cluster {
    /// Records that this process has failed to reach `node`, which its peers do reach. The node is asked for
    /// its status immediately if the failure is its first, or if it has another address to try.
    ///
    /// Many operations fail together. If a probe has begun since `failed_at`, its result counts for all of them.
    pub(super) fn note_out_of_reach(&self, node: NodeId, failed_at: Instant) {
        if self.avoided.probed.lock().get(&node) > Some(&failed_at) {
            return;
        }
        let has_other_address = self.routes.addresses(node).len() > 1;
        let mut avoided = self.avoided.nodes.lock();
        if has_other_address || !matches!(avoided.get(&node), Some((Responsiveness::Silent, _))) {
            avoided.insert(node, (Responsiveness::Silent, Instant::now()));
        }
    }

    /// Returns the standing of `node`, which decides how early it is asked. A silent node is probed in the
    /// background after each pause, so that no read has to wait to find out whether it is back.
    pub(super) fn responsiveness(&self, node: NodeId) -> Responsiveness {
        let mut avoided = self.avoided.nodes.lock();
        let Some((standing, until)) = avoided.get_mut(&node) else {
            return Responsiveness::Good;
        };
        match (*standing, Instant::now()) {
            (standing, now) if now < *until => standing,
            (Responsiveness::Silent, now) => {
                *until = now + RETRY_PAUSE;
                self.avoided.probed.lock().insert(node, now);
                let cluster = self.clone();
                tokio::spawn(async move {
                    let status = cluster.status(node).await;
                    cluster.avoided.note_result(node, status.err().as_ref());
                });
                Responsiveness::Silent
            }
            _ => Responsiveness::Good,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_node_that_sends_readers_away_is_avoided_until_it_answers_or_for_a_while() {
        let nodes = [std::net::SocketAddr::from(([127, 0, 0, 1], 1)); 3];
        let cluster = Cluster::new(nodes, Default::default());
        let refuses = |node, why| {
            cluster
                .avoided
                .note_result(NodeId(node), Some(&AttemptError::Refused(why)))
        };
        let avoided = || [0, 1, 2].map(|node| cluster.responsiveness(NodeId(node)) > Responsiveness::Good);
        refuses(0, Refusal::Busy);
        refuses(1, Refusal::Busy);
        refuses(2, Refusal::NotServing);
        cluster.avoided.note_result(NodeId(1), None);
        assert_eq!(avoided(), [true, false, false]);
        tokio::time::advance(RETRY_PAUSE).await;
        assert_eq!(avoided(), [false; 3]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_leader_is_checked_at_once_after_its_first_miss_or_if_it_has_another_address() {
        let at = |port| std::net::SocketAddr::from(([127, 0, 0, 1], port));
        let (cluster, node) = (Cluster::new([at(1); 3], Default::default()), NodeId(1));
        let miss = || {
            cluster.note_out_of_reach(node, Instant::now());
            cluster.avoided.nodes.lock()[&node]
        };
        let first = Instant::now();
        for _ in 0..2 {
            assert_eq!(miss(), (Responsiveness::Silent, first));
            tokio::time::advance(RETRY_PAUSE).await;
        }
        cluster.routes.found.lock().insert(node, at(2).into());
        assert_eq!(miss(), (Responsiveness::Silent, Instant::now()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_probe_overrules_only_the_failures_before_it() {
        let nodes = [std::net::SocketAddr::from(([127, 0, 0, 1], 1)); 3];
        let (cluster, node) = (Cluster::new(nodes, Default::default()), NodeId(1));
        let standing_after_failure = |at| {
            cluster.note_out_of_reach(node, at);
            cluster.responsiveness(node)
        };
        let earlier = Instant::now();
        tokio::time::advance(RETRY_PAUSE).await;
        assert_eq!(standing_after_failure(earlier), Responsiveness::Silent);
        // The probe succeeds.
        cluster.avoided.note_result(node, None);
        assert_eq!(standing_after_failure(earlier), Responsiveness::Good);
        assert_eq!(standing_after_failure(Instant::now()), Responsiveness::Silent);
    }
}
