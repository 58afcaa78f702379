//! Nodes that requests avoid for a while: one that was silent, until it answers again, and one that has refused a read
//! because it is sick, busy or cut off. They are asked last.

use super::cluster::Cluster;
use katakv_common::connection::attempts::AttemptError;
use katakv_core::{NodeId, Refusal};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// After this time a node that has refused is asked again, and a silent one is asked for its status.
const PAUSE: Duration = Duration::from_secs(1);

/// In the order in which they are asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Standing {
    Good,
    HasRefused,
    Silent,
}

/// Each with the end of its pause.
#[derive(Debug, Default)]
pub(super) struct Avoided(Mutex<BTreeMap<NodeId, (Standing, Instant)>>);

impl Avoided {
    /// Keeps what became of a request to `node`.
    pub(super) fn note(&self, node: NodeId, error: Option<&AttemptError>) {
        let standing = match error {
            Some(AttemptError::Failed(_)) => Standing::Silent,
            Some(AttemptError::Refused(Refusal::Busy)) => Standing::HasRefused,
            _ => {
                self.0.lock().remove(&node);
                return;
            }
        };
        self.0.lock().insert(node, (standing, Instant::now() + PAUSE));
    }

    /// `node` is out of reach. If that is news, it is asked for its status without a pause: it may only have a new address.
    pub(super) fn note_out_of_reach(&self, node: NodeId) {
        let mut avoided = self.0.lock();
        if !matches!(avoided.get(&node), Some((Standing::Silent, _))) {
            avoided.insert(node, (Standing::Silent, Instant::now()));
        }
    }
}

impl Cluster {
    /// How soon `node` is asked. No read waits to find out whether a silent node is back.
    pub(super) fn standing(&self, node: NodeId) -> Standing {
        let mut avoided = self.avoided.0.lock();
        let Some((standing, until)) = avoided.get_mut(&node) else {
            return Standing::Good;
        };
        match (*standing, Instant::now()) {
            (standing, now) if now < *until => standing,
            (Standing::Silent, now) => {
                *until = now + PAUSE;
                let cluster = self.clone();
                tokio::spawn(async move {
                    let status = cluster.status(node).await;
                    cluster.avoided.note(node, status.err().as_ref());
                });
                Standing::Silent
            }
            _ => Standing::Good,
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
                .note(NodeId(node), Some(&AttemptError::Refused(why)))
        };
        let avoided = || [0, 1, 2].map(|node| cluster.standing(NodeId(node)) > Standing::Good);
        refuses(0, Refusal::Busy);
        refuses(1, Refusal::Busy);
        refuses(2, Refusal::NotServing);
        cluster.avoided.note(NodeId(1), None);
        assert_eq!(avoided(), [true, false, false]);
        tokio::time::advance(PAUSE).await;
        assert_eq!(avoided(), [false; 3]);
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_first_miss_of_a_leader_is_checked_at_once() {
        let avoided = Avoided::default();
        let first = Instant::now();
        for _ in 0..2 {
            avoided.note_out_of_reach(NodeId(1));
            assert_eq!(avoided.0.lock()[&NodeId(1)], (Standing::Silent, first));
            tokio::time::advance(PAUSE).await;
        }
    }
}
