//! A snapshot: it replaces the beginning of a log whose entries are dropped.

use crate::{Bytes, ClientTable, Deadlines, EntryId, EpochHistory, Versioned};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// Everything in a store but the quarantine.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StoreData {
    /// Keys, values and versions.
    pub data: BTreeMap<Bytes, Versioned>,
    /// The client table. Without it, a retry would apply its write again.
    pub clients: ClientTable,
    /// The deadlines of the keys that expire.
    pub deadlines: Deadlines,
    /// The latest time in the applied entries, in milliseconds since the Unix epoch.
    pub clock_ms: u64,
}

/// The data of a snapshot.
///
/// The data may be larger than a message, and than memory. The protocol requires only that the data arrives
/// whole or not at all. So a server first copies the data from one store's disk to the other's, and the
/// message has the number of the copy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum SnapshotData {
    /// The data itself.
    /// The box keeps every message and effect small, and they are moved often.
    Inline(Box<StoreData>),
    /// The number of a copy of the data on this store's disk. The number means nothing to any other store.
    Stored(u64),
}

impl fmt::Display for SnapshotData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SnapshotData::Inline(state) => write!(f, "{} keys", state.data.len()),
            SnapshotData::Stored(name) => write!(f, "snapshot {name}"),
        }
    }
}

/// The data after an entry, with the epoch history of the log up to it (Raft §7). The receiver needs the
/// history to answer sessions that have seen an earlier entry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Snapshot {
    /// The epochs of the entries, up to the last one.
    pub epoch_history: EpochHistory,
    /// The data after these entries.
    pub state: SnapshotData,
}

impl Snapshot {
    /// The last entry that the snapshot includes.
    pub fn last(&self) -> EntryId {
        self.epoch_history.last()
    }
}
