//! A store in memory that halts, as the server's does, when an entry depends on a key that it cannot read.

use katakv_core::{
    Bytes, Change, ClientTable, ClientUpdate, Deadlines, Entry, EntryId, MemStore, Refusal, Scan, ScanPage,
    SnapshotData, Store, Versioned,
};
use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Clone, Debug, Default, PartialEq, Hash)]
pub(super) struct FallibleStore {
    data: MemStore,
    pub(super) is_unreadable: bool,
    has_halted: Flag,
}

impl FallibleStore {
    pub(super) fn resume(&mut self) {
        self.has_halted = Flag::default();
    }
}

impl Store for FallibleStore {
    fn get(&self, key: &Bytes) -> Option<Versioned> {
        self.try_get(key).unwrap_or_else(|_| {
            self.has_halted.0.store(true, Ordering::Relaxed);
            None
        })
    }

    fn try_get(&self, key: &Bytes) -> Result<Option<Versioned>, Refusal> {
        match self.is_unreadable {
            true => Err(Refusal::Damaged),
            false => self.data.try_get(key),
        }
    }

    fn has_halted(&self) -> bool {
        self.has_halted.get()
    }

    fn install(&mut self, applied: EntryId, state: &SnapshotData) {
        self.resume();
        self.data.install(applied, state);
    }

    fn applied(&self) -> EntryId {
        self.data.applied()
    }

    fn apply(&mut self, id: EntryId, changes: &[Change], client: Option<ClientUpdate>, clock_ms: u64) {
        self.data.apply(id, changes, client, clock_ms);
    }

    fn scan(&self, scan: &Scan) -> ScanPage {
        self.data.scan(scan)
    }

    fn clients(&self) -> &ClientTable {
        self.data.clients()
    }

    fn clock_ms(&self) -> u64 {
        self.data.clock_ms()
    }

    fn deadlines(&self) -> &Deadlines {
        self.data.deadlines()
    }

    fn snapshot(&self) -> SnapshotData {
        self.data.snapshot()
    }

    fn quarantine(&mut self, entries: Vec<Entry>) {
        self.data.quarantine(entries);
    }

    fn quarantined(&self, from: EntryId, count_max: usize, bytes_max: usize) -> Vec<Entry> {
        self.data.quarantined(from, count_max, bytes_max)
    }
}

/// A `bool` with interior mutability. [`Store::get`] must set it through a shared reference, and it is atomic
/// because Stateright's states must be `Sync`.
#[derive(Debug, Default)]
struct Flag(AtomicBool);

impl Flag {
    fn get(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

impl Clone for Flag {
    fn clone(&self) -> Flag {
        Flag(self.get().into())
    }
}

impl PartialEq for Flag {
    fn eq(&self, other: &Flag) -> bool {
        self.get() == other.get()
    }
}

impl Hash for Flag {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.get().hash(state);
    }
}
