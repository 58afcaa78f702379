//! What a replica makes durable: one sequence of records, for epoch, vote and entries.

use crate::{Entries, Epoch, EpochHistory, Index, NodeId, Snapshot};
use serde::{Deserialize, Serialize};

/// A replica's epoch, and its vote in that epoch. A replica votes once in an epoch, and sends the vote only
/// once it is durable. So an epoch never has two leaders (Raft §5.2).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct HardState {
    /// The highest epoch seen.
    pub epoch: Epoch,
    /// The candidate that got this replica's vote in `epoch`. A learner that is promoted records its leader
    /// here.
    pub vote: Option<NodeId>,
    /// Whether the replica is a voter or a learner.
    pub membership: Membership,
}

/// Whether a replica is a voter, or a learner that has lost its disk. Each rebuild has its own id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Membership {
    /// A voter since the group began: its disk has everything that it has ever promised.
    #[default]
    Original,
    /// The replica may have forgotten what it had promised, for example because its disk was lost. A learner
    /// neither votes nor counts.
    Learner {
        /// The rebuild id.
        rebuild_id: u64,
    },
    /// The replica was a learner, and is a voter again: the entry that promotes it is committed in its log.
    Rebuilt {
        /// The rebuild id.
        rebuild_id: u64,
    },
}

impl Membership {
    /// Whether the replica's votes and copies count.
    pub fn is_voter(self) -> bool {
        match self {
            Membership::Original | Membership::Rebuilt { .. } => true,
            Membership::Learner { .. } => false,
        }
    }
}

/// A new end of the log. It truncates what followed `after`, and appends `entries`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Tail {
    /// The last index that the log keeps.
    pub after: Index,
    /// The entries that follow `after`; never empty.
    pub entries: Entries,
}

impl Tail {
    /// The last index of the log after the record.
    pub fn last(&self) -> Index {
        self.after.plus(self.entries.len())
    }
}

/// A new beginning of the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Base {
    /// The entries up to the end of this history are dropped. The store's own disk has them.
    Compacted(EpochHistory),
    /// A leader's snapshot replaces the whole log. A snapshot of no entries empties log and store: the
    /// replica is an empty learner.
    Installed(Snapshot),
}

/// Everything that one step makes durable. A record is atomic: a crash keeps all of it or nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Record {
    /// The new epoch and vote, if they changed.
    pub hard: Option<HardState>,
    /// The new end of the log, if it changed.
    pub tail: Option<Tail>,
    /// The new beginning of the log, if it changed. A record never has both `base` and `tail`.
    pub base: Option<Base>,
}

impl Record {
    /// Whether there is nothing to make durable.
    pub fn is_empty(&self) -> bool {
        self.hard.is_none() && self.tail.is_none() && self.base.is_none()
    }
}
