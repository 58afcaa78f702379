//! The store of a replayed replica. It is in memory, and can return its content as of every applied entry.
//!
//! No input has the content of a received snapshot, which travels separately from the messages. So the replay
//! provides what the sender's store held.

use katakv_core::{
    Bytes, Change, ClientTable, ClientUpdate, Deadlines, Entry, EntryId, MemStore, Scan, ScanPage,
    SnapshotData, Store, StoreData, Versioned,
};
use std::cell::RefCell;
use std::collections::BTreeMap;

/// The name of every sent snapshot. Only the receiver's own name for it is recorded.
const SENT_SNAPSHOT_NAME: SnapshotData = SnapshotData::Stored(0);

#[derive(Clone, Debug, Default)]
pub struct RewindableStore {
    /// The store's content at the beginning, or after its last installed snapshot.
    base: MemStore,
    /// The arguments of each [`Store::apply`] since `base`.
    applied: Vec<(EntryId, Vec<Change>, Option<ClientUpdate>, u64)>,
    now: MemStore,
    /// The content of received snapshots, by their names in the replica's own store.
    received: RefCell<BTreeMap<u64, StoreData>>,
}

impl RewindableStore {
    pub fn new(now: MemStore) -> RewindableStore {
        RewindableStore {
            base: now.clone(),
            now,
            ..RewindableStore::default()
        }
    }

    pub fn now(&self) -> &MemStore {
        &self.now
    }

    /// Provides the content of a snapshot that the replica is about to receive.
    pub fn add_received(&self, snapshot: &SnapshotData, data: StoreData) {
        if let SnapshotData::Stored(name) = snapshot {
            self.received.borrow_mut().insert(*name, data);
        }
    }

    pub fn received_snapshot(&self, snapshot: &SnapshotData) -> Option<StoreData> {
        match snapshot {
            SnapshotData::Stored(name) => self.received.borrow().get(name).cloned(),
            SnapshotData::Inline(_) => None,
        }
    }

    /// Returns the store as it was when it had applied `at`. `None` if it never was at that entry.
    pub fn as_of(&self, at: EntryId) -> Option<MemStore> {
        if at == self.now.applied() {
            return Some(self.now.clone());
        }
        let mut store = self.base.clone();
        for (id, changes, client, clock_ms) in &self.applied[..self.count_up_to(at)?] {
            store.apply(*id, changes, *client, *clock_ms);
        }
        Some(store)
    }

    /// Returns the store after a restart that has kept this quarantine, and what was applied up to `at`. The
    /// result remembers its earlier states, because the next restart may go further back.
    pub fn restarted(&self, at: EntryId, quarantine: Vec<Entry>) -> Option<RewindableStore> {
        let data = self.as_of(at)?.contents().clone();
        Some(RewindableStore {
            base: self.base.clone(),
            applied: self.applied[..self.count_up_to(at)?].to_vec(),
            now: MemStore::new(at, data, quarantine),
            ..RewindableStore::default()
        })
    }

    /// How many of the applied entries lead to `at`.
    fn count_up_to(&self, at: EntryId) -> Option<usize> {
        match self.applied.iter().position(|(id, ..)| *id == at) {
            Some(position) => Some(position + 1),
            None => (at == self.base.applied()).then_some(0),
        }
    }
}

impl Store for RewindableStore {
    fn applied(&self) -> EntryId {
        self.now.applied()
    }

    fn apply(&mut self, id: EntryId, changes: &[Change], client: Option<ClientUpdate>, clock_ms: u64) {
        self.now.apply(id, changes, client, clock_ms);
        self.applied.push((id, changes.to_vec(), client, clock_ms));
    }

    fn get(&self, key: &Bytes) -> Option<Versioned> {
        self.now.get(key)
    }

    fn scan(&self, scan: &Scan) -> ScanPage {
        self.now.scan(scan)
    }

    fn clients(&self) -> &ClientTable {
        self.now.clients()
    }

    fn clock_ms(&self) -> u64 {
        self.now.clock_ms()
    }

    fn deadlines(&self) -> &Deadlines {
        self.now.deadlines()
    }

    fn snapshot(&self) -> SnapshotData {
        SENT_SNAPSHOT_NAME
    }

    fn install(&mut self, applied: EntryId, snapshot: &SnapshotData) {
        let received = match snapshot {
            SnapshotData::Stored(name) => self.received.get_mut().remove(name),
            SnapshotData::Inline(_) => (applied == EntryId::ZERO).then(StoreData::default),
        };
        let data = received.expect("its content was added before the step");
        let quarantine = self.now.in_quarantine().to_vec();
        self.now = MemStore::new(applied, data, quarantine);
        self.base = self.now.clone();
        self.applied.clear();
    }

    fn quarantine(&mut self, entries: Vec<Entry>) {
        self.now.quarantine(entries);
    }

    fn quarantined(&self, from: EntryId, count_max: usize, bytes_max: usize) -> Vec<Entry> {
        self.now.quarantined(from, count_max, bytes_max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(index: u64) -> EntryId {
        EntryId::new(katakv_core::Epoch(1), katakv_core::Index(index))
    }

    #[test]
    fn it_knows_its_clock_as_of_each_applied_entry() {
        let mut store = RewindableStore::default();
        for index in 1..=3 {
            store.apply(id(index), &[], None, 10 * index);
        }
        assert_eq!(store.clock_ms(), 30);
        let clocks = [1, 2, 3, 4].map(|index| Some(store.as_of(id(index))?.clock_ms()));
        assert_eq!(clocks, [Some(10), Some(20), Some(30), None]);
    }

    #[test]
    fn it_knows_each_received_snapshot_by_its_name() {
        let store = RewindableStore::default();
        let data = StoreData {
            clock_ms: 7,
            ..StoreData::default()
        };
        store.add_received(&SnapshotData::Stored(1), data.clone());
        let found = [1, 2].map(|name| store.received_snapshot(&SnapshotData::Stored(name)));
        assert_eq!(found, [Some(data), None]);
    }
}
