//! What an observer knows of a replica's earlier starts. Properties read it; the replica does not.

use crate::world::start::Starts;
use katakv_core::{EntryId, Index, Log, MemLog, Members};

/// It is part of the replica's state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Past {
    /// The id of each rebuild that the replica has begun.
    pub(crate) rebuild_ids: Vec<u64>,
    /// The number of the last loss that it has suffered, among those of all replicas.
    pub(super) loss: u64,
    /// Whether its disk has gone back since its last rebuild began.
    pub(super) has_gone_back: bool,
    /// Whether it has ever restarted, also with another disk. Only kept where disks go back.
    pub(crate) has_crashed: bool,
    /// The sum of the numbers of all its losses. Only the start ids of earlier releases depend on it.
    pub(super) losses_summed: u64,
    pub(super) starts: Starts,
    /// The last group that it knew to be committed before a restart, until it knows that again.
    pub(super) forgotten: Option<(Index, Members)>,
    /// The entries that a leader has replaced, until the disk has one of a later epoch.
    pub(crate) replaced: Vec<EntryId>,
    /// Whether its node knows that the replica is still in the directory of a bootstrap member.
    pub(crate) is_bootstrap_member: bool,
}

fn lacks(log: &MemLog, id: &EntryId) -> bool {
    log.epoch_at(id.index) != Some(id.epoch)
}

impl Past {
    /// A leader's message has made the log `before` into the log `after`.
    pub(super) fn note_replaced(&mut self, before: &MemLog, after: &MemLog) {
        let indexes = (1..=before.last().index.0).rev().map(Index);
        let ids = indexes.filter_map(|index| Some(EntryId::new(before.epoch_at(index)?, index)));
        let gone = ids.take_while(|id| lacks(after, id));
        self.replaced
            .extend(gone.filter(|id| after.last().epoch <= id.epoch));
    }

    /// After each step: an entry that is back, or followed by a later epoch in memory and on the disk, is no longer missed.
    pub(super) fn settle(&mut self, log: &MemLog, synced: &MemLog) {
        let epoch = synced.last().epoch.min(log.last().epoch);
        self.replaced.retain(|id| lacks(log, id) && epoch <= id.epoch);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Entry, Epoch, Payload};

    fn log(epochs: &[u64]) -> MemLog {
        let mut log = MemLog::default();
        for (index, epoch) in (1..).zip(epochs) {
            let (id, payload) = (EntryId::new(Epoch(*epoch), Index(index)), Payload::Barrier);
            log.append(Entry { id, payload });
        }
        log
    }

    #[test]
    fn a_replaced_entry_is_missed_until_a_later_epoch_is_synced() {
        let (mut past, older, later) = (Past::default(), log(&[1, 2]), log(&[1, 2, 4]));
        past.note_replaced(&log(&[1, 3]), &older);
        for (log, synced, is_missed) in [
            (&older, &older, true),
            (&later, &older, true),
            (&later, &later, false),
        ] {
            past.settle(log, synced);
            assert_eq!(!past.replaced.is_empty(), is_missed, "{past:?}");
        }
    }
}
