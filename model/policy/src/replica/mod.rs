//! What a replica with a fault may serve, and who leads in its place.
//!
//! A replica with a fault keeps voting and logging, because a majority may need it. These rules decide only what it
//! gives out, and whether it leads. [`Condition`] describes the fault, [`ReplicaRules::may_serve`] guards all data that
//! leaves the store, and [`ReplicaRules::hand_over`] moves the leadership. [`review`] is the loop around that.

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

/// What a request or a peer wants from a replica's store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Data {
    /// Anything that depends on what keys hold: a read, a scan, a conditional write or a backup.
    Values,
    /// A snapshot for a peer.
    Snapshot,
    /// A list of the writes that a failover has truncated, or the answer that this list lacks a write.
    LostWrites,
}

/// The default methods are the correct rules.
pub trait ReplicaRules {
    /// Whether `data` may leave the replica. If not, the client asks another replica, and a peer gets no snapshot.
    fn may_serve(&self, replica: &Replica, data: Data) -> bool {
        let Replica { condition, peers, .. } = replica;
        match (data, condition.files) {
            // A list that cannot be read looks empty.
            (Data::LostWrites, _) => !condition.has_failed_read,
            _ if condition.halt.is_some() => false,
            // A read that meets the fault fails by itself.
            (_, Files::Intact | Files::Faulty) => true,
            // The risk is small, so the replica avoids it only if an intact leader can answer instead.
            (_, Files::FaultyTable) => {
                let is_intact_leader =
                    |peer: &Peer| Some(peer.id) == replica.leader && peer.files == Files::Intact;
                !peers.iter().any(is_intact_leader)
            }
            // Even if every replica is suspect. Only an operator can accept that risk.
            (_, Files::Suspect) => false,
        }
    }

    /// Whether a halted replica tries its next entry again. A failed read shows only that the disk failed then.
    fn resumes(&self, condition: Condition) -> bool {
        condition.halt == Some(Halt::HasPassed)
    }

    /// Whether a leader keeps its partition, transfers it, or makes way for an election.
    fn hand_over(&self, leader: &Leader) -> Decision {
        hand_over::decide(leader)
    }

    /// The worst thing that keeps `peer` from taking over for this `reason`. The balancer and the operator choose their
    /// own target, and ask only this.
    fn transfer_blocker(&self, own: Condition, reason: Reason, peer: &Peer) -> Option<TransferBlocker> {
        hand_over::transfer_blocker(own, reason, peer)
    }
}

impl ReplicaRules for Correct {}
