//! A replica's disk: which records are synced, and which a crash may still take.

use crate::world::digest::Digest;
use katakv_core::{EntryId, HardState, MemLog, NodeId, Payload, Record, Recovery, Snapshot};
use std::collections::{BTreeMap, VecDeque};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// One ordered sequence of records. The synced ones are kept as what recovery makes of them. The others wait,
/// oldest first, and a crash keeps any prefix of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disk {
    synced: Recovery<MemLog>,
    unsynced: VecDeque<Record>,
    /// Why recovery would refuse the synced records, if it would.
    damage: Option<Arc<str>>,
    /// The synced state before each of the last [`DAMAGE_DEPTH`] records, in scopes where synced records may be
    /// damaged or lost.
    earlier: Option<VecDeque<Recovery<MemLog>>>,
}

/// How many synced records there must be, so that the damaged one is not the tail.
pub(crate) const DAMAGE_DEPTH: u8 = 2;

impl Disk {
    /// An empty disk. `quarantine` is as in `Limits`. Only a `corruptible` one may lose synced records, except
    /// all of them.
    pub(crate) fn new(quarantine: bool, corruptible: bool) -> Disk {
        Disk {
            synced: Recovery::new(MemLog::default(), quarantine),
            unsynced: VecDeque::new(),
            damage: None,
            earlier: corruptible.then(VecDeque::new),
        }
    }

    pub(crate) fn synced(&self) -> &Recovery<MemLog> {
        &self.synced
    }

    /// The epoch and vote that survive any crash.
    pub fn hard(&self) -> HardState {
        self.synced.state().0
    }

    /// The log that survives any crash.
    pub fn log(&self) -> &MemLog {
        self.synced.state().1
    }

    /// The leader's snapshot that survives any crash, until the log is compacted again.
    pub fn staged(&self) -> Option<&Snapshot> {
        self.synced.staged()
    }

    /// The truncated entries that survive any crash, until the store's own disk has them.
    pub fn quarantined(&self) -> &BTreeMap<EntryId, Payload> {
        self.synced.quarantined()
    }

    /// The records that are appended and not synced, oldest first.
    pub fn unsynced(&self) -> &VecDeque<Record> {
        &self.unsynced
    }

    /// Whether recovery would refuse the synced records. Correct rules never write such records.
    pub fn damaged(&self) -> bool {
        self.damage.is_some()
    }

    pub(crate) fn damage(&self) -> Option<&str> {
        self.damage.as_deref()
    }

    pub(crate) fn is_corruptible(&self) -> bool {
        self.earlier.is_some()
    }

    /// The synced state before the last `records` synced records, if there were so many.
    pub(crate) fn before(&self, records: u8) -> Option<&Recovery<MemLog>> {
        let earlier = self.earlier.as_ref()?;
        earlier.get(earlier.len().checked_sub(records.into())?)
    }

    /// Goes back to that state, and loses the unsynced records as well. Returns what recovery then finds.
    pub(crate) fn go_back(&mut self, records: u8) -> Option<Recovery<MemLog>> {
        self.synced = self.before(records)?.clone();
        self.unsynced.clear();
        self.earlier = Some(VecDeque::new());
        Some(self.synced.clone())
    }

    pub(crate) fn append(&mut self, record: Record) {
        self.unsynced.push_back(record);
    }

    /// Syncs the oldest `count` records.
    pub(crate) fn sync(&mut self, count: usize) {
        for record in self.unsynced.drain(..count) {
            if let Some(earlier) = &mut self.earlier {
                earlier.push_back(self.synced.clone());
                if earlier.len() > DAMAGE_DEPTH.into() {
                    earlier.pop_front();
                }
            }
            if let Err(why) = self.synced.push(record) {
                self.damage.get_or_insert_with(|| why.to_string().into());
            }
        }
    }

    /// A crash keeps the oldest `keep` unsynced records and drops the rest. Returns what recovery then
    /// finds.
    pub(crate) fn crash(&mut self, keep: usize) -> Recovery<MemLog> {
        self.sync(keep);
        self.unsynced.clear();
        self.synced.clone()
    }

    /// The digest with the replicas renamed. Only votes name them.
    pub(crate) fn digest_renamed(&self, name: impl Fn(NodeId) -> NodeId) -> u64 {
        let renamed = |hard: HardState| HardState {
            vote: hard.vote.map(&name),
            ..hard
        };
        let mut digest = Digest::default();
        for synced in self.earlier.iter().flatten().chain([&self.synced]) {
            let (hard, log) = synced.state();
            (renamed(hard), log, synced.staged()).hash(&mut digest);
        }
        (self.damaged(), self.quarantined(), self.unsynced.len()).hash(&mut digest);
        for record in &self.unsynced {
            (record.hard.map(renamed), &record.tail, &record.base).hash(&mut digest);
        }
        digest.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::Epoch;

    #[test]
    fn disks_differ_if_they_can_go_back_to_different_states() {
        let digest_after = |epochs: [u64; 2]| {
            let mut disk = Disk::new(false, true);
            for epoch in epochs.map(Epoch) {
                let hard = Some(HardState {
                    epoch,
                    ..HardState::default()
                });
                disk.append(Record {
                    hard,
                    ..Record::default()
                });
            }
            disk.sync(2);
            disk.digest_renamed(|node| node)
        };
        assert_ne!(digest_after([1, 3]), digest_after([2, 3]));
    }
}
