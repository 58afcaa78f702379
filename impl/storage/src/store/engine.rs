//! The storage engine: the rows of all partitions of a node, in one LSM tree.
//!
//! Each write to the tree is atomic and durable. So after a crash the data and the applied positions of all
//! partitions are those of the same flush. Large values get no files of their own, because deleting them would
//! then not free the disk.

use super::Expected;
use super::changes::Changes;
use super::damage::Damage;
use super::error::StoreError;
use super::layout::{
    FORMAT, GENERATION_PREFIX_BYTES, IDENTITY, KINDS, RECEIPT, VALUE, decode_number, generation_key,
    generations_end, identity_row, partition_end, position_key, quarantine_key, quarantined_id, row_key,
};
use crate::disk::disk;
use crate::disk::tree::{Slice, Tree};
use crate::wal::Identity;
use katakv_codec as codec;
use katakv_core::{Entry, EntryId, Partition};
use katakv_platform::{Mechanism, sizes};
use serde::{Deserialize, Serialize};
use std::ops::Bound::{Included, Unbounded};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{io, iter};
use tokio::sync::Notify;

/// The number of sorted runs at which a flush first waits for a compaction. Each run makes reads slower.
pub(super) const RUNS_MAX: usize = 24;
/// Replaces [`RUNS_MAX`] while all tables are being merged, which takes much longer than a usual compaction.
const RUNS_MAX_WHILE_RECLAIMING: usize = 128;

/// Where a partition is: the last entry that it has applied, and the generation of its data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Position {
    pub(super) applied: EntryId,
    pub(super) generation: u64,
}

/// The open engine.
pub(super) struct Engine {
    dir: PathBuf,
    pub(super) tree: Box<dyn Tree>,
    pub(super) damage: Arc<Damage>,
    /// Notified when there may be tables to merge.
    pub(super) compaction_due: Notify,
    is_reclaiming: AtomicBool,
}

impl Engine {
    pub(super) fn new(
        dir: &Path,
        tree: Box<dyn Tree>,
        identity: Identity,
        expected: Expected,
    ) -> Result<Engine, StoreError> {
        let engine = Engine {
            dir: dir.to_owned(),
            tree,
            damage: Arc::default(),
            compaction_due: Notify::new(),
            is_reclaiming: AtomicBool::new(false),
        };
        engine.check_identity(identity, expected == Expected::Nothing)?;
        Ok(engine)
    }

    /// Checks that the store has the `expected` identity, or writes that identity if the store is new.
    fn check_identity(&self, expected: Identity, may_be_new: bool) -> Result<(), StoreError> {
        let dir = self.dir.clone();
        let version = self.tree.version();
        let Some(found) = version.get(&IDENTITY).map_err(self.failed("read"))? else {
            if !may_be_new || version.runs() > 0 {
                return Err(StoreError::NoIdentity { dir });
            }
            let row = identity_row(expected);
            let written = self
                .tree
                .write(&mut iter::once(Ok((IDENTITY.into(), Some(row.into())))));
            return written.map_err(self.failed("create the store"));
        };
        let found = match found.split_first() {
            Some((&FORMAT, found)) => found,
            Some((&newer, found)) if newer > FORMAT && found.len() >= expected.0.len() => {
                return Err(StoreError::newer_format(&dir, newer));
            }
            _ => return Err(StoreError::UnknownFormat { dir }),
        };
        match found.try_into().map(Identity) {
            Ok(found) if found == expected => Ok(()),
            Ok(found) => Err(StoreError::WrongIdentity { dir, expected, found }),
            Err(_) => Err(StoreError::NoIdentity { dir }),
        }
    }

    /// The position of a partition at the last flush.
    pub(super) fn position(&self, partition: Partition) -> Result<Position, StoreError> {
        let found = self.tree.version().get(&position_key(partition));
        match found.map_err(self.failed("read"))? {
            Some(row) => codec::decode(&row).map_err(|_| self.damaged_partition_error(partition)),
            None => Ok(Position::default()),
        }
    }

    /// Reads the row with the value of `key`, and decodes it with `decode`.
    pub(super) fn get<T>(
        &self,
        partition: Partition,
        generation: u64,
        key: &[u8],
        decode: impl FnOnce(&[u8]) -> Option<T>,
    ) -> Result<Option<T>, StoreError> {
        let found = self
            .tree
            .version()
            .get(&row_key(partition, generation, VALUE, key));
        let decode = |row: Slice| decode(&row).ok_or_else(|| self.damaged_partition_error(partition));
        found.map_err(self.failed("read"))?.map(decode).transpose()
    }

