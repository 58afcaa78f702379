//! The log that the checker explores: a small, ordinary value with `Clone`, `Eq` and `Hash`.

use crate::{Entry, EntryId, Epoch, EpochHistory, Index, Log};
use serde::{Deserialize, Serialize};

/// A log in memory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct MemLog {
    /// The epoch history of the dropped entries.
    base: EpochHistory,
    entries: Vec<Entry>,
}

impl MemLog {
    /// Every entry that is not dropped.
    pub fn all(&self) -> &[Entry] {
        &self.entries
    }

    /// How many of the kept entries have an index up to `index`. `None` if `index` lies before the beginning
    /// of the log.
    fn place(&self, index: Index) -> Option<usize> {
        let place = index.0.checked_sub(self.base.last().index.0)?;
        // An index beyond the address space is beyond the end of any log.
        Some(usize::try_from(place).unwrap_or(usize::MAX))
    }

    /// A log of barriers with these epochs and indexes.
    #[cfg(test)]
    pub(crate) fn of_barriers(ids: &[(u64, u64)]) -> MemLog {
        let mut log = MemLog::default();
        for (epoch, index) in ids {
            log.append(Entry {
                id: EntryId::new(Epoch(*epoch), Index(*index)),
                payload: crate::Payload::Barrier,
            });
        }
        log
    }
}

impl Log for MemLog {
    #[inline]
    fn last(&self) -> EntryId {
        self.entries.last().map_or(self.base.last(), |entry| entry.id)
    }

    #[inline]
    fn epoch_at(&self, index: Index) -> Option<Epoch> {
        let dropped = self.base.epoch_at(index);
        dropped.or_else(|| self.entry(index).map(|entry| entry.id.epoch))
    }

    fn last_of_epoch(&self, epoch: Epoch) -> Option<Index> {
        let mut latest_first = self.entries.iter().rev();
        let found = latest_first.find(|entry| entry.id.epoch == epoch);
        found
            .map(|entry| entry.id.index)
            .or_else(|| self.base.last_of_epoch(epoch))
    }

    fn has_forgotten(&self, id: EntryId) -> bool {
        self.base.has_forgotten(id)
    }

    #[inline]
    fn compacted(&self) -> EntryId {
        self.base.last()
    }

    fn epoch_history(&self, to: Index) -> EpochHistory {
        let mut epoch_history = self.base.clone();
        let mut rest = &self.entries[..];
        while let Some(first) = rest.first() {
            let (run, later) = rest.split_at(rest.partition_point(|entry| entry.id.epoch == first.id.epoch));
            epoch_history.append_run(first.id, run.len());
            rest = later;
        }
        epoch_history.up_to(to)
    }

    #[inline]
    fn entry(&self, index: Index) -> Option<&Entry> {
        self.entries.get(self.place(index)?.checked_sub(1)?)
    }

    fn entries_after(&self, after: Index, count_max: usize, bytes_max: usize) -> Vec<Entry> {
        let rest = self.place(after).and_then(|place| self.entries.get(place..));
        bounded(rest.unwrap_or_default().iter(), count_max, bytes_max)
    }

    fn append(&mut self, entry: Entry) {
        let next = self.last().index.next();
        assert_eq!(entry.id.index, next, "entries are consecutive");
        self.entries.push(entry);
    }

    fn truncate_after(&mut self, after: Index) {
        let kept = self.place(after).expect("dropped entries are not truncated");
        self.entries.truncate(kept);
    }

    fn rebase(&mut self, base: EpochHistory) {
        let last = base.last();
        let dropped = match self.place(last.index) {
            Some(dropped) if self.epoch_at(last.index) == Some(last.epoch) => dropped,
            _ => self.entries.len(),
        };
        self.entries.drain(..dropped);
        self.base = base;
    }
}

/// The first of `entries` that fit both bounds, and at least one if there is one. So an entry larger than the
/// bound is sent alone rather than never.
pub fn bounded<'a>(
    entries: impl Iterator<Item = &'a Entry>,
    count_max: usize,
    bytes_max: usize,
) -> Vec<Entry> {
    let mut bytes = 0;
    entries
        .take(count_max.max(1))
        .enumerate()
        .take_while(|(place, entry)| {
            bytes += entry.bytes();
            *place == 0 || bytes <= bytes_max
        })
        .map(|(_, entry)| entry.clone())
        .collect()
}
