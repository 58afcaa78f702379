//! Estimates from a [`Sample`] of the tables: whether a rewrite would give enough space back, and how large each partition is.
//!
//! Removing a key only writes a tombstone. Ten seconds after a removal, the store estimates the space of the
//! removed keys, which needs neither a scan nor a flush. Above the two larger thresholds below, it rewrites
//! the tables at once. Above the smallest, it waits until the estimate has stopped growing. Less waste is
//! left to ordinary compactions, unless the disk is nearly full. The rows that a rewrite keeps must fit into
//! half of the free space.

use super::Shared;
use super::error::StoreError;
use super::layout::{ItemKind, generation_key};
use crate::disk::sample::{RowState, Sample};
use katakv_core::{PARTITIONS, Partition};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

/// The tables are rewritten if `1 / WASTE_DIVISOR` of their size belongs to removed keys. One partition that
/// moves away is enough for that.
const WASTE_DIVISOR: u64 = 16;
/// Replaces [`WASTE_DIVISOR`] while the share of removed keys still grows. Under steady expiry, three bytes
/// are then rewritten for each removed byte.
const GROWING_WASTE_DIVISOR: u64 = 4;
/// Like [`WASTE_DIVISOR`], for removed keys and overwritten values together. The latter include the values of
/// keys that were removed and then set again.
const OVERWRITTEN_WASTE_DIVISOR: u64 = 3;

/// Tables below this size have too few sampled rows for an estimate.
const SMALL_TABLES_BYTES: u64 = 1 << 20;
/// Tables below [`SMALL_TABLES_BYTES`] are rewritten if that costs at most this many bytes, one page, for
/// each removed key.
const BYTES_PER_REMOVAL: u64 = 4 << 10;

/// This many removed keys slow a scan down by about a millisecond. Fewer are not worth a flush.
const SLOW_SCAN_REMOVALS_MIN: u64 = 4096;
/// A burst of removals has ended if less than `1 / BURST_END_DIVISOR` of them came since the last decision.
const BURST_END_DIVISOR: u64 = 8;

/// An estimate is hardly ever wrong by more than `1 / ESTIMATE_ERROR_DIVISOR` of the tables' size.
const ESTIMATE_ERROR_DIVISOR: u64 = 16;

#[derive(Debug, Default)]
pub(super) struct SpaceUsage {
    /// The sample of the tables. Its lock is held while tables are read.
    sample: Mutex<Sample>,
    /// The sizes from the last sample. They have their own lock, because partition workers must not wait for
    /// the disk.
    sizes: Mutex<SampledSizes>,
    /// The bytes of removed keys at the last decision, if that decision postponed a rewrite. Otherwise 0.
    last_waste: AtomicU64,
    /// How many keys were removed since the last decision.
    pub(super) removals: AtomicU64,
    /// How many keys were removed before the last decision, and may still slow scans down.
    earlier_removals: AtomicU64,
}

#[derive(Debug, Default)]
struct SampledSizes {
    /// The size of the tables on the disk when they were sampled.
    sampled_bytes: u64,
    /// The estimated size of each partition's live rows, before compression.
    live_bytes: [u64; PARTITIONS as usize],
}

impl Shared {
    /// Samples the tables that are new. Returns whether there were any.
    pub(super) fn sample_tables(&self) -> Result<bool, StoreError> {
        let mut sample = self.space.sample.lock();
        let version = self.engine.tree.version();
        let has_new = version
            .update_sample(&mut sample)
            .map_err(self.engine.failed("read"))?;
        let mut sizes = SampledSizes {
            sampled_bytes: version.bytes(),
            ..SampledSizes::default()
        };
        for row in sample.rows().filter(|row| row.state == RowState::Live) {
            if let Some(partition) = partition_of(&row.key) {
                sizes.live_bytes[usize::from(partition.0)] += row.uncompressed_bytes;
            }
        }
        *self.space.sizes.lock() = sizes;
        Ok(has_new)
    }

