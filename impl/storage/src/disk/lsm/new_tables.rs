//! Reads new tables back to verify them. A table with a [wrong checksum](super::short_writes) is intact only
//! if it has exactly the rows that it was written from.
//!
//! A flush then gives the manifest the right checksum. A compaction cannot, because `lsm-tree` writes that manifest
//! itself. It saves a [`Correction`] instead.

use super::corrections::Correction;
use super::error::{add_file_name, ensure_intact, io_error, is_damage};
use super::stale;
use super::table_file::{TableFile, check_blocks, checksum_of};
use crate::disk::uncached::UncachedReader;
use lsm_tree::merge::Merger;
use lsm_tree::mvcc_stream::MvccStream;
use lsm_tree::table::filter::standard_bloom;
use lsm_tree::{AbstractTree, AnyTree, Checksum, InternalValue, SeqNo, Table};
use parking_lot::Mutex;
use std::fs::{self, File};
use std::io::{self, BufReader};
use std::path::{self, Path, PathBuf};
use std::sync::Arc;
use xxhash_rust::xxh3::{Xxh3Default, xxh3_128};

/// A hash of a sequence of rows.
#[derive(Default)]
pub(super) struct RowDigest(Xxh3Default);

impl RowDigest {
    pub(super) fn add(&mut self, row: &InternalValue) {
        let key = &row.key.user_key;
        let head = [
            row.key.seqno,
            row.is_tombstone().into(),
            key.len() as u64,
            row.value.len() as u64,
        ];
        self.0.update(head.map(u64::to_le_bytes).as_flattened());
        self.0.update(key);
        self.0.update(&row.value);
    }
}

/// Returns the `tables` of a flush with their right checksums. Fails if they differ from the `written` rows.
pub(super) fn check_flushed(
    tree: &AnyTree,
    tables: Vec<Table>,
    written: &RowDigest,
) -> io::Result<Vec<Table>> {
    if !tables.iter().any(has_wrong_checksum) {
        return Ok(tables);
    }
    let config = tree.tree_config();
    // The manifest lists none of these tables, and the log still has their rows. So the node needs no rebuild.
    let checksums = check_rows(&tables, written).map_err(|error| {
        io::Error::other(format!(
            "a new table cannot be read back as it was written ({error}). Check the disk, and start the node again"
        ))
    })?;
    let reopen = |(table, checksum): (&Table, u128)| {
        Table::recover(
            table.path.to_path_buf(),
            Checksum::from_raw(checksum),
            table.global_seqno(),
            tree.id(),
            Arc::clone(&config.cache),
            config.descriptor_table.clone(),
            table.pinned_filter_size() > 0,
            table.pinned_block_index_size() > 0,
        )
        .map_err(io_error)
    };
    tables.iter().zip(checksums).map(reopen).collect()
}

/// Fails if the disk holds other bytes than a flush has written to `table`, which has its right checksum by now.
pub(super) fn check_on_disk(table: &Table) -> io::Result<()> {
    let read = || {
        let checksum = UncachedReader::open(&table.path).and_then(checksum_of);
        checksum.inspect_err(|error| leave_to_scrub(table, error)).ok()
    };
    // A single read may be faulty, so fail only if a second read finds the same wrong checksum.
    match read().filter(|found| *found != table.checksum().into_u128()) {
        Some(found) if read() == Some(found) => Err(io::Error::other(
            "the disk does not hold a new table as it was written. Check the disk, and start the node again",
        )),
        _ => Ok(()),
    }
}

/// The tables that a compaction has read and written.
pub(super) struct CompactionTables {
    pub sources: Vec<Table>,
    pub results: Vec<Table>,
    /// Whether the results are in the last level, which keeps no tombstones.
    pub is_last_level: bool,
}

impl CompactionTables {
    /// Saves a correction in `dir` for each result that needs one. Fails only if a result is damaged.
    pub(super) fn check(&self, dir: &Path) -> io::Result<()> {
        for table in self.results.iter().filter(|table| has_wrong_checksum(table)) {
            match self.save_correction(dir, table) {
                Err(error) if is_damage(&error) => return Err(add_file_name(&table.path)(error)),
                Err(error) => leave_to_scrub(table, &error),
                Ok(()) => {}
            }
        }
        Ok(())
    }

