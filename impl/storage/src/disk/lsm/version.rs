//! A version of the tree: its tables at one moment. Their files stay on the disk for as long as the version
//! exists.

use super::dead_ranges::{DeadRange, DeadRanges, REMOVED_ROWS_MIN};
use super::error::map_read_error;
use super::reading::RangeReader;
use super::sampling;
use super::stale::VerifiedTables;
use crate::disk::sample::Sample;
use crate::disk::tree::{self, Version};
use crate::merge::merge;
use lsm_tree::table::filter::standard_bloom;
use lsm_tree::{AbstractTree, AnyTree, SeqNo, Slice, Table};
use std::io;
use std::iter;
use std::ops::{Bound, Range};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// An iterator over keys and their rows, in key order. The row is `None` if the key is removed.
pub(super) type Rows = Box<dyn Iterator<Item = io::Result<(Slice, Option<Slice>)>>>;

/// Tables that are in order, and have no keys in common.
type Run = Vec<Table>;

/// The rows of the tree at one moment. A version is cheap to clone.
#[derive(Clone, Default)]
pub(super) struct LsmVersion {
    /// A later version has a higher id.
    pub id: u64,
    /// The sorted runs, newest first.
    runs: Arc<[Run]>,
    pub dead_ranges: Arc<DeadRanges>,
    verified: Arc<VerifiedTables>,
}

impl Version for LsmVersion {
    fn get(&self, key: &[u8]) -> io::Result<Option<Slice>> {
        let hash = standard_bloom::Builder::get_hash(key);
        for table in self.first_tables(key) {
            if let Some(row) = table.get(key, SeqNo::MAX, hash).map_err(map_read_error(table))? {
                return Ok((!row.is_tombstone()).then_some(row.value));
            }
        }
        Ok(None)
    }

    fn range(&self, from: Bound<Vec<u8>>, end: Vec<u8>) -> tree::Rows {
        let start = match from {
            Bound::Included(key) => key.into(),
            Bound::Excluded(key) => successor(&key),
            Bound::Unbounded => Slice::empty(),
        };
        Box::new(RangeReader::new(self.clone(), start..end.into()))
    }

    fn first_key_in_tables(&self, from: &[u8]) -> io::Result<Option<Slice>> {
        let mut first_keys = Vec::new();
        for table in self.first_tables(from) {
            let row = table.range(Slice::from(from)..).next().transpose();
            first_keys.extend(row.map_err(map_read_error(table))?.map(|row| row.key.user_key));
        }
        Ok(first_keys.into_iter().min())
    }

    fn verify(&self, keys: Range<Slice>) -> io::Result<()> {
        let mut tables = self.runs.iter().flat_map(|run| tables_in(run, &keys));
        tables.try_for_each(|table| self.verified.verify_unless_recent(table))
    }

    fn runs(&self) -> usize {
        self.runs.len()
    }

    fn update_sample(&self, sample: &mut Sample) -> io::Result<bool> {
        sampling::update(sample, &Vec::from_iter(self.tables()))
    }

    fn find_dead_ranges(&self) -> io::Result<()> {
        let after_newest = self
            .tables()
            .map(|table| table.id() + 1)
            .max()
            .unwrap_or_default();
        let first_new = self.dead_ranges.next_table.swap(after_newest, Ordering::Relaxed);
        let may_have_one =
            |table: &&Table| table.id() >= first_new && table.tombstone_count() >= REMOVED_ROWS_MIN as u64;
        for table in self.tables().filter(may_have_one) {
            let end = successor(table.metadata.key_range.max());
            let rows = table.scan().map_err(map_read_error(table))?;
            let removed = rows.filter(|row| row.as_ref().map_or(true, |row| row.is_tombstone()));
            for row in removed.step_by(REMOVED_ROWS_MIN) {
                let start = row.map_err(map_read_error(table))?.key.user_key;
                RangeReader::new(self.clone(), start..end.clone())
                    .next()
                    .transpose()?;
            }
        }
        Ok(())
    }

    fn has_removed_rows(&self) -> bool {
        self.tables().any(|table| table.tombstone_count() > 0)
    }

