//! Whether a replica can take over from another one without a pause.
//!
//! A replica that answers and votes may still lack minutes of the log, or hear only the node that is about to
//! stop. The probes, leadership transfers, the balancer, the hand-over at a stop and the removal of a node
//! all ask this module:
//!
//! - [`Follower::blockers`]: what keeps one follower from taking over, as its leader sees it;
//! - [`awaited`]: whether some replicas of a partition can commit together;
//! - [`has_worse_link`]: whether a follower would reach fewer replicas than its leader does.
//!
//! `lag.rs` and `link.rs` turn measurements into the facts that these need. The criteria follow Vault's
//! autopilot: last contact, trailing log, and time of stability. Safety depends on none of this.

mod lag;
mod link;
#[cfg(test)]
mod tests;

pub use lag::Lag;
pub use link::RoundTrips;

use crate::health::HealthFault;
use katakv_core::{Members, NodeId, Progress};
use serde::{Deserialize, Serialize};
use std::fmt;

/// How many heartbeats a follower may have missed.
pub const MISSED_HEARTBEATS_MAX: u32 = 2;

/// How many committed bytes a follower may lack. This is more than the largest entry.
pub const BYTES_BEHIND_MAX: u64 = 2 << 20;

/// The reason why a replica cannot take over. The variants are ordered from worst to mildest. Nodes send
/// these, so the order is fixed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TransferBlocker {
    /// The replica's vote does not count in the partition.
    NoMember,
    /// The replica waits for its promotion.
    Learner,
    /// The replica has restarted, and waits to hear what it had promised.
    #[serde(rename = "Recalling")]
    ChecksRollback,
    /// The node is sick.
    Sick(HealthFault),
    /// The replica does not answer its leader.
    MissesHeartbeats,
    /// The node does not answer.
    Silent,
    /// The replica lacks too much of the committed log, or has lacked some of it for too long.
    Behind {
        /// About how many bytes of the leader's log the replica lacks, without the entries that the leader
        /// has compacted.
        bytes: u64,
    },
    /// Messages to the node wait for long behind others.
    Congested,
    /// The link to the node stalls again and again.
    Lossy,
    /// The node's scrub has found a damaged file, so any read may fail. This is never sent: older programs
    /// do not know it.
    Damaged,
}

impl TransferBlocker {
    /// Whether the replica is of no use to a quorum. Every other blocker only makes it slow.
    pub fn rules_out(self) -> bool {
        use TransferBlocker::*;
        matches!(
            self,
            NoMember | Learner | ChecksRollback | MissesHeartbeats | Silent
        )
    }
}

/// Displays the words that follow the node's name in a sentence.
impl fmt::Display for TransferBlocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TransferBlocker::NoMember => f.write_str("does not hold it"),
            TransferBlocker::Learner => f.write_str("is being rebuilt, and is not a voter yet"),
            TransferBlocker::ChecksRollback => f.write_str("has restarted, and does not count yet"),
            TransferBlocker::Sick(fault) => write!(f, "is sick: {fault}"),
            TransferBlocker::MissesHeartbeats => f.write_str("has missed several heartbeats"),
            TransferBlocker::Silent => f.write_str("does not answer"),
            TransferBlocker::Behind { bytes: 0 } => f.write_str("has not caught up"),
            TransferBlocker::Behind { bytes } => {
                write!(
                    f,
                    "has not caught up with about {} KiB of the log",
                    bytes.div_ceil(1024)
                )
            }
            TransferBlocker::Congested => f.write_str("takes more than a second to answer"),
            TransferBlocker::Lossy => f.write_str("often answers late, as if packets were lost"),
            TransferBlocker::Damaged => f.write_str("has a damaged or unreadable file"),
        }
    }
}