    /// Fails if the compaction has copied stale sectors, or if the disk has lost one of the compaction's
    /// writes.
    pub(super) fn find_stale_table(&self) -> io::Result<()> {
        // Check the sources in the page cache first, because it holds the bytes that the compaction has read.
        let doubtful_sources = self.sources.iter().filter(|table| has_wrong_checksum(table));
        doubtful_sources
            .chain(&self.results)
            .try_for_each(stale::fail_if_stale)
    }

    fn save_correction(&self, dir: &Path, table: &Table) -> io::Result<()> {
        let keys = &table.metadata.key_range;
        let sources = self.sources.iter();
        let sources = sources.map(|source| source.range(keys.min().clone()..=keys.max().clone()));
        let mut expected = RowDigest::default();
        for row in MvccStream::new(Merger::new(sources.collect())) {
            let row = row.map_err(io_error)?;
            if !(self.is_last_level && row.is_tombstone()) {
                expected.add(&row);
            }
        }
        let correction = Correction {
            dir: dir.to_owned(),
            listed: table.checksum().into_u128(),
            actual: check_rows(std::slice::from_ref(table), &expected)?[0],
        };
        correction.save()
    }
}

/// Whether the file of `table` differs from its listed checksum. The check is cheap, because a table that was
/// just written or merged is still in the page cache.
fn has_wrong_checksum(table: &Table) -> bool {
    File::open(&*table.path)
        .and_then(|file| checksum_of(BufReader::with_capacity(64 << 10, file)))
        .inspect_err(|error| leave_to_scrub(table, error))
        .is_ok_and(|actual| actual != table.checksum().into_u128())
}

fn leave_to_scrub(table: &Table, error: &io::Error) {
    tracing::warn!(%error, "cannot verify {} now: the scrub will do that", table.path.display());
}

/// Succeeds if the `tables` together have the `expected` rows. Returns the checksums of their files.
fn check_rows(tables: &[Table], expected: &RowDigest) -> io::Result<Vec<u128>> {
    let mut found = RowDigest::default();
    let mut checksums = Vec::new();
    for table in tables {
        // Check the table's metadata, which holds both its id and its range of keys.
        ensure_intact(table.path.ends_with(table.id().to_string()))?;
        let content = fs::read(&*table.path)?;
        check_blocks(&content)?;
        checksums.push(xxh3_128(&content));
        for row in table.scan().map_err(io_error)? {
            let row = row.map_err(io_error)?;
            found.add(&row);
            // Unlike the scan, a lookup uses the filter and the index.
            let key = &row.key.user_key;
            let looked_up = table.get(key, SeqNo::MAX, standard_bloom::Builder::get_hash(key));
            ensure_intact(looked_up.map_err(io_error)?.is_some())?;
        }
    }
    ensure_intact(found.0.digest128() == expected.0.digest128()).map(|()| checksums)
}

/// The directory of each tree that this process is compacting, with the lowest id that a result can have. This is
/// global because the scrub knows a tree only by its files.
static UNCHECKED_COMPACTIONS: Mutex<Vec<(PathBuf, u64)>> = Mutex::new(Vec::new());

/// A guard: while it lives, the manifest may list new tables whose corrections are not saved yet.
pub(super) struct UncheckedTablesGuard<'a>(&'a Path);

impl UncheckedTablesGuard<'_> {
    pub(super) fn from_now_on(tree: &AnyTree) -> UncheckedTablesGuard<'_> {
        let dir = &tree.tree_config().path;
        UNCHECKED_COMPACTIONS
            .lock()
            .push((dir.clone(), tree.next_table_id()));
        UncheckedTablesGuard(dir)
    }

    pub(super) fn includes(table: &TableFile) -> io::Result<bool> {
        let own = path::absolute(table.dir())?;
        let trees = UNCHECKED_COMPACTIONS.lock();
        Ok(trees.iter().any(|(dir, first)| *dir == own && table.id >= *first))
    }
}

impl Drop for UncheckedTablesGuard<'_> {
    fn drop(&mut self) {
        UNCHECKED_COMPACTIONS.lock().retain(|(dir, _)| dir != self.0);
    }
}
