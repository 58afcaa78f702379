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

/// What a change counts beside its key and value.
pub(super) const CHANGE_OVERHEAD_BYTES: usize = 128;

/// How many changed values wait to be sorted in, unless a read needs them earlier. One by one, each would wait for the
/// memory on its way down the map. Together they find it in the processor's cache.
const UNSORTED_MAX: usize = 1024;

/// Changed rows of one kind, by key; `None` if the row was removed. Short keys are stored inline, so a search reads
/// little memory.
type Rows<T> = BTreeMap<Slice, Option<T>>;

/// Rows as the engine has them, in order.
type Encoded<'a> = Box<dyn Iterator<Item = (Slice, Option<Slice>)> + 'a>;

/// The changes of one partition that are not in the engine. A snapshot shares them until the next change.
#[derive(Clone, Debug, Default)]
pub(super) struct PartitionChanges {
    pub(super) waiting: Arc<Changes>,
    /// What the flusher is moving.
    pub(super) flushing: Arc<Changes>,
}

impl PartitionChanges {
    /// None yet, of a partition at `position`.
    pub(super) fn at(position: Position) -> PartitionChanges {
        PartitionChanges {
            waiting: Arc::new(Changes::at(position)),
            flushing: Arc::default(),
        }
    }

    /// What the flusher is moving, unless a snapshot has replaced that generation.
    pub(super) fn older(&self) -> Option<&Changes> {
        (self.flushing.position.generation == self.waiting.position.generation).then_some(&self.flushing)
    }

    /// Makes the latest changes visible to reads.
    pub(super) fn sort(&mut self) {
        // Otherwise they may be shared, and would be copied for nothing.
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
    /// Newer than `values`, the oldest first.
    unsorted: Vec<(Slice, Option<Versioned>)>,
    /// The client table before the first of `client_updates`.
    clients: ClientTable,
    /// With the entries that made them. Only a flush or a snapshot needs the resulting records.
    client_updates: Vec<(EntryId, ClientUpdate)>,
    /// In milliseconds since the Unix epoch.
    deadlines: Rows<u64>,
    /// The same. Its only key is empty.
    clock: Rows<u64>,
    /// Rolled-back entries.
    pub(super) quarantined: BTreeMap<EntryId, Payload>,
    /// About how much memory all of this takes. 0 if nothing was applied. A key that changes again counts again: that
    /// is simple, and too much rather than too little.
    pub(super) bytes: usize,
}

impl Changes {
    pub(super) fn at(position: Position) -> Changes {
        Changes {
            position,
            ..Changes::default()
        }
    }

    /// The entry `version` has changed a key's value.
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

    /// The entry `id` is about to make `update` in `table`.
    pub(super) fn update_clients(&mut self, id: EntryId, update: ClientUpdate, table: &ClientTable) {
        // The copy does not count: the table has its own bound, and a large one would cause a flush for each write.
        if self.client_updates.is_empty() {
            self.clients.clone_from(table);
        }
        self.bytes += size_of_val(&(id, update));
        self.client_updates.push((id, update));
    }

    fn changed_clients(&self) -> Rows<ClientRecord> {
        let (mut table, mut changed) = (self.clients.clone(), BTreeSet::new());
        for (id, update) in &self.client_updates {
            table.apply(*id, update);
            changed.extend(update.clients(*id));
        }
        let row = |client| (encode_id(client).into(), table.get(client).cloned());
        changed.into_iter().map(row).collect()
    }

    /// The changed rows of one kind, from the key `from` on.
    pub(super) fn encoded(&self, partition: Partition, kind: u8, from: Bound<&[u8]>) -> Encoded<'_> {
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
) -> Encoded<'a> {
    let rows = rows.range::<[u8], _>((from, Bound::Unbounded));
    Box::new(rows.map(move |(key, row)| {
        (
            encode_key(key).into(),
            row.as_ref().map(|row| encode_row(row).into()),
        )
    }))
}
