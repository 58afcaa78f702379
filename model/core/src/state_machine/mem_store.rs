//! The store that the checker explores: a small, ordinary value with `Clone`, `Eq` and `Hash`.

use crate::{
    Bytes, Change, ClientTable, ClientUpdate, Deadlines, Entry, EntryId, Scan, ScanPage, SnapshotData, Store,
    StoreData, Versioned, bounded,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A store in memory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct MemStore {
    applied: EntryId,
    state: StoreData,
    /// The quarantined entries, in the order of their ids.
    quarantine: Vec<Entry>,
}

impl MemStore {
    /// A store that holds `state` as of `applied`, and a quarantine in the order of the ids.
    pub fn new(applied: EntryId, state: StoreData, quarantine: Vec<Entry>) -> MemStore {
        MemStore {
            applied,
            state,
            quarantine,
        }
    }

    /// The store's keys, values and versions.
    pub fn data(&self) -> &BTreeMap<Bytes, Versioned> {
        &self.state.data
    }

    /// Everything in the store except the quarantine.
    pub fn contents(&self) -> &StoreData {
        &self.state
    }

    /// The quarantined entries, in the order of their ids.
    pub fn in_quarantine(&self) -> &[Entry] {
        &self.quarantine
    }

    /// As [`Store::apply`], but calls `replaced` with the key and its previous value for each change.
    pub fn apply_reporting_replaced(
        &mut self,
        id: EntryId,
        changes: &[Change],
        client: Option<ClientUpdate>,
        clock_ms: u64,
        mut replaced: impl FnMut(&Bytes, Option<Versioned>),
    ) {
        assert_eq!(
            id.index,
            self.applied.index.next(),
            "entries are applied in order, each once"
        );
        for Change {
            key,
            value,
            deadline_ms,
        } in changes
        {
            self.state.deadlines.set(key, *deadline_ms);
            let before = match value {
                Some(value) => {
                    let value = value.clone();
                    let version = id;
                    self.state.data.insert(key.clone(), Versioned { value, version })
                }
                None => self.state.data.remove(key),
            };
            replaced(key, before);
        }
        if let Some(change) = client {
            self.state.clients.apply(id, &change);
        }
        self.state.clock_ms = clock_ms;
        self.applied = id;
    }
}

impl Store for MemStore {
    fn applied(&self) -> EntryId {
        self.applied
    }

    fn apply(&mut self, id: EntryId, changes: &[Change], client: Option<ClientUpdate>, clock_ms: u64) {
        self.apply_reporting_replaced(id, changes, client, clock_ms, |_, _| {});
    }

    fn get(&self, key: &Bytes) -> Option<Versioned> {
        self.state.data.get(key).cloned()
    }

    fn scan(&self, scan: &Scan) -> ScanPage {
        let from = scan
            .after
            .as_ref()
            .max(Some(&scan.prefix))
            .cloned()
            .unwrap_or_default();
        let keys = self.state.data.range(from..);
        let taken = keys
            .take_while(|(key, _)| key.starts_with(&scan.prefix))
            .filter(|(key, _)| scan.takes(key))
            .map(|(key, found)| (key.clone(), found.clone()));
        ScanPage::of(scan, taken)
    }

    fn clients(&self) -> &ClientTable {
        &self.state.clients
    }

    fn clock_ms(&self) -> u64 {
        self.state.clock_ms
    }

    fn deadlines(&self) -> &Deadlines {
        &self.state.deadlines
    }

    fn snapshot(&self) -> SnapshotData {
        SnapshotData::Inline(self.state.clone().into())
    }

    fn install(&mut self, applied: EntryId, state: &SnapshotData) {
        assert!(
            applied.index > self.applied.index || applied == EntryId::ZERO,
            "a store never goes back"
        );
        let SnapshotData::Inline(state) = state else {
            panic!("a store in memory holds its snapshots inline");
        };
        self.applied = applied;
        self.state.clone_from(state);
    }

    /// Always false: an in-memory store receives snapshot data inline, and keeps none under a name.
    fn has_snapshot(&self, _name: u64) -> bool {
        false
    }

    fn quarantine(&mut self, entries: Vec<Entry>) {
        for entry in entries {
            if let Err(place) = self.quarantine.binary_search_by_key(&entry.id, |known| known.id) {
                self.quarantine.insert(place, entry);
            }
        }
    }

    fn quarantined(&self, from: EntryId, count_max: usize, bytes_max: usize) -> Vec<Entry> {
        let place = self.quarantine.partition_point(|entry| entry.id < from);
        bounded(self.quarantine[place..].iter(), count_max, bytes_max)
    }
}
