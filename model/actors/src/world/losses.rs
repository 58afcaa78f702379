//! What a fault takes from a replica.

use serde::{Deserialize, Serialize};

/// What a replica loses of what it had synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Loss {
    /// The whole disk.
    Disk,
    /// One record is damaged and the record after it is not, so it is no torn tail.
    Record,
    /// So many of its last records: the disk goes back to an earlier state.
    Latest(u8),
}

impl Loss {
    /// All of them: the disk is lost, and its replica is not rebuilt but started as a new one, as by `katakv init`.
    pub const ALL_RECORDS: Loss = Loss::Latest(u8::MAX);
}

/// What a crash does to the store that committed entries are applied to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum StoreAfterCrash {
    /// All of it is on disk.
    Kept,
    /// Only what was synced at the last compaction is on disk, or nothing. The rest is applied again.
    Lost,
}
