//! The data that a replica loses in a fault.

use serde::{Deserialize, Serialize};

/// Which of its synced records a replica loses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Loss {
    /// The whole disk.
    Disk,
    /// One record is damaged. The record after it is intact, so the damage is not a torn tail.
    Record,
    /// A rollback: the disk loses this many of its latest records, and so goes back to an earlier state.
    Latest(u8),
}

impl Loss {
    /// The disk is lost, and its replica is not rebuilt but started as a new one, as by `katakv init`.
    pub const ALL_RECORDS: Loss = Loss::Latest(u8::MAX);
}

/// What a crash does to the store that committed entries are applied to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum StoreAfterCrash {
    /// The whole store survives.
    Kept,
    /// The store goes back to the last compaction, or is empty if there was none. Later entries are applied
    /// again.
    Lost,
}
