//! A random sample of the rows in a tree's tables. It shows what their bytes are used for, without a scan.
//!
//! A row's chance to be drawn is proportional to its size. Counts of rows would not do: a few large values may take most of
//! the space, or almost none of it.

use lsm_tree::Slice;
use std::collections::BTreeMap;

/// The sampled rows of each table, by the table's id.
#[derive(Debug, Default)]
pub struct Sample(pub(super) BTreeMap<u64, TableSample>);

#[derive(Debug)]
pub(super) struct TableSample {
    /// One row was drawn for every `stride` bytes of the table.
    pub stride: u64,
    pub rows: Vec<SampledRow>,
    /// Whether the table has yet to be compared with the older and the newer ones.
    pub is_new: bool,
}

#[derive(Debug)]
pub(crate) struct SampledRow {
    pub key: Slice,
    /// How many bytes on the disk the row stands for.
    pub bytes: u64,
    /// How many bytes the row stands for before compression.
    pub uncompressed_bytes: u64,
    pub state: RowState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RowState {
    Live,
    Overwritten,
    /// The key was removed after this row was written, or the row is the tombstone.
    Removed,
}

impl Sample {
    /// How many rows are drawn from a whole tree. The standard error of an estimate is then at most 2.2 % of the tree.
    pub(crate) const ROWS: u64 = 512;

    pub(crate) fn rows(&self) -> impl Iterator<Item = &SampledRow> {
        self.0.values().flat_map(|table| &table.rows)
    }

    pub(crate) fn rows_mut(&mut self) -> impl Iterator<Item = &mut SampledRow> {
        self.0.values_mut().flat_map(|table| &mut table.rows)
    }

    /// About how many bytes on the disk belong to rows in this state.
    pub(crate) fn bytes(&self, state: RowState) -> u64 {
        let rows = self.rows().filter(|row| row.state == state);
        rows.map(|row| row.bytes).sum()
    }
}
