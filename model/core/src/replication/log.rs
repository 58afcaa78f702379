//! The interface between the protocol and a log.

use crate::{Entry, EntryId, Epoch, EpochHistory, Index};

/// A partition's log, as the protocol sees it. Changes take effect in memory at once. The log does not know
/// what is durable: `Input::Synced` reports that.
///
/// Invariants: indexes are consecutive from 1. Epochs never decrease along the log, so the entries of one
/// epoch are one run. The entries up to [`Log::compacted`] are dropped, but their epoch history is kept:
/// questions about epochs get the same answers as before, except about the oldest epochs of a very long
/// history.
pub trait Log {
    /// The last entry, or [`EntryId::ZERO`].
    fn last(&self) -> EntryId;

    /// The epoch of the entry at `index`: `Some(Epoch::ZERO)` for index 0, `None` beyond the end.
    fn epoch_at(&self, index: Index) -> Option<Epoch>;

    /// The last entry of `epoch`, if it has any.
    fn last_of_epoch(&self, epoch: Epoch) -> Option<Index>;

    /// Whether the log may have had the entry `id`, but can no longer tell, because too many epochs have
    /// followed.
    fn has_forgotten(&self, id: EntryId) -> bool;

    /// The last entry that is dropped, or [`EntryId::ZERO`].
    fn compacted(&self) -> EntryId;

    /// The epoch history of the log up to `to`.
    fn epoch_history(&self, to: Index) -> EpochHistory;

    /// The entry at `index`, if it exists and is not dropped.
    fn entry(&self, index: Index) -> Option<&Entry>;

    /// The entries after `after`: at most `count_max`, at most `bytes_max` in sum, but at least one if there
    /// is one. None if the next one is dropped.
    fn entries_after(&self, after: Index, count_max: usize, bytes_max: usize) -> Vec<Entry>;

    /// Appends the next entry. Its index follows the last one's.
    fn append(&mut self, entry: Entry);

    /// Truncates everything after `after`, which must not lie before the last dropped entry.
    fn truncate_after(&mut self, after: Index);

    /// Lets the log begin after the last entry of `base`. If the log has that entry, it keeps the later
    /// entries. Otherwise it drops all entries (Raft §7, steps 6 and 7 of InstallSnapshot).
    fn rebase(&mut self, base: EpochHistory);
}

/// The last index, not beyond `up_to`, whose epoch is at most `epoch`. Epochs never decrease along a log, so
/// a binary search finds it. The search must be cheap, because a peer's message can trigger it.
pub(crate) fn last_up_to_epoch(log: &impl Log, epoch: Epoch, up_to: Index) -> Index {
    let mut found = Index::ZERO;
    let mut end = up_to;
    while found < end {
        let middle = Index(found.0 + (end.0 - found.0).div_ceil(2));
        if log.epoch_at(middle).is_some_and(|at_middle| at_middle <= epoch) {
            found = middle;
        } else {
            end = middle.previous();
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemLog;

    #[test]
    fn the_last_index_of_an_epoch_or_an_earlier_one() {
        let log = MemLog::of_barriers(&[(1, 1), (1, 2), (3, 3), (4, 4), (4, 5)]);
        for (epoch, up_to, expected) in [
            (0, 5, 0),
            (1, 5, 2),
            (2, 5, 2),
            (3, 5, 3),
            (4, 5, 5),
            (9, 4, 4),
            (1, 1, 1),
            (1, 0, 0),
        ] {
            let found = last_up_to_epoch(&log, Epoch(epoch), Index(up_to));
            assert_eq!(found, Index(expected), "{epoch} up to {up_to}");
        }
    }
}
