//! The LSM tree of the store: sorted tables on the disk, kept by the crate `lsm-tree`.
//!
//! The tree has no journal, because the node's log has every entry that the tables lack. It has no memtable
//! and no threads either, because the store has its own. Each write adds tables, and is atomic and durable.
//!
//! `version.rs` reads the tables of one moment, and `read_only.rs` those of a stopped node. `files.rs` checks that
//! no file is missing or damaged, with `manifest.rs`, `table_file.rs` and `short_writes.rs`. `new_tables.rs` reads
//! new tables back, and `corrections.rs` remembers which wrong checksums are harmless. `strays.rs` and
//! `unlisted.rs` protect the files that do not belong to the tree. `failed_compactions.rs` works around a damaged
//! table, and `sampling.rs` draws a sample of the rows. `reading.rs` reads a range of keys, and jumps over the removed
//! ones that `dead_ranges.rs` knows of. `stale.rs` verifies a table before its rows are copied.

pub(crate) mod corrections;
mod dead_ranges;
pub(crate) mod error;
mod failed_compactions;
pub(crate) mod files;
pub(crate) mod manifest;
mod new_tables;
pub(crate) mod read_only;
mod reading;
mod sampling;
pub(crate) mod short_writes;
mod stale;
mod strays;
pub(crate) mod table_file;
#[cfg(test)]
mod tests;
mod unlisted;
mod version;

use super::tree::{Slice, Tree, Version, Write};
use super::{Depth, Lock, directory, disk};
use error::{io_error, unreadable_table};
use lsm_tree::compaction::Leveled;
use lsm_tree::config::CompressionPolicy;
use lsm_tree::{
    AbstractTree, AnyTree, Cache, CompressionType, Config, DescriptorTable, InternalValue, SeqNo,
    SequenceNumberCounter, Table, ValueType,
};
use new_tables::{CompactionTables, RowDigest, UncheckedTablesGuard};
use parking_lot::{Mutex, MutexGuard, RwLock};
use std::collections::BTreeMap;
use std::io::ErrorKind::{InvalidData, ResourceBusy, UnexpectedEof};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{io, mem};
use version::LsmVersion;

/// The size of the cache of recently read blocks.
const CACHE_BYTES: u64 = 32 << 20;

/// How many files stay open for reading.
const OPEN_FILES_MAX: usize = 128;

/// How many new tables are merged into the first level at once. That level has as many tables.
const NEW_TABLES_PER_MERGE: u8 = 8;

/// The limit on new tables if those beyond [`NEW_TABLES_PER_MERGE`] are [small bursts of
/// removals](is_burst_of_removals).
const NEW_TABLES_MAX_WITH_BURSTS: u8 = 20;

/// The size of the tables that a compaction writes.
const TABLE_BYTES: u64 = 24 << 20;

/// The capacity of the first level.
const FIRST_LEVEL_BYTES: u64 = NEW_TABLES_PER_MERGE as u64 * TABLE_BYTES;

/// The limit on sorted runs. The manifest counts the runs of a level in one byte, and this limit leaves room
/// for writes that are under way. While compactions keep failing, each flush adds a run. At this limit the
/// store can flush no more, and the node exits.
const RUNS_MAX: usize = 240;

/// The sequence number that lets a compaction drop all overwritten rows. That is safe because a reader's
/// [`Version`] keeps its own tables.
const NO_READERS: SeqNo = SeqNo::MAX;

pub(super) struct LsmTree {
    tree: AnyTree,
    /// Numbers the writes. If two rows have the same key, the one with the higher number wins.
    writes: SequenceNumberCounter,
    /// The version that readers get. `lsm-tree` locks its own list of tables while it syncs files, and
    /// readers must not wait for that.
    version: Mutex<LsmVersion>,
    /// Former versions that may still have readers. They are kept here because the last holder of a table
    /// removes its file, which takes too long for a partition worker. This mutex is held while `version` is
    /// renewed, so that `version` never goes back.
    former: Mutex<Vec<LsmVersion>>,
    compacting: Mutex<()>,
    /// During a compaction, each table that it may read, by id. Their files stay until its results are checked.
    mergeable: Mutex<Option<BTreeMap<u64, Table>>>,
    /// Each write holds a read lock until the manifest lists its tables.
    writing: RwLock<()>,
    /// The newest table that a compaction could not read.
    damaged: Mutex<Option<u64>>,
    has_failed: AtomicBool,
    /// The files that the manifest did not list when the tree was opened. They must be deleted before the
    /// first write, because new files may reuse their names.
    leftovers: Mutex<Vec<PathBuf>>,
    _lock: Lock,
}

