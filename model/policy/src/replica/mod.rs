//! Decides what a replica with a fault may serve, and which replica leads in its place.
//!
//! A replica with a fault keeps voting and logging, because a majority may need it. These rules decide only
//! which data the replica serves, and whether it leads. [`Condition`] describes the fault,
//! [`ReplicaRules::may_serve`] guards all data that leaves the store, and [`ReplicaRules::hand_over`] moves
//! the leadership. [`review`] is the loop around that.

mod condition;
mod facts;
mod hand_over;
mod review;
#[cfg(test)]
mod tests;

pub use condition::{Condition, Files, Halt, Sickness};
pub use facts::{Attempt, Leader, Peer, Replica};
pub use hand_over::{Decision, Reason};
pub use review::{Duty, Owner, review};

use crate::takeover::TransferBlocker;
use katakv_core::Correct;

/// The kind of data that a client or a peer asks of a replica's store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Data {
    /// Anything that depends on what keys hold: a read, a scan, a conditional write or a backup.
    Values,
    /// A snapshot for a peer.
    Snapshot,
    /// A list of the writes that a failover has truncated, or the answer that this list lacks a write.
    LostWrites,
}

/// The rules for a replica with a fault. The default methods are the correct ones.
pub trait ReplicaRules {
    /// Whether `data` may leave the replica. If not, the client asks another replica, and a peer gets no snapshot.
    fn may_serve(&self, replica: &Replica, data: Data) -> bool {
        let Replica { condition, peers, .. } = replica;
        match (data, condition.files) {
            // After a failed read, an unreadable list would look like an empty one.
            (Data::LostWrites, _) => !condition.has_failed_read,
            _ if condition.halt.is_some() => false,
            // A read that touches the faulty file fails by itself, so other reads are safe.
            (_, Files::Intact | Files::Faulty) => true,
            // The risk is small, so the replica avoids it only if an intact leader can answer instead.
            (_, Files::FaultyTable) => {
                let is_intact_leader =
                    |peer: &Peer| Some(peer.id) == replica.leader && peer.files == Files::Intact;
                !peers.iter().any(is_intact_leader)
            }
            // A suspect replica refuses even if every replica is suspect. Only an operator can accept the
            // risk of outdated values.
            (_, Files::Suspect) => false,
        }
    }

    /// Whether a halted replica tries its next entry again. A read that has failed once may succeed later.
    fn resumes(&self, condition: Condition) -> bool {
        condition.halt == Some(Halt::HasPassed)
    }

    /// Whether a leader keeps its partition, transfers it, or makes way for an election.
    fn hand_over(&self, leader: &Leader) -> Decision {
        hand_over::decide(leader)
    }

    /// The worst blocker that keeps `peer` from taking over for this `reason`. The balancer and the operator
    /// choose their own target, and call only this rule.
    fn transfer_blocker(&self, own: Condition, reason: Reason, peer: &Peer) -> Option<TransferBlocker> {
        hand_over::transfer_blocker(own, reason, peer)
    }
}

impl ReplicaRules for Correct {}
