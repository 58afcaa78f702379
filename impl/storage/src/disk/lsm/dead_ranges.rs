//! Remembers the ranges of keys in which the tables have nothing but removed rows, so that reads jump over them.
//!
//! A read steps over each tombstone until a compaction drops it, and `lsm-tree` cannot compact one range of keys alone. An
//! emptied queue beside cold data would thus stay slow to scan, or cost a rewrite of the cold data.
//!
//! Tables never change, so a range stays dead in its tables for as long as all of them exist. Any other table with a row
//! in that range is newer, and is read as usual. No write has to update this knowledge, and a restart merely forgets it.

use lsm_tree::Slice;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

/// A range is remembered once a read has stepped over this many removed rows in it. A jump costs about as
/// much as those steps.
pub(super) const REMOVED_ROWS_MIN: usize = 256;

#[derive(Clone)]
pub(super) struct DeadRange {
    pub keys: Range<Slice>,
    /// The id of the version in which a read found no live key in the range.
    pub version: u64,
    /// The ids of that version's tables that reach into the range.
    pub tables: Arc<[u64]>,
}

/// The known dead ranges of a tree. All versions of the tree share them.
#[derive(Default)]
pub(super) struct DeadRanges {
    /// The ranges, keyed by their ends. They do not overlap.
    ranges: Mutex<BTreeMap<Slice, DeadRange>>,
    /// All tables with a lower id than this have been searched for dead ranges.
    pub next_table: AtomicU64,
}

impl DeadRanges {
    /// The first range that ends after `key`.
    pub(super) fn first_after(&self, key: &Slice) -> Option<DeadRange> {
        first_after(&self.ranges.lock(), key)
    }

    /// Adds `new`, and cuts it out of the ranges that it overlaps.
    pub(super) fn insert(&self, new: DeadRange) {
        let mut ranges = self.ranges.lock();
        while let Some(old) =
            first_after(&ranges, &new.keys.start).filter(|old| old.keys.start < new.keys.end)
        {
            ranges.remove(&old.keys.end);
            let before = old.keys.start.clone()..new.keys.start.clone();
            let after = new.keys.end.clone()..old.keys.end.clone();
            for keys in [before, after].into_iter().filter(|keys| !keys.is_empty()) {
                ranges.insert(keys.end.clone(), DeadRange { keys, ..old.clone() });
            }
        }
        ranges.insert(new.keys.end.clone(), new);
    }

    pub(super) fn retain(&self, is_valid: impl Fn(&DeadRange) -> bool) {
        self.ranges.lock().retain(|_, range| is_valid(range));
    }
}

fn first_after(ranges: &BTreeMap<Slice, DeadRange>, key: &Slice) -> Option<DeadRange> {
    let mut later = ranges.range::<Slice, _>((Excluded(key), Unbounded));
    later.next().map(|(_, range)| range.clone())
}
