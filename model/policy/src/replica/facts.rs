//! What the caller tells the rules about a replica and its peers.

use super::{Condition, Files};
use crate::takeover::TransferBlocker;
use core::time::Duration;
use katakv_core::{Index, NodeId};

/// A replica in any role.
#[derive(Clone, Debug)]
pub struct Replica {
    /// The replica's node.
    pub id: NodeId,
    /// The leader that the replica knows, which may be the replica itself.
    pub leader: Option<NodeId>,
    /// What is wrong with the replica.
    pub condition: Condition,
    /// The other members of the partition, including learners.
    pub peers: Vec<Peer>,
}

/// What a replica has heard of a peer. All of it may be outdated, and no peer reports that it has halted.
#[derive(Clone, Debug)]
pub struct Peer {
    /// The peer's node.
    pub id: NodeId,
    /// The state of its files that the peer has last reported.
    pub files: Files,
    /// What keeps the peer from taking over without a pause, the worst first. Only a leader knows that.
    pub blockers: Vec<TransferBlocker>,
    /// The index up to which the peer has the leader's log.
    pub matched: Index,
}

/// A replica that leads.
#[derive(Clone, Debug)]
pub struct Leader {
    /// The replica and its followers. Of two equally good successors, the later one in this list is chosen.
    pub replica: Replica,
    /// Whether the leader can begin a transfer: its first entry is committed, and no transfer is under way.
    pub is_free: bool,
    /// Whether the replica was elected less than a heartbeat ago.
    pub is_new: bool,
    /// Whether the leader's last decision was to fall silent.
    pub is_silent: bool,
    /// Whether the node was told to stop.
    pub is_stopping: bool,
    /// Whether the periodic review is due, which is about once a second. A leader with a faulty file still
    /// serves most keys, so it hands over only at a review.
    pub is_review: bool,
    /// The latest transfer that this replica has begun.
    pub attempt: Option<Attempt>,
    /// For how long a transfer may keep writes waiting.
    pub pause_max: Duration,
    /// The shortest election timeout.
    pub election_min: Duration,
}

/// A leadership transfer that was begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Attempt {
    /// The target.
    pub to: NodeId,
    /// Whether the replica has led ever since. If no transfer is under way either, this one has failed.
    pub is_of_this_epoch: bool,
    /// How long ago the transfer began.
    pub age: Duration,
}
