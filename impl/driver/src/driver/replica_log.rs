//! The log of a server's replica. It keeps the entries that are not compacted in memory, and the epoch
//! history of all entries.
//!
//! [`ReplicaLog`] implements [`Log`] exactly as the model checker's `MemLog` does, and a test compares the
//! two. It never touches the disk: after a restart, its content comes from the WAL. Its memory grows with the
//! log, and shrinks with each compaction.
//!
//! The type implements neither `Clone` nor `Eq` nor `Hash`, so that no code copies or compares a whole log by
//! accident.

use katakv_core::{Entry, EntryId, Epoch, EpochHistory, Index, Log, bounded};

/// The log of one partition.
#[derive(Debug, Default)]
pub struct ReplicaLog {
    entries: Vec<Entry>,
    /// The total size of `entries`, by [`Entry::bytes`].
    bytes: usize,
    /// Maps each index to its epoch. The time of a lookup depends on the number of epochs, not of entries.
    epoch_history: EpochHistory,
    compacted: EntryId,
}

impl ReplicaLog {
    /// Returns how many of `entries` have an index up to `index`, or `None` if `index` is before the last
    /// compacted entry.
    fn offset(&self, index: Index) -> Option<usize> {
        let offset = index.0.checked_sub(self.compacted.index.0)?;
        // An index beyond the address space is beyond the end of any log.
        Some(usize::try_from(offset).unwrap_or(usize::MAX))
    }

    /// The size of the log's entries in memory, by [`Entry::bytes`]. Their encoding may be much shorter.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The last entry that can be compacted if the log keeps about `bytes` of entries, for followers that are
    /// slightly behind.
    pub fn compaction_point(&self, bytes: usize) -> Index {
        self.bytes_back_from(self.last().index, bytes)
    }

    /// Returns the index that lies about `bytes` of entries before `index`. Goes back no further than the
    /// last compacted entry.
    pub fn bytes_back_from(&self, index: Index, bytes: usize) -> Index {
        let mut left = bytes;
        let before = self.entries.iter().take(self.offset(index).unwrap_or(0));
        let kept = before.rev().take_while(|entry| {
            let fits = entry.bytes() <= left;
            left = left.saturating_sub(entry.bytes());
            fits
        });
        Index(index.0 - kept.count() as u64)
    }
}

impl Log for ReplicaLog {
    fn last(&self) -> EntryId {
        self.epoch_history.last()
    }

    fn epoch_at(&self, index: Index) -> Option<Epoch> {
        self.epoch_history.epoch_at(index)
    }

    fn last_of_epoch(&self, epoch: Epoch) -> Option<Index> {
        self.epoch_history.last_of_epoch(epoch)
    }

    fn has_forgotten(&self, id: EntryId) -> bool {
        self.epoch_history.has_forgotten(id)
    }

    fn compacted(&self) -> EntryId {
        self.compacted
    }

    fn epoch_history(&self, to: Index) -> EpochHistory {
        self.epoch_history.up_to(to)
    }

    fn entry(&self, index: Index) -> Option<&Entry> {
        self.entries.get(self.offset(index)?.checked_sub(1)?)
    }

    fn entries_after(&self, after: Index, count_max: usize, bytes_max: usize) -> Vec<Entry> {
        let rest = self.offset(after).and_then(|offset| self.entries.get(offset..));
        let rest = rest.unwrap_or_default();
        bounded(rest.iter(), count_max, bytes_max)
    }

    fn append(&mut self, entry: Entry) {
        self.epoch_history.append(entry.id);
        self.bytes += entry.bytes();
        self.entries.push(entry);
    }

    fn truncate_after(&mut self, after: Index) {
        let kept = self
            .offset(after)
            .expect("compacted entries are committed, so they are never truncated");
        self.epoch_history.truncate_after(after);
        let truncated = self.entries.get(kept..).unwrap_or_default();
        self.bytes -= truncated.iter().map(Entry::bytes).sum::<usize>();
        self.entries.truncate(kept);
    }

