//! Applied changes that are on their way into the engine.

use super::engine::Position;
use super::layout::{CLIENT, CLOCK, DEADLINE, VALUE, encode_id, encode_number, encode_value, row_key};
use crate::disk::tree::Slice;
use katakv_codec as codec;
use katakv_core::{Change, ClientRecord, ClientTable, ClientUpdate, EntryId, Partition, Payload, Versioned};
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::ops::Bound;
use std::sync::Arc;

/// The memory that is counted for each change, in addition to its key and value.
pub(super) const CHANGE_OVERHEAD_BYTES: usize = 128;

/// How many changed values are buffered before they are inserted into the sorted map, unless a read needs
/// them earlier. Single inserts would each miss the processor's cache on their way down the map. A batch
/// finds the map in that cache.
const UNSORTED_MAX: usize = 1024;

/// Changed rows of one kind, by key; `None` if the row was removed. Short keys are stored inline, so a search reads
/// little memory.
type Rows<T> = BTreeMap<Slice, Option<T>>;

/// Rows in the engine's encoding, in key order.
type EncodedRows<'a> = Box<dyn Iterator<Item = (Slice, Option<Slice>)> + 'a>;

/// The changes of one partition that are not in the engine. A snapshot shares them until the next change.
#[derive(Clone, Debug, Default)]
pub(super) struct PartitionChanges {
    pub(super) waiting: Arc<Changes>,
    /// The changes that the flusher is moving into the engine.
    pub(super) flushing: Arc<Changes>,
}

impl PartitionChanges {
    /// Creates an empty set of changes for a partition at `position`.
    pub(super) fn at(position: Position) -> PartitionChanges {
        PartitionChanges {
            waiting: Arc::new(Changes::at(position)),
            flushing: Arc::default(),
        }
    }

    /// Returns the changes that are being flushed, unless a snapshot has replaced their generation.
    pub(super) fn flushing_changes(&self) -> Option<&Changes> {
        (self.flushing.position.generation == self.waiting.position.generation).then_some(&self.flushing)
    }

    /// Makes the latest changes visible to reads.
    pub(super) fn sort(&mut self) {
        // Check first, because `make_mut` would copy shared changes even if there is nothing to sort.
        if !self.waiting.unsorted.is_empty() {
            Arc::make_mut(&mut self.waiting).sort();
        }
    }

    /// Gives all waiting changes to the flusher, if there are any.
    pub(super) fn begin_flush(&mut self) -> Option<Arc<Changes>> {
        if self.waiting.bytes == 0 {
            return None;
        }
        assert_eq!(
            self.flushing.bytes, 0,
            "the flusher finishes its work before it gets more"
        );
        self.sort();
        let next = Arc::new(Changes::at(self.waiting.position));
        self.flushing = mem::replace(&mut self.waiting, next);
        Some(Arc::clone(&self.flushing))
    }
}

/// The changes of some consecutive entries, and the position after them.
#[derive(Clone, Debug, Default)]
pub(super) struct Changes {
    pub(super) position: Position,
    pub(super) values: Rows<Versioned>,
    /// Changed values that are newer than those in `values`, oldest first.
    unsorted: Vec<(Slice, Option<Versioned>)>,
    /// The client table before the first of `client_updates`.
    clients: ClientTable,
    /// The updates of the client table, each with the entry that made it. Only a flush or a snapshot needs
    /// the resulting records.
    client_updates: Vec<(EntryId, ClientUpdate)>,
    /// The changed deadlines of keys, in milliseconds since the Unix epoch.
    deadlines: Rows<u64>,
    /// The partition's clock if it has changed, in milliseconds since the Unix epoch. The only key is the
    /// empty one.
    clock: Rows<u64>,
    /// Rolled-back entries.
    pub(super) quarantined: BTreeMap<EntryId, Payload>,
    /// An estimate of the memory that these changes take, or 0 if nothing was applied. A key that changes
    /// again is counted again, which is simple and errs on the high side.
    pub(super) bytes: usize,
}

impl Changes {
    pub(super) fn at(position: Position) -> Changes {
        Changes {
            position,
            ..Changes::default()
        }
    }

    /// Records that the entry `version` has changed a key's value.
    pub(super) fn set_value(&mut self, version: EntryId, Change { key, value, .. }: &Change) {
        self.bytes += CHANGE_OVERHEAD_BYTES + key.len() + value.as_ref().map_or(0, |value| value.len());
        let value = value.clone().map(|value| Versioned { value, version });
        self.unsorted.push((key[..].into(), value));
        if self.unsorted.len() == UNSORTED_MAX {
            self.sort();
        }
    }

    fn sort(&mut self) {
        self.values.extend(self.unsorted.drain(..));
    }

    pub(super) fn set_deadline(&mut self, key: &[u8], deadline_ms: Option<u64>) {
        self.bytes += CHANGE_OVERHEAD_BYTES + key.len();
        self.deadlines.insert(key.into(), deadline_ms);
    }

    pub(super) fn set_clock(&mut self, clock_ms: u64) {
        self.clock.insert(Slice::default(), Some(clock_ms));
    }

    /// Records that the entry `id` makes `update`. `table` is the client table before that update.
    pub(super) fn update_clients(&mut self, id: EntryId, update: ClientUpdate, table: &ClientTable) {
        // The copy is not counted in `bytes`: the table has its own bound, and a large table would cause a
        // flush for each write.
        if self.client_updates.is_empty() {
            self.clients.clone_from(table);
        }
        self.bytes += size_of_val(&(id, update));
        self.client_updates.push((id, update));
    }

    fn changed_clients(&self) -> Rows<ClientRecord> {
        let mut table = self.clients.clone();
        let mut changed = BTreeSet::new();
        for (id, update) in &self.client_updates {
            table.apply(*id, update);
            changed.extend(update.clients(*id));
        }
        let row = |client| (encode_id(client).into(), table.get(client).cloned());
        changed.into_iter().map(row).collect()
    }

    /// The changed rows of one kind, from the key `from` on.
    pub(super) fn encoded(&self, partition: Partition, kind: u8, from: Bound<&[u8]>) -> EncodedRows<'_> {
        let generation = self.position.generation;
        let key = move |key: &[u8]| row_key(partition, generation, kind, key);
        match kind {
            VALUE => encoded(&self.values, from, key, encode_value),
            CLIENT => {
                let rows: Vec<_> = encoded(&self.changed_clients(), from, key, codec::encode).collect();
                Box::new(rows.into_iter())
            }
            DEADLINE => encoded(&self.deadlines, from, key, |time| encode_number(*time)),
            CLOCK => encoded(&self.clock, from, key, |time| encode_number(*time)),
            _ => unreachable!("there are no other kinds of rows"),
        }
    }
}

fn encoded<'a, T>(
    rows: &'a Rows<T>,
    from: Bound<&[u8]>,
    encode_key: impl Fn(&[u8]) -> Vec<u8> + 'a,
    encode_row: fn(&T) -> Vec<u8>,
) -> EncodedRows<'a> {
    let rows = rows.range::<[u8], _>((from, Bound::Unbounded));
    Box::new(rows.map(move |(key, row)| {
        (
            encode_key(key).into(),
            row.as_ref().map(|row| encode_row(row).into()),
        )
    }))
}
