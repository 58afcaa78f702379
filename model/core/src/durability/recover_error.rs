//! The errors that keep a replica from restarting from its disk.

use crate::{EntryId, HardState, Index};
use std::fmt;

/// Synced data is damaged or missing. This is not a torn tail: the WAL has cut that already. Keep the disk as
/// it is, and rebuild the replica from its peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecoverError {
    /// A record's entries do not follow the log before it.
    Gap {
        /// Where the log ended.
        last: EntryId,
        /// The index after which the record continues.
        after: Index,
    },
    /// A record goes back to an earlier epoch, or holds entries of a later one.
    EpochOrder(HardState),
    /// The store has applied an entry that the log does not have.
    StoreAhead {
        /// The last entry that the store has applied.
        applied: EntryId,
        /// Where the log ends.
        last: EntryId,
    },
    /// The log has dropped entries that the store has not applied, and no snapshot has their data.
    StoreBehind {
        /// The last entry that the store has applied.
        applied: EntryId,
        /// Where the log begins.
        compacted: EntryId,
    },
    /// A record gives the log a new beginning that is invalid, or drops entries that the log does not have.
    BrokenBase {
        /// Where the log ended.
        last: EntryId,
        /// The entry after which the record lets the log begin.
        compacted: EntryId,
    },
    /// The first records are purged, and no checkpoint replaces them.
    NoCheckpoint,
    /// A checkpoint contradicts the records before it.
    OtherCheckpoint {
        /// An entry near the contradiction.
        at: EntryId,
    },
}

impl std::error::Error for RecoverError {}

impl fmt::Display for RecoverError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RecoverError::Gap { last, after } => write!(
                f,
                "a record continues after index {after}, but the log ends at {last}"
            ),
            RecoverError::EpochOrder(hard) => {
                write!(f, "a record's epochs are out of order, near epoch {}", hard.epoch)
            }
            RecoverError::StoreAhead { applied, last } => write!(
                f,
                "the store has applied {applied}, which the log (ends at {last}) does not have"
            ),
            RecoverError::StoreBehind { applied, compacted } => write!(
                f,
                "the store has applied {applied}, but the log begins after {compacted}"
            ),
            RecoverError::BrokenBase { last, compacted } => write!(
                f,
                "a record lets the log begin after {compacted}, but it ends at {last}"
            ),
            RecoverError::NoCheckpoint => {
                write!(f, "the first records are gone, and no checkpoint replaces them")
            }
            RecoverError::OtherCheckpoint { at } => {
                write!(f, "a checkpoint contradicts the records before it, near {at}")
            }
        }
    }
}