impl LsmTree {
    /// Opens the tree in `dir`, or creates one.
    pub(super) fn open(dir: &Path) -> io::Result<LsmTree> {
        directory::create(dir)?;
        let _lock = disk().lock(dir)?.ok_or(ResourceBusy)?;
        // A killed process may have left a manifest whose name is not durable. From now on the node relies on it.
        disk().sync(dir)?;
        let mut sheltered = Vec::new();
        if !files::has_no_tree(dir)? {
            files::check(dir, Depth::Trailers)?;
            strays::set_aside(dir)?;
            sheltered = strays::move_false_manifests(dir)?;
            unlisted::hide(dir)?;
        }
        let writes = SequenceNumberCounter::default();
        // The first two levels are soon written again.
        let compression = [CompressionType::None, CompressionType::None, CompressionType::Lz4];
        let config = Config::new(dir, writes.clone(), SequenceNumberCounter::default())
            .use_cache(Arc::new(Cache::with_capacity_bytes(CACHE_BYTES)))
            .use_descriptor_table(Some(Arc::new(DescriptorTable::new(OPEN_FILES_MAX))))
            .data_block_compression_policy(CompressionPolicy::new(compression));
        let opened = config.open();
        let mut leftovers = unlisted::put_back(dir)?;
        strays::put_back(dir, sheltered)?;
        let tree = opened.map_err(|error| open_error(dir, error))?;
        leftovers.extend(corrections::obsolete_files(dir, &tree)?);
        writes.set(tree.get_highest_persisted_seqno().map_or(0, |last| last + 1));
        Ok(LsmTree {
            version: Mutex::new(LsmVersion::default().next_version(&tree)),
            tree,
            writes,
            former: Mutex::default(),
            compacting: Mutex::default(),
            mergeable: Mutex::default(),
            writing: RwLock::default(),
            damaged: Mutex::default(),
            has_failed: AtomicBool::new(false),
            leftovers: Mutex::new(leftovers),
            _lock,
        })
    }

    /// Whether to postpone a compaction although there are enough new tables, because they are small. Merging
    /// every few small tables would rewrite the first level again and again. The delay costs little: the
    /// tables of a snapshot have no keys in common, so they do not slow reads down, and scans jump over
    /// bursts of removals.
    fn should_postpone_compaction(&self) -> bool {
        let version = self.tree.current_version();
        let new = version.l0();
        let counts = |run: &[Table]| !run.iter().all(is_burst_of_removals);
        new.table_count() >= NEW_TABLES_PER_MERGE.into()
            && new.iter().filter(|run| counts(run)).count() < NEW_TABLES_PER_MERGE.into()
            && new.run_count() < NEW_TABLES_MAX_WITH_BURSTS.into()
            && new.size() < FIRST_LEVEL_BYTES
    }

    /// Fails if an earlier write of the manifest has failed. It is then unknown which manifest the disk has,
    /// and another attempt could overwrite that one.
    fn ensure_known_manifest(&self) -> io::Result<()> {
        if self.has_failed.load(Ordering::Acquire) {
            return Err(io::Error::other("an earlier write has failed"));
        }
        Ok(())
    }

    /// Runs a `change` of the list of tables, and publishes the new version to readers.
    fn change_tables(&self, change: impl FnOnce() -> lsm_tree::Result<()>) -> io::Result<()> {
        self.ensure_known_manifest()?;
        self.remove_leftovers()?;
        change().map_err(io_error)?;
        let mut former = self.former.lock();
        let current = self.version.lock().clone();
        let newest = current.next_version(&self.tree);
        drop(current);
        former.push(mem::replace(&mut *self.version.lock(), newest));
        drop(former);
        self.remove_unused_files();
        Ok(())
    }

    /// Adds the `tables` of a flush to the manifest.
    fn register_tables(&self, tables: &[Table]) -> io::Result<()> {
        if self.version.lock().runs() >= RUNS_MAX {
            return Err(io::Error::other("too many tables wait for a compaction"));
        }
        self.change_tables(|| {
            let mut mergeable = self.mergeable.lock();
            if let Some(mergeable) = &mut *mergeable {
                mergeable.extend(tables.iter().map(with_id));
            }
            let registered = self.tree.register_tables(tables, None, None, &[], NO_READERS);
            registered.inspect_err(|_| self.has_failed.store(true, Ordering::Release))
        })
    }

    /// Runs a `compaction`, and checks its results. The caller holds `compacting`.
    fn run_checked_compaction(&self, compaction: impl FnOnce() -> lsm_tree::Result<()>) -> io::Result<()> {
        let unchecked = UncheckedTablesGuard::from_now_on(&self.tree);
        let first_result = self.tree.next_table_id();
        match self.merge(compaction) {
            Ok(merged) => {
                merged.check(&self.tree.tree_config().path)?;
                drop(unchecked);
                merged.find_stale_table()
            }
            Err(error) if self.has_failed.load(Ordering::Acquire) => Err(error),
            Err(error) => self.give_up_compaction(first_result, &error),
        }
    }