    /// Estimates how many bytes of a partition the tables hold, before compression.
    pub(super) fn partition_bytes(&self, partition: Partition) -> u64 {
        let bytes = self.engine.tree.version().bytes();
        let sizes = self.space.sizes.lock();
        // The partition may have all that is not sampled yet, and all that lies between two sampled rows.
        let unknown = bytes.saturating_sub(sizes.sampled_bytes) + bytes / Sample::ROWS;
        sizes.live_bytes[usize::from(partition.0)] + unknown
    }

    /// Whether removed keys take so much space that the tables should be rewritten now.
    pub(super) fn is_worth_reclaiming(&self) -> Result<bool, StoreError> {
        let waste = self.estimate_bytes(RowState::Removed)?;
        let bytes = self.engine.tree.version().bytes();
        let has_grown = self.space.last_waste.swap(0, Ordering::Relaxed) < waste;
        let removals = self.space.removals.swap(0, Ordering::Relaxed);
        if bytes < SMALL_TABLES_BYTES.min(removals.saturating_mul(BYTES_PER_REMOVAL)) {
            return Ok(true);
        }
        if waste + self.space.sample.lock().bytes(RowState::Overwritten) >= bytes / OVERWRITTEN_WASTE_DIVISOR
        {
            return Ok(true);
        }
        let is_enough = waste >= bytes / WASTE_DIVISOR;
        if is_enough && has_grown && waste < bytes / GROWING_WASTE_DIVISOR {
            self.space.last_waste.store(waste, Ordering::Relaxed);
            // Asks for another decision, even if no further key is removed.
            self.note_removed_keys();
            return Ok(false);
        }
        Ok(is_enough)
    }

    /// Whether it is time to flush the removed keys, and to get them out of the way of scans. A scan steps over each one,
    /// however little space it takes. `recent` keys were removed since the last call.
    ///
    /// Each flush brings a compaction closer. So this waits for the end of a burst, and for nine calls under steady removals.
    pub(super) fn do_removals_slow_scans(&self, recent: u64) -> bool {
        let all = self.space.earlier_removals.fetch_add(recent, Ordering::Relaxed) + recent;
        if all < SLOW_SCAN_REMOVALS_MIN {
            return false;
        }
        let has_ebbed = recent * BURST_END_DIVISOR < all;
        if has_ebbed {
            self.space.earlier_removals.store(0, Ordering::Relaxed);
        } else {
            self.note_removed_keys();
        }
        has_ebbed
    }

    /// Returns `false` only if the rows that a rewrite would keep clearly take more than `bytes_max`.
    pub(super) fn may_fit(&self, bytes_max: u64) -> Result<bool, StoreError> {
        let bytes = self.engine.tree.version().bytes();
        Ok(bytes <= bytes_max
            || self.estimate_bytes(RowState::Live)? <= bytes_max + bytes / ESTIMATE_ERROR_DIVISOR)
    }

    /// Estimates the bytes of the rows in this `state`. Changes in the memtable are counted without flushing
    /// them, because each flush brings the next compaction closer, and that rewrites cold data.
    fn estimate_bytes(&self, state: RowState) -> Result<u64, StoreError> {
        loop {
            for row in self.space.sample.lock().rows_mut() {
                if row.state != RowState::Removed {
                    row.state = self.state_by_memtable(&row.key).unwrap_or(row.state);
                }
            }
            // The tables come last, so a removal that is flushed meanwhile is found there.
            if !self.sample_tables()? {
                return Ok(self.space.sample.lock().bytes(state));
            }
        }
    }

    /// Returns the state that an unflushed change gives a row, or `None` if the memtable has no change of the
    /// row.
    fn state_by_memtable(&self, row_key: &[u8]) -> Option<RowState> {
        let partition = partition_of(row_key)?;
        let generation = self
            .memtable
            .read(partition, |changes| changes.waiting.position.generation);
        let item = row_key.strip_prefix(&generation_key(partition, generation)[..])?;
        let ItemKind::OfKey(key) = ItemKind::of(item) else {
            return None;
        };
        Some(match self.memtable.get(partition, key)? {
            Some(_) => RowState::Overwritten,
            None => RowState::Removed,
        })
    }
}

/// Returns the partition of a row, or `None` for the row with the node's identity.
fn partition_of(row_key: &[u8]) -> Option<Partition> {
    row_key
        .first()
        .copied()
        .filter(|first| *first < PARTITIONS)
        .map(Partition)
}
