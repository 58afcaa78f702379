//! Staging takes in a snapshot of another node, page by page, beside the partition's data: as another
//! *generation*.
//!
//! ```text
//!   generation 1   the partition's data: reads see it, and entries are applied to it
//!   generation 2   staged: it grows page by page, is synced, and is named in a record of the log
//! ```
//! When that record is durable, the store is told to install generation 2. This changes only the partition's
//! position, so it is atomic. Generation 1 is garbage from then on. If the store opens and nothing refers to
//! a generation, a crash has interrupted its transfer, and it is garbage, too.
//!
//! The log record has only the generation's number. So a complete generation ends with a *receipt*, a row by
//! which recovery tells a snapshot without keys from one whose data is missing.

use super::Shared;
use super::error::StoreError;
use super::garbage_collector::Garbage;
use super::layout::{RECEIPT, check_item};
use katakv_codec::Items;
use katakv_core::Partition;
use katakv_platform::sizes;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Takes in snapshots for the stores of one node.
#[derive(Clone, Debug)]
pub struct Staging(pub(super) Arc<Shared>);

/// Received items that are not on the disk yet, by partition and generation. They are written as tables of
/// their own, and bypass the memtable.
#[derive(Debug, Default)]
pub(super) struct StagingBuffer(Mutex<BTreeMap<(Partition, u64), Items>>);

impl Staging {
    /// Begins a generation and returns its number.
    pub fn begin(&self) -> u64 {
        self.0.last_generation.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Adds `items` to a generation. Their keys must sort after those of all earlier items.
    ///
    /// # Errors
    /// `Item` if a store cannot hold one of them: the sender is not a KataKV node. Otherwise the engine's
    /// failure.
    pub fn put(&self, partition: Partition, generation: u64, items: &Items) -> Result<(), StoreError> {
        let table = {
            let mut gathering = self.0.gathering.0.lock();
            let gathered = gathering.entry((partition, generation)).or_default();
            for (key, row) in items.iter() {
                let bytes = key.len() + row.len();
                let is_next = gathered.last_key().is_none_or(|last| last < key);
                check_item(key, row)
                    .filter(|_| is_next)
                    .ok_or(StoreError::Item { bytes })?;
                gathered.push(key, row);
            }
            if gathered.memory_bytes() < sizes().staged_table_bytes {
                return Ok(());
            }
            mem::take(gathered)
        };
        self.0.engine.stage(partition, generation, table.iter())
    }

    /// Completes a generation that has all its items: makes them durable, together with its receipt.
    ///
    /// # Errors
    /// The engine's failure.
    pub fn finish(&self, partition: Partition, generation: u64) -> Result<(), StoreError> {
        let rest = self.0.gathering.0.lock().remove(&(partition, generation));
        let receipt: (&[u8], &[u8]) = (&[RECEIPT], &[]);
        // If the read fails on an unreadable table, write the receipt anyway. A second receipt does no harm,
        // and this node may be needed for a majority.
        let has_receipt = self.0.engine.has_receipt(partition, generation);
        let has_receipt =
            has_receipt.or_else(|error| self.0.engine.tolerate_unreadable_table(error).map(|()| false))?;
        let receipt = (!has_receipt).then_some(receipt);
        let rows = rest.iter().flat_map(Items::iter).chain(receipt);
        self.0.engine.stage(partition, generation, rows)
    }

    /// Reports a failure to the stores, so that the node ends.
    pub fn fail(&self, error: StoreError) {
        self.0.memtable.fail(error);
    }

    /// Removes a generation in the background.
    pub fn discard(&self, partition: Partition, generation: u64) {
        self.0.gathering.0.lock().remove(&(partition, generation));
        // If the garbage collector has ended, the next start finds the generation.
        let _ = self.0.garbage.send(Garbage::Generation(partition, generation));
    }
}
