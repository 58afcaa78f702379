//! Election results, for the processes that take no part in elections.
//!
//! The replicas elect their leader among themselves. Clients, routers, and a registry if there is one (etcd,
//! ZooKeeper) learn the result, and nobody waits for them. A result may arrive late, twice, out of order, or
//! never. An epoch has one leader, so the later one of two results has the later epoch:
//!
//! ```
//! use katakv_core::{Directory, Elected, Epoch, NodeId};
//!
//! let mut directory = Directory::default();
//! let second = Elected { epoch: Epoch(2), leader: NodeId(1) };
//! assert!(directory.hear(second));
//! // The first result arrives late. It does not bring the old leader back.
//! assert!(!directory.hear(Elected { epoch: Epoch(1), leader: NodeId(0) }));
//! assert_eq!(directory.elected(), Some(second));
//! ```
//!
//! A directory decides nothing. A replica that does not lead says so and names the leader that it knows. This
//! answer corrects the directory, whatever was published. The answer needs no epoch: if it is wrong, the next
//! answer corrects it. So a directory may forget everything at any moment.

use crate::{Epoch, Log, Node, NodeId, Store};
use serde::{Deserialize, Serialize};

/// The result of an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Elected {
    /// The epoch.
    pub epoch: Epoch,
    /// The leader of that epoch.
    pub leader: NodeId,
}

/// What a client or router knows of one partition's elections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Directory {
    latest: Option<Elected>,
    leader: Option<NodeId>,
}

impl Directory {
    /// Records a published result, if its epoch is later than that of the latest result. Returns whether it
    /// was recorded (Burrows 2006, *The Chubby lock service*, §2.4, sequencers).
    pub fn hear(&mut self, result: Elected) -> bool {
        let is_later = self.latest.is_none_or(|latest| result.epoch > latest.epoch);
        if is_later {
            self.latest = Some(result);
            self.leader = Some(result.leader);
        }
        is_later
    }

    /// Records the leader that a replica has named in its answer, or `None` if the replica knows none (Raft
    /// §8).
    pub fn correct(&mut self, leader: Option<NodeId>) {
        self.leader = leader;
    }

    /// The leader, as of the latest result or a later answer.
    pub fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    /// The latest result.
    pub fn elected(&self) -> Option<Elected> {
        self.latest
    }
}

impl<L: Log, S: Store> Node<L, S> {
    /// The election result that this replica publishes, if it leads. `None` until the barrier is committed:
    /// until then the leader refuses clients.
    pub fn elected(&self) -> Option<Elected> {
        self.serving().then(|| Elected {
            epoch: self.epoch(),
            leader: self.id(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_corrects_the_leader_until_a_later_election() {
        let elected = |epoch, leader| Elected {
            epoch: Epoch(epoch),
            leader: NodeId(leader),
        };
        let mut directory = Directory::default();
        assert!(directory.hear(elected(2, 0)));
        directory.correct(None);
        assert!(!directory.hear(elected(2, 0)) && !directory.hear(elected(1, 1)));
        assert_eq!(directory.leader(), None);
        directory.correct(Some(NodeId(1)));
        assert_eq!(directory.leader(), Some(NodeId(1)));
        assert!(directory.hear(elected(3, 2)));
        assert_eq!(directory.leader(), Some(NodeId(2)));
        assert_eq!(directory.elected(), Some(elected(3, 2)));
    }
}