    /// Returns the entries in quarantine from `from` on, in order. They are read lazily.
    pub(super) fn quarantined(
        &self,
        partition: Partition,
        from: EntryId,
    ) -> impl Iterator<Item = Result<Entry, StoreError>> {
        let from = Included(quarantine_key(partition, from));
        let rows = self.tree.version().range(from, partition_end(partition));
        rows.map(move |row| {
            let (key, row) = row.map_err(self.failed("read"))?;
            let entry = quarantined_id(&key).zip(codec::decode(&row).ok());
            let (id, payload) = entry.ok_or_else(|| self.damaged_partition_error(partition))?;
            Ok(Entry { id, payload })
        })
    }

    /// Makes the changes of several partitions and their new positions durable, atomically.
    pub(super) fn commit(&self, changes: &[(Partition, Arc<Changes>)]) -> Result<(), StoreError> {
        let runs_max = || match self.is_reclaiming.load(Ordering::Relaxed) {
            true => RUNS_MAX_WHILE_RECLAIMING,
            false => RUNS_MAX,
        };
        while self.tree.version().runs() >= runs_max() && self.compact()? {}
        self.write(
            changes
                .iter()
                .flat_map(|(partition, changes)| rows_to_flush(*partition, changes))
                .map(Ok),
        )
    }

