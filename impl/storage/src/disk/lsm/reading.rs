//! Reads the rows of a range of keys, in order. The read jumps over [dead ranges](super::dead_ranges), and finds new ones.

use super::dead_ranges::{DeadRange, REMOVED_ROWS_MIN};
use super::version::{LsmVersion, Rows};
use lsm_tree::Slice;
use std::ops::Range;
use std::{io, iter, mem};

pub(super) struct RangeReader {
    /// The rows of the current piece. A piece lies within one dead range, or between two.
    rows: Rows,
    /// The keys after that piece.
    rest: Range<Slice>,
    /// The start of the current stretch without live keys. `removed` counts the removed rows that the read
    /// has met in it.
    dead_from: Option<Slice>,
    removed: usize,
    /// Whether the read has met an error. It may then have missed live rows, so it records no more dead
    /// ranges.
    has_failed: bool,
    /// This field is dropped after `rows`. So the reader is not the last holder of a table, and does not have
    /// to remove the table's file.
    version: LsmVersion,
}

impl RangeReader {
    pub(super) fn new(version: LsmVersion, keys: Range<Slice>) -> RangeReader {
        RangeReader {
            rows: Box::new(iter::empty()),
            rest: keys,
            dead_from: None,
            removed: 0,
            has_failed: false,
            version,
        }
    }

    fn begin_piece(&mut self) {
        let Range { start, end } = self.rest.clone();
        let (piece_end, dead) = match self.version.dead_ranges.first_after(&start) {
            None => (end, None),
            Some(dead) if start < dead.keys.start => (end.min(dead.keys.start), None),
            Some(dead) => (end.min(dead.keys.end.clone()), Some(dead)),
        };
        let dead = dead.filter(|dead| self.version.may_skip(dead));
        if dead.is_some() {
            // Include the skipped range in the current stretch, so that a dead range that grows stays one
            // range.
            self.dead_from.get_or_insert_with(|| start.clone());
        }
        self.rest.start = piece_end.clone();
        let skipped = dead.as_ref().map_or(&[][..], |dead| &dead.tables);
        self.rows = self.version.rows(&(start..piece_end), skipped);
    }

    /// Ends the current stretch without live keys before `end`. Records the stretch as a dead range if it is
    /// long enough.
    fn end_dead_stretch(&mut self, end: &Slice) {
        let is_long = mem::take(&mut self.removed) >= REMOVED_ROWS_MIN;
        if let Some(start) = self.dead_from.take().filter(|_| is_long && !self.has_failed) {
            // The keys are copied, or each would keep its whole block in memory.
            let keys = Slice::from(&start[..])..Slice::from(&end[..]);
            self.version.dead_ranges.insert(DeadRange {
                version: self.version.id,
                tables: self.version.tables_in(&keys),
                keys,
            });
        }
    }
}

impl Iterator for RangeReader {
    type Item = io::Result<(Slice, Slice)>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match self.rows.next() {
                Some(Ok((key, Some(row)))) => {
                    self.end_dead_stretch(&key);
                    return Some(Ok((key, row)));
                }
                Some(Ok((key, None))) => {
                    self.dead_from.get_or_insert(key);
                    self.removed += 1;
                }
                Some(Err(error)) => {
                    self.has_failed = true;
                    return Some(Err(error));
                }
                None if self.rest.is_empty() => {
                    self.end_dead_stretch(&self.rest.end.clone());
                    return None;
                }
                None => self.begin_piece(),
            }
        }
    }
}
