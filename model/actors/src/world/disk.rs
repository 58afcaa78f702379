//! A replica's disk: which records are synced, and which a crash may still lose.

use crate::world::digest::Digest;
use katakv_core::{EntryId, HardState, MemLog, NodeId, Payload, Record, Recovery, Snapshot};
use std::collections::{BTreeMap, VecDeque};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// A disk, as one ordered sequence of records. The synced records are kept as the state that recovery builds
/// from them. The unsynced ones wait in a queue, oldest first, and a crash keeps any prefix of them.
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

/// How many synced records a disk needs before one can be damaged. The damaged record must not be the last
/// one, or it would look like a torn tail.
pub(crate) const DAMAGE_DEPTH: u8 = 2;

impl Disk {
    /// An empty disk. `quarantine` is as in `Limits`. Any disk can be lost as a whole, but only a
    /// `corruptible` one can lose some of its synced records.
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

    /// Rolls the disk back by `records` synced records, and drops the unsynced ones. Returns what recovery
    /// then finds.
    pub(crate) fn roll_back(&mut self, records: u8) -> Option<Recovery<MemLog>> {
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

    /// Simulates a crash that keeps the oldest `keep` unsynced records and drops the rest. Returns what
    /// recovery then finds.
    pub(crate) fn crash(&mut self, keep: usize) -> Recovery<MemLog> {
        self.sync(keep);
        self.unsynced.clear();
        self.synced.clone()
    }

    /// The disk's digest with the replicas renamed. Only votes contain replica ids.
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