    fn bytes(&self) -> u64 {
        self.tables().map(|table| table.metadata.file_size).sum()
    }
}

impl LsmVersion {
    /// Creates the only version of a read-only tree from its `runs`.
    pub(super) fn from_runs(runs: Vec<Run>) -> LsmVersion {
        LsmVersion {
            runs: runs.into(),
            ..LsmVersion::default()
        }
    }

    /// Returns the current version of `tree`, as the successor of `self`.
    pub(super) fn next_version(&self, tree: &AnyTree) -> LsmVersion {
        let version = tree.current_version();
        let runs = version.iter_levels().flat_map(|level| level.iter());
        let newest = LsmVersion {
            id: self.id + 1,
            runs: runs.map(|run| run.to_vec()).collect(),
            dead_ranges: Arc::clone(&self.dead_ranges),
            verified: Arc::clone(&self.verified),
        };
        newest.dead_ranges.retain(|dead| newest.may_skip(dead));
        newest
    }

    /// Whether a read of this version may skip the tables of a `dead` range. The version must have all those
    /// tables, and must not be older than the version in which the range was found.
    pub(super) fn may_skip(&self, dead: &DeadRange) -> bool {
        let own = self.tables_in(&dead.keys);
        dead.version <= self.id && dead.tables.iter().all(|table| own.contains(table))
    }

    /// The ids of the tables that overlap a range of `keys`.
    pub(super) fn tables_in(&self, keys: &Range<Slice>) -> Arc<[u64]> {
        self.runs
            .iter()
            .flat_map(|run| tables_in(run, keys))
            .map(Table::id)
            .collect()
    }

    /// The newest row of each of these `keys`, in all tables but the `skipped` ones.
    pub(super) fn rows(&self, keys: &Range<Slice>, skipped: &[u64]) -> Rows {
        // The oldest runs are the largest. They are merged last, so that most rows take a single comparison.
        let runs = self.runs.iter().filter_map(|run| rows_of_run(run, keys, skipped));
        let rows = runs.reduce(|newer, older| Box::new(merge(newer, older)));
        rows.unwrap_or_else(|| Box::new(iter::empty()))
    }

    fn tables(&self) -> impl Iterator<Item = &Table> {
        self.runs.iter().flatten()
    }

    /// Whether a clone of this version exists.
    pub(super) fn is_shared(&self) -> bool {
        Arc::strong_count(&self.runs) > 1
    }

    /// Returns each run's first table that does not end before `key`, starting with the newest run.
    fn first_tables(&self, key: &[u8]) -> impl Iterator<Item = &Table> {
        self.runs
            .iter()
            .filter_map(move |run| tables_from(run, key).first())
    }
}

/// The tables of a run that do not end before `key`.
fn tables_from<'a>(run: &'a [Table], key: &[u8]) -> &'a [Table] {
    &run[run.partition_point(|table| **table.metadata.key_range.max() < *key)..]
}

/// The tables of a run that overlap a range of `keys`.
fn tables_in<'a>(run: &'a [Table], keys: &Range<Slice>) -> &'a [Table] {
    let tables = tables_from(run, &keys.start);
    &tables[..tables.partition_point(|table| *table.metadata.key_range.min() < keys.end)]
}

/// The first possible key after `key`.
fn successor(key: &[u8]) -> Slice {
    [key, &[0]].concat().into()
}

/// Returns the rows of a run in a range of `keys`, or `None` if no tables but `skipped` ones overlap that
/// range.
fn rows_of_run(run: &[Table], keys: &Range<Slice>, skipped: &[u64]) -> Option<Rows> {
    let tables = tables_in(run, keys)
        .iter()
        .filter(|table| !skipped.contains(&table.id()));
    let tables = Vec::from_iter(tables.cloned());
    if tables.is_empty() {
        return None;
    }
    let range = keys.clone();
    let rows = tables.into_iter().flat_map(move |table| {
        table
            .range(range.clone())
            .map(move |row| row.map_err(map_read_error(&table)))
    });
    Some(Box::new(rows.map(|row| {
        let row = row?;
        let is_removed = row.is_tombstone();
        Ok((row.key.user_key, (!is_removed).then_some(row.value)))
    })))
}
