//! The fate of a write: committed, truncated, or not known here.
//!
//! A client whose write has an unknown outcome, or whose session is LOST, can ask any replica about the
//! entry. The answer is a pure function of one replica's state. It rests on two facts: the committed log
//! never changes, and epochs never decrease along it.

use crate::{EntryId, Log};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The fate of an entry. `Committed` and `Truncated` are final: no replica will ever say otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Fate {
    /// The entry is in the committed log, and in the log of every later leader.
    Committed,
    /// The committed log has an entry of another epoch at that index. This entry will never be committed.
    Truncated,
    /// The fate is not decided yet, or this replica does not know it. Ask another replica, or ask later.
    Unknown,
}

/// The fate of the entry `at`, at a replica with `log` that has applied `applied`. Only applied entries
/// decide the fate, because a later leader may truncate the others, and bring `at` back (Raft figure 8).
pub fn fate(log: &impl Log, applied: EntryId, at: EntryId) -> Fate {
    if applied.index < at.index {
        // The replica has not applied that index yet. But once it has applied an entry of a later epoch, no
        // entry of the epoch of `at` can follow.
        return if applied.epoch > at.epoch {
            Fate::Truncated
        } else {
            Fate::Unknown
        };
    }
    // The applied entry at that index may also be of a lower epoch than `at`: a leader may have skipped
    // epochs whose entries got no quorum (Raft §5.3, figure 7).
    if log.epoch_at(at.index) == Some(at.epoch) {
        Fate::Committed
    } else if log.has_forgotten(at) {
        Fate::Unknown
    } else {
        Fate::Truncated
    }
}

impl fmt::Display for Fate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Fate::Committed => "committed",
            Fate::Truncated => "truncated",
            Fate::Unknown => "unknown",
        })
    }
}