/// What a leader knows of a follower.
#[derive(Clone, Copy, Debug)]
pub struct Follower<'a> {
    /// The follower's progress; `None` if its vote does not count.
    pub progress: Option<&'a Progress>,
    /// About how many bytes of committed entries the follower lacks. Entries that no quorum has are left out:
    /// those grow with the load.
    pub bytes_behind: u64,
    /// See [`Lag::is_late`].
    pub is_late: bool,
}

impl Follower<'_> {
    /// The transfer blockers that are due to the follower's replica, the worst first. The follower's node and
    /// link may add others.
    pub fn blockers(self) -> impl Iterator<Item = TransferBlocker> + use<> {
        let bytes = self.bytes_behind;
        let blockers = match self.progress {
            None => [Some(TransferBlocker::NoMember), None, None],
            Some(progress) => [
                progress.is_learner().then_some(TransferBlocker::Learner),
                (progress.missed_heartbeats > MISSED_HEARTBEATS_MAX)
                    .then_some(TransferBlocker::MissesHeartbeats),
                (self.is_late || bytes > BYTES_BEHIND_MAX).then_some(TransferBlocker::Behind { bytes }),
            ],
        };
        blockers.into_iter().flatten()
    }
}

/// A node that a partition has to wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Awaited {
    /// The peer that has reported the blocker, if the blocker is a bad link to that peer. `None` if the
    /// blocker is the state of the replica itself, such as its lag.
    pub says: Option<NodeId>,
    /// The blocker that has to end.
    pub blocker: TransferBlocker,
    /// The node to wait for.
    pub node: NodeId,
}

impl fmt::Display for Awaited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(peer) = self.says {
            write!(f, "{peer} says that ")?;
        }
        write!(f, "{} {}", self.node, self.blocker)
    }
}

/// The node to wait for before the `members` can commit `without` one of them. Returns `None` if they can
/// commit at once: some replica could lead, and exchanges messages with a quorum that has caught up.
///
/// `of_replica` returns the transfer blocker of a member's replica. `of_link` returns the blocker that the
/// first node sees on its link to the second.
pub fn awaited(
    members: Members,
    without: Option<NodeId>,
    of_replica: impl Fn(NodeId) -> Option<TransferBlocker>,
    of_link: impl Fn(NodeId, NodeId) -> Option<TransferBlocker>,
) -> Option<Awaited> {
    let stays = |node: NodeId| members.counts(node) && Some(node) != without;
    let others = || members.all().filter(|node| stays(*node));
    let reported = |says: Option<NodeId>, node: NodeId| {
        let blocker = says.map_or_else(|| of_replica(node), |peer| of_link(peer, node))?;
        Some(Awaited { says, blocker, node })
    };
    let between = |leader: NodeId, node: NodeId| {
        reported(None, leader)
            .or_else(|| reported(None, node))
            .or_else(|| reported(Some(leader), node))
            .or_else(|| reported(Some(node), leader))
    };
    let can_lead = |leader| members.quorum(|node| stays(node) && between(leader, node).is_none());
    if others().any(can_lead) {
        return None;
    }
    let against = |leader| others().filter_map(move |node| between(leader, node));
    others().flat_map(against).min()
}

/// Whether a follower's link to one of the `members` is worse than its leader's link to that member. If so,
/// transferring leadership to the follower would cost the partition an up-to-date copy. A member that is down
/// makes no difference, since neither node reaches it.
///
/// `of_follower` and `of_leader` return the problem, if any, that the respective node sees with a peer.
pub fn has_worse_link(
    members: Members,
    of_follower: impl Fn(NodeId) -> Option<TransferBlocker>,
    of_leader: impl Fn(NodeId) -> Option<TransferBlocker>,
) -> bool {
    let badness = |blocker| match blocker {
        // A peer that reports itself as sick (degraded) is still answering, so the link to it is fine.
        None | Some(TransferBlocker::Sick(_)) => 0,
        Some(TransferBlocker::Congested | TransferBlocker::Lossy) => 1,
        Some(_) => 2,
    };
    members
        .all()
        .any(|member| badness(of_follower(member)) > badness(of_leader(member)))
}
