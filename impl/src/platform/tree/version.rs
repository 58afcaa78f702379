//! A version of the tree: its tables at one moment. Their files stay on the disk for as long as it exists.

use super::io_error;
use lsm_tree::table::filter::standard_bloom;
use lsm_tree::{AbstractTree, AnyTree, InternalValue, SeqNo, Slice, Table};
use std::io;
use std::ops::Bound;
use std::sync::Arc;

type Range = (Bound<Vec<u8>>, Bound<Vec<u8>>);
type Rows = Box<dyn Iterator<Item = lsm_tree::Result<InternalValue>>>;

/// The rows of one moment. It is cheap to clone.
#[derive(Clone)]
pub(crate) struct Version(Arc<Tables>);

struct Tables {
    /// The newest first. The tables of a run are in order, and have no keys in common.
    runs: Vec<Vec<Table>>,
    /// Merges the runs. It is a closure because the crate does not export the type that it holds.
    range: Box<dyn Fn(Range) -> Rows + Send + Sync>,
}

/// Rows that are being read.
struct Reading {
    rows: Rows,
    /// Dropped after `rows`. So the reader is not the last holder of a table, and does not have to remove its file.
    _version: Version,
}

impl Iterator for Reading {
    type Item = io::Result<(Slice, Slice)>;

    fn next(&mut self) -> Option<Self::Item> {
        let row = self.rows.next()?;
        Some(row.map(|row| (row.key.user_key, row.value)).map_err(io_error))
    }
}

impl Version {
    pub(super) fn newest(tree: &AnyTree) -> Version {
        // The crate gives out the two parts one by one, and another thread may change the tables in between.
        let (version, merged) = loop {
            let version = tree.current_version();
            let merged = tree.get_version_history_lock().latest_version();
            if tree.current_version().id() == version.id() {
                break (version, merged);
            }
        };
        let runs = version.iter_levels().flat_map(|level| level.iter());
        let range = move |range: Range| -> Rows {
            Box::new(lsm_tree::Tree::create_internal_range(
                merged.clone(),
                &range,
                SeqNo::MAX,
                None,
            ))
        };
        Version(Arc::new(Tables {
            runs: runs.map(|run| run.to_vec()).collect(),
            range: Box::new(range),
        }))
    }

    /// Whether it has a clone.
    pub(super) fn is_shared(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }

    pub(crate) fn get(&self, key: &[u8]) -> io::Result<Option<Slice>> {
        let hash = standard_bloom::Builder::get_hash(key);
        for table in self.tables_from(key) {
            if let Some(row) = table.get(key, SeqNo::MAX, hash).map_err(io_error)? {
                return Ok((!row.is_tombstone()).then_some(row.value));
            }
        }
        Ok(None)
    }

    /// The keys from `from` on and before `end` with their rows, in order. Each is read when the iterator gets there.
    pub(crate) fn range(
        &self,
        from: Bound<Vec<u8>>,
        end: Vec<u8>,
    ) -> impl Iterator<Item = io::Result<(Slice, Slice)>> + use<> {
        let rows = (self.0.range)((from, Bound::Excluded(end)));
        Reading {
            rows,
            _version: self.clone(),
        }
    }

    /// The first key from `from` on that a table has, even if it is removed. Unlike [`Version::range`], this does not
    /// read its way through millions of removed keys.
    pub(crate) fn first_key_in_tables(&self, from: &[u8]) -> io::Result<Option<Slice>> {
        let mut first_keys = Vec::new();
        for table in self.tables_from(from) {
            let row = table.range(Slice::from(from)..).next().transpose();
            first_keys.extend(row.map_err(io_error)?.map(|row| row.key.user_key));
        }
        Ok(first_keys.into_iter().min())
    }

    /// Of each run the first table that does not end before `key`, the newest first.
    fn tables_from(&self, key: &[u8]) -> impl Iterator<Item = &Table> {
        let ends_before = move |table: &Table| **table.metadata.key_range.max() < *key;
        let runs = self.0.runs.iter();
        runs.filter_map(move |run| run.get(run.partition_point(ends_before)))
    }

    /// How many sorted runs there are. A read may have to look into one table of each.
    pub(crate) fn runs(&self) -> usize {
        self.0.runs.len()
    }

    /// What the tables take on the disk.
    pub(crate) fn bytes(&self) -> u64 {
        self.0
            .runs
            .iter()
            .flatten()
            .map(|table| table.metadata.file_size)
            .sum()
    }
}