    /// Durably adds `items`, which are in key order, to the generation of an incoming snapshot.
    pub(super) fn stage<'a>(
        &self,
        partition: Partition,
        generation: u64,
        items: impl Iterator<Item = (&'a [u8], &'a [u8])>,
    ) -> Result<(), StoreError> {
        Mechanism::SnapshotStaged.reached();
        let mut whole_key = generation_key(partition, generation);
        self.write(items.map(|(key, row)| {
            whole_key.truncate(GENERATION_PREFIX_BYTES);
            whole_key.extend_from_slice(key);
            Ok((whole_key[..].into(), Some(row.into())))
        }))
    }

    fn write(
        &self,
        mut rows: impl Iterator<Item = io::Result<(Slice, Option<Slice>)>>,
    ) -> Result<(), StoreError> {
        self.tree.write(&mut rows).map_err(self.failed("write a table"))?;
        self.compaction_due.notify_one();
        Ok(())
    }

    /// Merges some tables, if there are too many. Returns whether there may be more to merge.
    pub(super) fn compact(&self) -> Result<bool, StoreError> {
        let compacted = self.tree.compact().map_err(self.failed("compact the store"));
        compacted.or_else(|error| self.tolerate_unreadable_table(error).map(|()| false))
    }

    /// Notes the `error` of background work if its cause is a table that cannot be read. Any other error is returned.
    pub(super) fn tolerate_unreadable_table(&self, error: StoreError) -> Result<(), StoreError> {
        if error.unreadable_table().is_none() {
            return Err(error);
        }
        self.damage.note(&error);
        Ok(())
    }

    /// Whether the snapshot stored as `generation` has its receipt, the row that marks it as complete.
    pub(super) fn has_receipt(&self, partition: Partition, generation: u64) -> Result<bool, StoreError> {
        let found = self
            .tree
            .version()
            .get(&row_key(partition, generation, RECEIPT, &[]));
        Ok(found.map_err(self.failed("read"))?.is_some())
    }

    /// Whether a generation has a row that is not removed.
    pub(super) fn has_rows(&self, partition: Partition, generation: u64) -> Result<bool, StoreError> {
        let [from, end] =
            [generation, generation + 1].map(|generation| generation_key(partition, generation));
        let first = self.tree.version().range(Included(from), end).next().transpose();
        Ok(first.map_err(self.failed("read"))?.is_some())
    }

    /// Returns the generations of a partition that have rows in the tables. A removed generation is included
    /// until its tables are merged. In return, the time of this call does not grow with the size of the
    /// generations, so a node can wait for it at startup.
    pub(super) fn generations_in_tables(&self, partition: Partition) -> Result<Vec<u64>, StoreError> {
        let mut generations = Vec::new();
        let version = self.tree.version();
        let mut from = generation_key(partition, 0);
        while let Some(key) = version.first_key_in_tables(&from).map_err(self.failed("read"))?
            && *key < *generations_end(partition)
        {
            let generation = key.get(2..GENERATION_PREFIX_BYTES).and_then(decode_number);
            let generation = generation.ok_or_else(|| self.damaged_partition_error(partition))?;
            generations.push(generation);
            from = generation_key(partition, generation + 1);
        }
        Ok(generations)
    }

    /// Removes a batch of a generation's rows, from the key `from` on. Returns the key at which to continue,
    /// or `None` if no row is left.
    pub(super) fn remove(
        &self,
        partition: Partition,
        generation: u64,
        from: Option<Vec<u8>>,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let from = Included(from.unwrap_or_else(|| generation_key(partition, generation)));
        let mut rows = self
            .tree
            .version()
            .range(from, generation_key(partition, generation + 1))
            .fuse();
        // Copy the key, or the new table's index would keep the key's whole source block in memory.
        let removed = rows.by_ref().take(sizes().removed_rows_max);
        self.write(removed.map(|row| Ok((row?.0[..].into(), None))))?;
        let next = rows.next().transpose().map_err(self.failed("read"))?;
        Ok(next.map(|(key, _)| key.to_vec()))
    }

    /// Rewrites all tables without their deleted and overwritten rows. Usual compactions drop those only
    /// while keys are being written. The remaining data is rewritten before the old files are removed, so
    /// this does nothing if that data takes more than `bytes_max`.
    pub(super) fn remove_deleted_keys(&self, bytes_max: u64) -> Result<(), StoreError> {
        if !self.fits(bytes_max)? {
            return Ok(());
        }
        Mechanism::SpaceReclaimed.reached();
        self.is_reclaiming.store(true, Ordering::Relaxed);
        let merged = self.tree.compact_all();
        self.is_reclaiming.store(false, Ordering::Relaxed);
        merged.map_err(self.failed("compact the store"))
    }

    /// Lets scans jump over the removed keys that stay in the tables.
    pub(super) fn find_dead_ranges(&self) -> Result<(), StoreError> {
        // Compact first: a compaction that is due would replace the tables, and so invalidate their dead
        // ranges.
        while self.compact()? {}
        self.tree
            .version()
            .find_dead_ranges()
            .map_err(self.failed("read"))
    }

    /// Whether the remaining data takes at most `bytes_max`. If the tables are larger than that, this reads
    /// the rows and adds up their sizes, because a rewrite that fills the disk ends the node.
    fn fits(&self, bytes_max: u64) -> Result<bool, StoreError> {
        let version = self.tree.version();
        let mut bytes = 0;
        if version.bytes() <= bytes_max {
            return Ok(true);
        }
        for row in version.range(Unbounded, IDENTITY.into()) {
            let (key, row) = row.map_err(self.failed("read"))?;
            bytes += (key.len() + row.len()) as u64;
            if bytes > bytes_max {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// How many bytes a rewrite may use temporarily: half of the free space.
    pub(super) fn rewrite_budget_bytes(&self) -> u64 {
        disk().free_bytes(&self.dir).unwrap_or(0) / 2
    }

    pub(super) fn damaged_partition_error(&self, partition: Partition) -> StoreError {
        let dir = self.dir.clone();
        StoreError::Damaged { dir, partition }
    }

    /// For `map_err`: converts an error of the tree. Also reopens a table that cannot be read, because the
    /// fault may lie in the file descriptor, as with `ESTALE`.
    pub(super) fn failed(&self, action: &'static str) -> impl FnOnce(io::Error) -> StoreError {
        move |error| {
            let error = StoreError::engine(action, &self.dir)(error);
            if let Some(table) = error.unreadable_table() {
                self.tree.reopen_table(table.id);
            }
            error
        }
    }
}

/// Returns all rows that a flush writes for one partition, in key order.
fn rows_to_flush(partition: Partition, changes: &Changes) -> impl Iterator<Item = (Slice, Option<Slice>)> {
    let position = (
        position_key(partition).into(),
        Some(codec::encode(&changes.position).into()),
    );
    let data = KINDS.flat_map(move |kind| changes.encoded(partition, kind, Unbounded));
    let quarantined = changes.quarantined.iter().map(move |(id, payload)| {
        (
            quarantine_key(partition, *id).into(),
            Some(codec::encode(payload).into()),
        )
    });
    iter::once(position).chain(data).chain(quarantined)
}

impl std::fmt::Debug for Engine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Engine")
            .field("dir", &self.dir)
            .finish_non_exhaustive()
    }
}