    /// Runs a `compaction`, and finds out what it has read and written, which `lsm-tree` does not say.
    fn merge(&self, compaction: impl FnOnce() -> lsm_tree::Result<()>) -> io::Result<CompactionTables> {
        let mut mergeable = self.mergeable.lock();
        *mergeable = Some(self.tree.current_version().iter_tables().map(with_id).collect());
        let changed = MutexGuard::unlocked(&mut mergeable, || self.change_tables(compaction));
        let mut sources = mergeable.take().unwrap_or_default();
        let version = self.tree.current_version();
        let has_removed_sources = || {
            sources
                .keys()
                .any(|id| version.iter_tables().all(|table| table.id() != *id))
        };
        if changed.is_err() && (self.may_have_new_manifest() || has_removed_sources()) {
            self.has_failed.store(true, Ordering::Release);
        }
        drop(mergeable);
        changed?;

        let mut results = Vec::from_iter(version.iter_tables().cloned());
        // A table that is listed both before and after is neither a source nor a result.
        results.retain(|table| sources.remove(&table.id()).is_none());
        let last_level = version
            .iter_levels()
            .last()
            .map(|level| level.list_ids())
            .unwrap_or_default();
        Ok(CompactionTables {
            sources: sources.into_values().collect(),
            is_last_level: results.iter().any(|table| last_level.contains(&table.id())),
            results,
        })
    }
}

/// Whether `table` is small, and has many removed keys. The store flushes those early, so that scans can jump over them.
fn is_burst_of_removals(table: &Table) -> bool {
    table.tombstone_count() >= dead_ranges::REMOVED_ROWS_MIN as u64
        && table.metadata.file_size < TABLE_BYTES / 16
}

fn with_id(table: &Table) -> (u64, Table) {
    (table.id(), table.clone())
}

impl Tree for LsmTree {
    fn reopen_table(&self, id: u64) {
        let config = self.tree.tree_config();
        let file = std::fs::File::open(config.path.join("tables").join(id.to_string()));
        if let (Some(files), Ok(file)) = (&config.descriptor_table, file) {
            files.insert_for_table((self.tree.id(), id).into(), Arc::new(file));
        }
    }

    fn version(&self) -> Arc<dyn Version> {
        Arc::new(self.version.lock().clone())
    }

    fn write(&self, rows: &mut dyn Iterator<Item = Write>) -> io::Result<()> {
        self.remove_leftovers()?;
        let _writing = self.writing.read();
        let number = self.writes.next();
        let mut last = Slice::empty();
        let mut written = RowDigest::default();
        let rows = rows.map(|row| {
            let (key, row) = row?;
            assert!(mem::replace(&mut last, key.clone()) < key, "rows are in order");
            let row = match row {
                Some(row) => InternalValue::from_components(key, row, number, ValueType::Value),
                None => InternalValue::new_tombstone(key, number),
            };
            written.add(&row);
            Ok(row)
        });
        let mut rows = rows.peekable();
        if rows.peek().is_some()
            && let Some((tables, _)) = self.tree.flush_to_tables(rows).map_err(flush_error)?
        {
            let tables = new_tables::check_flushed(&self.tree, tables, &written)?;
            tables.iter().try_for_each(new_tables::check_on_disk)?;
            self.register_tables(&tables)?;
        }
        Ok(())
    }

    fn compact(&self) -> io::Result<bool> {
        let _one_at_a_time = self.compacting.lock();
        if self.is_impaired() {
            return self.compact_above_damage().map(|()| !self.is_impaired());
        }
        if self.should_postpone_compaction() {
            return Ok(false);
        }
        let before = self.tree.current_version().id();
        let strategy = Leveled::default()
            .with_l0_threshold(NEW_TABLES_PER_MERGE)
            .with_table_target_size(TABLE_BYTES);
        self.run_checked_compaction(|| self.tree.compact(Arc::new(strategy), NO_READERS))?;
        Ok(self.tree.current_version().id() != before)
    }

    fn compact_all(&self) -> io::Result<()> {
        let _one_at_a_time = self.compacting.lock();
        if self.damaged_level().is_some() {
            return Ok(());
        }
        self.run_checked_compaction(|| self.tree.major_compact(TABLE_BYTES, NO_READERS))
    }

    fn remove_leftovers(&self) -> io::Result<()> {
        self.leftovers.lock().drain(..).try_for_each(std::fs::remove_file)
    }

    fn remove_unused_files(&self) -> bool {
        let unused: Vec<_> = self
            .former
            .lock()
            .extract_if(.., |version| !version.is_shared())
            .collect();
        // Remove the files after releasing the lock, so that writes do not wait for the removal.
        drop(unused);
        !self.former.lock().is_empty()
    }
}

/// Converts an error of a flush, so that damage in the new tables does not call for a rebuild. No manifest
/// lists those tables, and the log still has their rows.
fn flush_error(error: lsm_tree::Error) -> io::Error {
    let error = io_error(error);
    if error.kind() == InvalidData && unreadable_table(&error).is_none() {
        return io::Error::other(error);
    }
    error
}

/// Converts an error from opening the tree, and names the damaged file. `lsm-tree` does not say which table
/// is damaged, so this function finds it by verifying the files' checksums.
fn open_error(dir: &Path, error: lsm_tree::Error) -> io::Error {
    let may_have_passed = matches!(&error, lsm_tree::Error::Io(error) if error.kind() == UnexpectedEof);
    let error = io_error(error);
    if error.kind() != InvalidData {
        return error;
    }
    match files::check(dir, Depth::Contents) {
        Err(damage) => damage,
        // Every file is intact, so the disk has cut a read short.
        Ok(()) if may_have_passed => io::Error::other(error),
        Ok(()) => error,
    }
}
