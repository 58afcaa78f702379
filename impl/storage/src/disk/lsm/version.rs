//! A version of the tree: its tables at one moment. Their files stay on the disk for as long as it exists.

use super::error::in_table;
use super::sampling;
use crate::disk::sample::Sample;
use crate::disk::tree::{self, Version};
use crate::merge::merge;
use lsm_tree::table::filter::standard_bloom;
use lsm_tree::{AbstractTree, AnyTree, SeqNo, Slice, Table};
use std::io;
use std::iter;
use std::ops::Bound;
use std::sync::Arc;

/// Keys with their rows, in order. `None` if the key is removed.
type Rows = Box<dyn Iterator<Item = io::Result<(Slice, Option<Slice>)>>>;

/// Tables that are in order, and have no keys in common.
type Run = Vec<Table>;

/// The rows of one moment: its runs, the newest first. It is cheap to clone.
#[derive(Clone)]
pub(super) struct LsmVersion(pub(super) Arc<[Run]>);

/// Rows that are being read.
struct Reading {
    rows: Rows,
    /// Dropped after `rows`. So the reader is not the last holder of a table, and does not have to remove its file.
    _version: LsmVersion,
}

impl Iterator for Reading {
    type Item = io::Result<(Slice, Slice)>;

    fn next(&mut self) -> Option<Self::Item> {
        self.rows
            .find_map(|row| row.map(|(key, row)| Some((key, row?))).transpose())
    }
}

impl Version for LsmVersion {
    fn get(&self, key: &[u8]) -> io::Result<Option<Slice>> {
        let hash = standard_bloom::Builder::get_hash(key);
        for table in self.first_tables(key) {
            if let Some(row) = table.get(key, SeqNo::MAX, hash).map_err(in_table(table))? {
                return Ok((!row.is_tombstone()).then_some(row.value));
            }
        }
        Ok(None)
    }

    fn range(&self, from: Bound<Vec<u8>>, end: Vec<u8>) -> tree::Rows {
        let (from, end) = (from.map(Slice::from), Slice::from(end));
        // The oldest runs are the largest. They are merged last, so that most rows take a single comparison.
        let runs = self.0.iter().filter_map(|run| rows_of(run, &from, &end));
        let rows = runs.reduce(|newer, older| Box::new(merge(newer, older)));
        Box::new(Reading {
            rows: rows.unwrap_or_else(|| Box::new(iter::empty())),
            _version: self.clone(),
        })
    }

    fn first_key_in_tables(&self, from: &[u8]) -> io::Result<Option<Slice>> {
        let mut first_keys = Vec::new();
        for table in self.first_tables(from) {
            let row = table.range(Slice::from(from)..).next().transpose();
            first_keys.extend(row.map_err(in_table(table))?.map(|row| row.key.user_key));
        }
        Ok(first_keys.into_iter().min())
    }

    fn runs(&self) -> usize {
        self.0.len()
    }

    fn update_sample(&self, sample: &mut Sample) -> io::Result<bool> {
        sampling::update(sample, &Vec::from_iter(self.0.iter().flatten()))
    }

    fn has_removed_rows(&self) -> bool {
        self.0.iter().flatten().any(|table| table.tombstone_count() > 0)
    }

    fn bytes(&self) -> u64 {
        self.0
            .iter()
            .flatten()
            .map(|table| table.metadata.file_size)
            .sum()
    }
}

impl LsmVersion {
    pub(super) fn newest(tree: &AnyTree) -> LsmVersion {
        let version = tree.current_version();
        let runs = version.iter_levels().flat_map(|level| level.iter());
        LsmVersion(runs.map(|run| run.to_vec()).collect())
    }

    /// Whether it has a clone.
    pub(super) fn is_shared(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }

    /// Of each run the first table that does not end before `key`, the newest first.
    fn first_tables(&self, key: &[u8]) -> impl Iterator<Item = &Table> {
        self.0.iter().filter_map(move |run| tables_from(run, key).first())
    }
}

/// The tables of a run that do not end before `key`.
fn tables_from<'a>(run: &'a [Table], key: &[u8]) -> &'a [Table] {
    &run[run.partition_point(|table| **table.metadata.key_range.max() < *key)..]
}

/// The rows of a run from `from` on and before `end`. `None` if none of its tables reaches into that range.
fn rows_of(run: &[Table], from: &Bound<Slice>, end: &Slice) -> Option<Rows> {
    let tables = match from {
        Bound::Included(key) | Bound::Excluded(key) => tables_from(run, key),
        Bound::Unbounded => run,
    };
    let tables = tables[..tables.partition_point(|table| table.metadata.key_range.min() < end)].to_vec();
    if tables.is_empty() {
        return None;
    }
    let range = (from.clone(), Bound::Excluded(end.clone()));
    let rows = tables.into_iter().flat_map(move |table| {
        table
            .range(range.clone())
            .map(move |row| row.map_err(in_table(&table)))
    });
    Some(Box::new(rows.map(|row| {
        let row = row?;
        let is_removed = row.is_tombstone();
        Ok((row.key.user_key, (!is_removed).then_some(row.value)))
    })))
}
