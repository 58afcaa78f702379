//! The roles of a replica, and the state of a leader.

use crate::{AckLevel, Expiry, Index, NodeId, Outcome, Reads, RequestId, Transfer, Unapplied};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// A replica's role in its epoch.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Role {
    /// The replica follows a leader, or waits to hear of one.
    Follower {
        /// The epoch's leader, once it is known.
        leader: Option<NodeId>,
    },
    /// The replica asks for votes.
    Candidate {
        /// The replicas that have voted for this candidate. The candidate's own vote is added once it is
        /// synced.
        votes: Vec<NodeId>,
    },
    /// The replica leads its epoch.
    Leader(Leadership),
    /// The replica hears no leader, and asks whether it would be elected (pre-vote).
    PreCandidate {
        /// The replicas that have granted the pre-vote, this one included.
        granted: Vec<NodeId>,
    },
}

/// The state that only a leader has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Leadership {
    /// The index of the leader's first entry. The leader serves clients once this entry is committed.
    pub barrier: Index,
    /// The progress of each other member.
    pub progress: BTreeMap<NodeId, Progress>,
    /// Writes that have not reached their level, in the order of the log.
    pub pending: VecDeque<PendingWrite>,
    /// Linearizable reads, and the rounds that confirm this leader.
    pub reads: Reads,
    /// The leadership transfer in progress.
    pub transfer: Option<Transfer>,
    /// Idempotent writes and registrations that are in the log and not applied yet.
    pub unapplied: Unapplied,
    /// The latest time that this leader has appended, and whether an expiry is in progress.
    pub expiry: Expiry,
}

/// What a leader knows of one follower's log, and the appends in flight to that follower.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Progress {
    /// The follower's log is durable and equal to the leader's up to here.
    pub matched: Index,
    /// The next entry to send.
    pub next: Index,
    /// Whether the leader is still searching for the index at which the logs agree. While it probes, the
    /// leader sends one append at a time. Once an append succeeds, it pipelines them.
    pub probing: bool,
    /// The last index of each append in flight, oldest first.
    pub in_flight: VecDeque<Index>,
    /// The highest commit index that the follower was sent. Only kept with `Limits::push_commit`.
    pub commit_sent: Index,
    /// How many heartbeats were sent since the follower last answered. The count stops at
    /// `Limits::quorum_heartbeats`.
    pub missed_heartbeats: u32,
    /// The last round of linearizable reads that the follower has confirmed. Only kept while reads wait.
    pub confirmed_round: u64,
    /// The follower's latest rebuild that this leader knows of; 0 for none.
    pub rebuild_id: u64,
    /// The entry that promotes the rebuilt follower to a voter. An acknowledgement below it may come from the
    /// time before the disk was lost.
    pub promoted_at: Index,
    /// Whether the follower was sent a snapshot, and so may have skipped its promotion.
    pub was_sent_snapshot: bool,
}

/// A write that waits for its level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PendingWrite {
    /// The request to answer.
    pub request: RequestId,
    /// The index of the write's entry.
    pub index: Index,
    /// The level that the write waits for.
    pub level: AckLevel,
    /// What the write did. For a blind write this is known at once, and for a conditional write when the
    /// entry is applied.
    pub outcome: Option<Outcome>,
}
