//! What an observer knows of a replica's earlier starts. Properties read it; the replica does not.

use crate::world::start::Starts;
use katakv_core::{EntryId, Index, Log, MemLog, Members};

/// The observer's record of one replica. It counts as part of that replica's state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Past {
    /// The id of each rebuild that the replica has begun.
    pub(crate) rebuild_ids: Vec<u64>,
    /// The number of the replica's latest disk loss. Losses are numbered across all replicas.
    pub(super) loss: u64,
    /// Whether the replica's disk has gone back since its last rebuild began.
    pub(super) has_gone_back: bool,
    /// Whether the replica has ever restarted, even with another disk. Only kept in scopes where disks can go
    /// back.
    pub(crate) has_crashed: bool,
    /// The sum of the numbers of all the replica's losses. Only the start ids of earlier releases depend on
    /// it.
    pub(super) losses_summed: u64,
    pub(super) starts: Starts,
    /// The last group that the replica knew to be committed before a restart. Cleared once it knows that
    /// again.
    pub(super) forgotten: Option<(Index, Members)>,
    /// The entries that a leader has replaced in this log. Each stays until the disk has an entry of a later
    /// epoch.
    pub(crate) replaced: Vec<EntryId>,
    /// Whether the node knows that the replica still runs in a directory that the bootstrap record lists.
    pub(crate) is_bootstrap_member: bool,
}

fn lacks(log: &MemLog, id: &EntryId) -> bool {
    log.epoch_at(id.index) != Some(id.epoch)
}

impl Past {
    /// Records the entries that a leader's message has replaced, by changing the log from `before` to
    /// `after`.
    pub(super) fn note_replaced(&mut self, before: &MemLog, after: &MemLog) {
        let indexes = (1..=before.last().index.0).rev().map(Index);
        let ids = indexes.filter_map(|index| Some(EntryId::new(before.epoch_at(index)?, index)));
        let gone = ids.take_while(|id| lacks(after, id));
        self.replaced
            .extend(gone.filter(|id| after.last().epoch <= id.epoch));
    }

    /// Forgets each replaced entry that is back in the log, or that a later epoch follows both in memory and
    /// on the disk. Runs after each step.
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
