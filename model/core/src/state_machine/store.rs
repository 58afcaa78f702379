//! The interface between the protocol and a key-value store.

use crate::{
    Bytes, Change, ClientTable, ClientUpdate, Deadlines, Entry, EntryId, Refusal, Scan, ScanPage,
    SnapshotData, Versioned,
};

/// The data that committed entries change. The protocol, not the store, decides what each entry does.
///
/// The store's disk may lag behind: recovery applies again what the log still holds, or installs a snapshot
/// again. The store is never ahead of the durable log, because only durable entries are applied.
pub trait Store {
    /// The last entry that was applied, or [`EntryId::ZERO`]. It is stored atomically with the data.
    fn applied(&self) -> EntryId;

    /// Makes the changes of the entry `id`, which follows [`Store::applied`]: `changes` in order, the update
    /// of the client table, and the partition's clock. After a crash, the store has all of them or none. `id`
    /// becomes the version of the keys that have a value.
    fn apply(&mut self, id: EntryId, changes: &[Change], client: Option<ClientUpdate>, clock_ms: u64);

    /// The value and version of `key`.
    fn get(&self, key: &Bytes) -> Option<Versioned>;

    /// As [`Store::get`], for a client's read. A store that cannot read the key refuses, and the client asks another
    /// replica.
    fn try_get(&self, key: &Bytes) -> Result<Option<Versioned>, Refusal> {
        Ok(self.get(key))
    }

    /// Whether the store has *halted*, because [`Store::get`] or [`Store::version`] could not read a key. The
    /// replica then applies no entry and answers no client, but it still logs and votes. A snapshot ends the
    /// halt. The store's owner may end it, too. The next input must then not be a request, because the
    /// replica first has to apply the waiting entries.
    fn has_halted(&self) -> bool {
        false
    }

    /// The keys that `scan` includes, with their values and versions.
    fn scan(&self, scan: &Scan) -> ScanPage;

    /// The version of `key`.
    fn version(&self, key: &Bytes) -> Option<EntryId> {
        self.get(key).map(|found| found.version)
    }

    /// The client table.
    fn clients(&self) -> &ClientTable;

    /// The latest time in an applied entry, in milliseconds since the Unix epoch; 0 if none has one.
    fn clock_ms(&self) -> u64;

    /// When keys expire, in the applied state.
    fn deadlines(&self) -> &Deadlines;

    /// A snapshot of everything but the quarantine, as of [`Store::applied`].
    fn snapshot(&self) -> SnapshotData;

    /// Replaces all data but the quarantine by a snapshot that ends with `applied`. A store goes back only if its
    /// replica is removed from its group: then `applied` is [`EntryId::ZERO`], and the snapshot is inline and
    /// empty.
    fn install(&mut self, applied: EntryId, state: &SnapshotData);

    /// Whether the store holds all the data of the snapshot [`SnapshotData::Stored`]`(name)`. Recovery asks
    /// before it installs such a snapshot. The default, `true`, is for a store that cannot check.
    fn has_snapshot(&self, _name: u64) -> bool {
        true
    }

    /// Stores truncated entries beside the data. Some of them may already be in quarantine.
    fn quarantine(&mut self, entries: Vec<Entry>);

    /// The entries in quarantine from `from` on, in the order of their ids: at most `count_max`, at most
    /// `bytes_max` in sum, but at least one if there is one.
    fn quarantined(&self, from: EntryId, count_max: usize, bytes_max: usize) -> Vec<Entry>;
}
