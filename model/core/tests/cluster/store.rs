//! A store in memory whose keys can become unreadable.

use katakv_core::*;
use serde::{Deserialize, Serialize};
use std::cell::Cell;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FallibleStore {
    /// What the store holds, whether or not it can read that.
    pub intact: MemStore,
    is_damaged: Cell<bool>,
    has_halted: Cell<bool>,
}

impl FallibleStore {
    pub fn new(intact: MemStore) -> FallibleStore {
        FallibleStore {
            intact,
            ..FallibleStore::default()
        }
    }

    /// Makes every key unreadable until the next snapshot or restart.
    pub fn damage(&self) {
        self.is_damaged.set(true);
    }
}

impl Store for FallibleStore {
    fn get(&self, key: &Bytes) -> Option<Versioned> {
        self.try_get(key).unwrap_or_else(|_| {
            self.has_halted.set(true);
            None
        })
    }

    fn try_get(&self, key: &Bytes) -> Result<Option<Versioned>, Refusal> {
        match self.is_damaged.get() {
            true => Err(Refusal::Damaged),
            false => self.intact.try_get(key),
        }
    }

    fn has_halted(&self) -> bool {
        self.has_halted.get() || self.intact.has_halted()
    }

    fn install(&mut self, applied: EntryId, state: &SnapshotData) {
        self.is_damaged.set(false);
        self.has_halted.set(false);
        self.intact.install(applied, state);
    }

    fn applied(&self) -> EntryId {
        self.intact.applied()
    }

    fn apply(&mut self, id: EntryId, changes: &[Change], client: Option<ClientUpdate>, clock_ms: u64) {
        self.intact.apply(id, changes, client, clock_ms);
    }

    fn scan(&self, scan: &Scan) -> ScanPage {
        self.intact.scan(scan)
    }

    fn clients(&self) -> &ClientTable {
        self.intact.clients()
    }

    fn clock_ms(&self) -> u64 {
        self.intact.clock_ms()
    }

    fn deadlines(&self) -> &Deadlines {
        self.intact.deadlines()
    }

    fn snapshot(&self) -> SnapshotData {
        self.intact.snapshot()
    }

    fn has_snapshot(&self, name: u64) -> bool {
        self.intact.has_snapshot(name)
    }

    fn quarantine(&mut self, entries: Vec<Entry>) {
        self.intact.quarantine(entries);
    }

    fn quarantined(&self, from: EntryId, count_max: usize, bytes_max: usize) -> Vec<Entry> {
        self.intact.quarantined(from, count_max, bytes_max)
    }
}