    fn rebase(&mut self, base: EpochHistory) {
        let last = base.last();
        match self.offset(last.index) {
            Some(dropped) if self.epoch_history.epoch_at(last.index) == Some(last.epoch) => {
                self.entries.drain(..dropped);
            }
            _ => self.entries.clear(),
        }
        // Gives memory back, but keeps room to grow.
        self.entries.shrink_to(2 * self.entries.len());
        self.epoch_history = base;
        self.compacted = last;
        self.bytes = 0;
        for entry in &self.entries {
            self.epoch_history.append(entry.id);
            self.bytes += entry.bytes();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_codec as codec;
    use katakv_core::{MemLog, Op, Payload};
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    fn assert_same(log: &ReplicaLog, model: &MemLog, random: &mut StdRng) {
        assert_eq!(log.last(), model.last());
        assert_eq!(log.compacted(), model.compacted());
        assert_eq!(log.bytes(), model.all().iter().map(Entry::bytes).sum::<usize>());
        let compacted = model.compacted().index;
        assert_eq!(log.epoch_history(compacted), model.epoch_history(compacted));
        let end = model.last().index.0 + 2;
        for index in (0..end).map(Index).chain([Index(u64::MAX)]) {
            assert_eq!(log.epoch_at(index), model.epoch_at(index), "{index}");
            assert_eq!(log.entry(index), model.entry(index), "{index}");
            let (count, bytes) = (random.random_range(0..5), random.random_range(0..400));
            assert_eq!(
                log.entries_after(index, count, bytes),
                model.entries_after(index, count, bytes)
            );
        }
        for epoch in (0..model.last().epoch.0 + 2).map(Epoch) {
            assert_eq!(log.last_of_epoch(epoch), model.last_of_epoch(epoch), "{epoch}");
        }
    }

    #[test]
    fn compaction_keeps_as_many_entries_as_fit() {
        let mut log = ReplicaLog::default();
        let entry = |index| Entry {
            id: EntryId::new(Epoch(1), Index(index)),
            payload: Payload::Barrier,
        };
        (1..=9).for_each(|index| log.append(entry(index)));
        let bytes = entry(1).bytes();
        for (room, last) in [
            (0, 9),
            (bytes - 1, 9),
            (bytes, 8),
            (3 * bytes + 1, 6),
            (99 * bytes, 0),
        ] {
            assert_eq!(log.compaction_point(room), Index(last), "{room} bytes");
        }
        log.rebase(log.epoch_history(Index(4)));
        assert_eq!(log.compaction_point(99 * bytes), Index(4));
    }

    #[test]
    fn what_a_compaction_keeps_can_be_read_after_any_number_of_elections() {
        let mut epoch_history = EpochHistory::default();
        for number in 1..=600_000 {
            epoch_history.append(EntryId::new(Epoch(number), Index(number)));
        }
        let kept = epoch_history.up_to(epoch_history.last().index);
        let decoded: EpochHistory = codec::decode(&codec::encode(&kept)).unwrap();
        assert!(decoded == kept);
    }

    #[test]
    fn it_equals_the_checkers_log_after_any_appends_truncations_and_compactions() {
        for seed in 0..20 {
            let mut random = StdRng::seed_from_u64(seed);
            let (mut log, mut model) = (ReplicaLog::default(), MemLog::default());
            for _ in 0..100 {
                let (last, compacted) = (model.last(), model.compacted().index.0);
                if random.random_ratio(1, 20) {
                    // Sometimes a leader's log is longer than this one.
                    let mut base = model.epoch_history(Index(random.random_range(compacted..=last.index.0)));
                    if random.random_ratio(1, 3) {
                        let epoch = Epoch(base.last().epoch.0 + 1);
                        base.append(EntryId::new(epoch, base.last().index.next()));
                    }
                    log.rebase(base.clone());
                    model.rebase(base);
                } else if random.random_ratio(1, 6) {
                    let after = Index(random.random_range(compacted..=last.index.0 + 1));
                    log.truncate_after(after);
                    model.truncate_after(after);
                } else {
                    let epoch = Epoch(last.epoch.0.max(1) + u64::from(random.random_ratio(1, 4)));
                    let key = vec![b'k'; random.random_range(0..100)].into();
                    let entry = Entry {
                        id: EntryId::new(epoch, last.index.next()),
                        payload: Payload::Op(Op::Delete { key }),
                    };
                    log.append(entry.clone());
                    model.append(entry);
                }
                assert_same(&log, &model, &mut random);
            }
        }
    }
}
