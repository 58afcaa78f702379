//! Checks the disk of a stopped node more thoroughly than a start does.
//!
//! A start reads the whole log, but little of the store. An inspection also verifies the checksum of each
//! table, reads every key, and checks that the entry which wrote the key is in the partition's epoch history.
//! It changes no file, so the disk may be mounted read-only.

use super::{OpenError, StoppedNode, scrub, survey};
use katakv_core::{EntryId, HardState, Index, Log, Partition, RecoverError, Store};
use katakv_storage::store::{FIRST_EPOCH_MIN, SnapshotCheck, StoreError, Stores};
use katakv_storage::wal::{Identity, RecoveryReport};
use std::io;
use std::path::Path;

/// What a node's disk holds.
#[derive(Debug)]
pub struct Inspection {
    /// Which node the disk belongs to.
    pub identity: Identity,
    /// The result of reading the log. The log is intact, except perhaps for a torn tail that the next start
    /// truncates.
    pub wal: RecoveryReport,
    /// Each partition that the node holds, in order. If the log was never purged, the other partitions are
    /// listed too, because they look like new replicas.
    pub partitions: Vec<PartitionInspection>,
}

impl Inspection {
    /// Whether no partition has a fault.
    pub fn is_valid(&self) -> bool {
        self.partitions
            .iter()
            .all(|partition| partition.fault().is_none())
    }
}

/// What the disk holds of a partition.
#[derive(Debug)]
pub struct PartitionInspection {
    /// The partition.
    pub partition: Partition,
    /// The durable epoch and vote.
    pub hard: HardState,
    /// The last compacted entry.
    pub compacted: EntryId,
    /// The last entry of the log.
    pub last: EntryId,
    /// The last entry that the store has applied.
    pub applied: EntryId,
    /// What the store holds, or why it cannot be read.
    pub store: Result<SnapshotCheck, StoreError>,
    /// How many other snapshots the store has, whole or in part. The next start removes them.
    pub unused_snapshots: usize,
    /// `Ok` if the log and the store agree, and otherwise how they contradict each other.
    pub log_matches_store: Result<(), RecoverError>,
}

impl PartitionInspection {
    /// Describes what is wrong with the partition. Returns `None` if it has no fault.
    pub fn fault(&self) -> Option<String> {
        match (&self.log_matches_store, &self.store) {
            (Err(error), _) => Some(error.to_string()),
            (_, Err(error)) => Some(error.to_string()),
            (_, Ok(SnapshotCheck { foreign: 0, .. })) => None,
            (_, Ok(SnapshotCheck { foreign, .. })) => Some(format!(
                "{foreign} keys have versions that are not in the partition's history"
            )),
        }
    }
}

/// Reads all data of a stopped node in `dir`.
///
/// # Errors
/// [`OpenError`], as when the node starts.
pub fn inspect(dir: &Path) -> Result<Inspection, OpenError> {
    survey::check_parts(dir, &survey::of(dir)?)?;
    let mut node = StoppedNode::read(dir)?;
    let (stores, partitions) =
        Stores::open_read_only(&dir.join("store"), node.identity, node.expected_store)?;
    if let Some(table) = scrub::State::hidden_damage(dir, node.identity) {
        let why = format!(
            "the scrub has found {} damaged, and outdated values may have spread from it",
            table.display()
        );
        return Err(OpenError::Store(StoreError::Engine {
            action: "verify the store",
            dir: dir.join("store"),
            source: io::Error::new(io::ErrorKind::InvalidData, why),
        }));
    }
    match node.check_replicas(&stores, &partitions) {
        // The log and the store disagree. Go on, because the loop below reports that for each partition.
        Err(OpenError::Recover { .. }) => {}
        checked => checked.and_then(|()| node.check_end_of_log())?,
    }
    let mut inspections = Vec::new();
    for (partition, recovery, store) in node.take_replicas(partitions) {
        let applied = store.applied();
        let log_matches_store = recovery.check_store(&store);
        let generations = stores.generations(partition)?;
        let unused = generations.iter().filter(|name| **name != store.generation());
        let (hard, log) = recovery.state();
        let is_in_history = |entry: EntryId| {
            let is_known = log.epoch_at(entry.index) == Some(entry.epoch) || log.has_forgotten(entry);
            // A key that was written before release 0.1.0 is older than the whole epoch history.
            let first = log.epoch_at(Index(1)).unwrap_or_default();
            (entry.index <= applied.index && is_known) || (first >= FIRST_EPOCH_MIN && entry.epoch < first)
        };
        inspections.push(PartitionInspection {
            partition,
            hard,
            compacted: log.compacted(),
            last: log.last(),
            applied,
            unused_snapshots: unused.count(),
            store: stores.snapshot(partition).check(is_in_history),
            log_matches_store,
        });
    }
    Ok(Inspection {
        identity: node.identity,
        wal: node.scanned.report().clone(),
        partitions: inspections,
    })
}
