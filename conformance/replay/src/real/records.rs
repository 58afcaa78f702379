//! Tracks which records of a real log a crash can lose: those of one partition that are appended and not
//! synced.

use katakv_core::Epoch;
use katakv_storage::wal::Appended;
use std::collections::VecDeque;

/// The records of a partition since the trace began, or since the disk was lost.
#[derive(Clone, Default)]
pub struct Records {
    /// The unsynced records, oldest first. Each has the epoch that it stores, if it stores one.
    unsynced: VecDeque<(Option<Appended>, Option<Epoch>)>,
    /// The synced records, oldest first. Each has the epoch that was durable once the record was synced.
    synced: Vec<(Option<Appended>, Epoch)>,
    /// The last synced record of an earlier trace.
    earlier: Option<Appended>,
    /// Whether the replica was rebuilt. Its first record was synced before it started.
    is_rebuilt: bool,
    /// How many records were left after the disk's last rollback. No later rollback goes below that, because
    /// the model knows no earlier state.
    floor: usize,
}

impl Records {
    /// Adds an unsynced record. Its `position` is `None` if it waits for group commit.
    pub fn append(&mut self, position: Option<Appended>) {
        self.unsynced.push_back((position, None));
    }

    /// Notes that the last appended record stores `epoch`.
    pub fn set_last_epoch(&mut self, epoch: Epoch) {
        if let Some((_, last)) = self.unsynced.back_mut() {
            *last = Some(epoch);
        }
    }

    /// Marks the oldest `count` unsynced records as synced, or all of them if there are fewer.
    pub fn mark_durable(&mut self, count: usize) {
        let count = count.min(self.unsynced.len());
        for (position, epoch) in self.unsynced.drain(..count) {
            let before = self.synced.last().map_or(Epoch::ZERO, |(_, epoch)| *epoch);
            self.synced.push((position, epoch.unwrap_or(before)));
        }
    }

    /// Drops the unsynced records, as a crash does, and returns their positions.
    pub fn drop_unsynced(&mut self) -> Vec<Appended> {
        self.unsynced
            .drain(..)
            .filter_map(|(position, _)| position)
            .collect()
    }

    /// Rolls the disk back by `records` synced records. Returns all lost records, including the unsynced
    /// ones, oldest first.
    pub fn roll_back(&mut self, records: usize) -> Vec<Appended> {
        let kept = self.synced.len().saturating_sub(records);
        let mut lost: Vec<Appended> = self
            .synced
            .drain(kept..)
            .filter_map(|(position, _)| position)
            .collect();
        lost.extend(self.drop_unsynced());
        self.floor = kept;
        lost
    }

    /// Whether a rollback by `records` synced records also loses the first record of a rebuild.
    pub fn loses_rebuild(&self, records: usize) -> bool {
        self.is_rebuilt && records > self.synced.len()
    }

    /// Whether the disk can roll back by `records` synced records.
    pub fn can_roll_back(&self, records: usize) -> bool {
        self.synced.len() >= self.floor + records
    }

    /// Forgets all records, because the disk is lost and the replica is rebuilt.
    pub fn rebuild(&mut self) {
        *self = Records {
            is_rebuilt: true,
            ..Records::default()
        };
    }

    /// Begins the next trace, in a new partition. Marks all earlier records as synced.
    pub fn begin(&mut self) {
        self.mark_durable(usize::MAX);
        *self = Records {
            earlier: self.last_synced(),
            ..Records::default()
        };
    }

    /// How many records are appended and not synced.
    pub fn unsynced(&self) -> usize {
        self.unsynced.len()
    }

    /// The last synced record, of any partition.
    pub fn last_synced(&self) -> Option<Appended> {
        self.synced
            .last()
            .and_then(|(position, _)| *position)
            .or(self.earlier)
    }

    /// The number of synced records, and the epoch that they store.
    pub fn durable(&self) -> (usize, Epoch) {
        let epoch = self.synced.last().map_or(Epoch::ZERO, |(_, epoch)| *epoch);
        (self.synced.len() + usize::from(self.is_rebuilt), epoch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECORD: Appended = Appended {
        lsn: katakv_storage::wal::Lsn(1),
        segment: 1,
        start: 0,
        end: 8,
    };

    /// A crash of the next trace repeats it.
    #[test]
    fn the_last_record_of_an_earlier_trace_is_the_last_synced_one() {
        let mut records = Records::default();
        records.append(Some(RECORD));
        records.begin();
        assert_eq!((records.last_synced(), records.durable().0), (Some(RECORD), 0));
    }

    #[test]
    fn a_rebuilt_replica_begins_with_one_durable_record() {
        let mut records = Records::default();
        records.rebuild();
        assert_eq!(records.durable().0, 1);
    }
}
