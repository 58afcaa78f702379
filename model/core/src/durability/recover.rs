//! Recovery from the disk after a restart. The model and the server replay records with this same code.

use crate::durability::checkpoint::RecoveryStart;
use crate::durability::quarantine::{entries_lost_by_snapshot, entries_lost_by_truncation, quarantine};
use crate::moves::removal::{clear_log, clear_store};
use crate::rebuild::promotion::promotion_index;
use crate::rebuild::rollback_check::RollbackCheck;
use crate::sync_queue::SyncQueue;
use crate::{
    Base, Config, Correct, Effect, Entry, EntryId, EpochHistory, HardState, Index, Input, Limits, Log,
    Membership, Node, NodeId, Payload, Record, RecoverError, Role, Snapshot, SnapshotData, Store, Tail,
    Timer, step,
};
use std::collections::BTreeMap;

/// The state that durable records lead to. Push them in the order in which they were appended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Recovery<L> {
    pub(crate) hard: HardState,
    pub(crate) log: L,
    pub(crate) staged: Option<Snapshot>,
    pub(crate) beginning: RecoveryStart,
    pub(crate) keeps_quarantine: bool,
    pub(crate) quarantined: BTreeMap<EntryId, Payload>,
}

impl<L: Log> Recovery<L> {
    /// Begins a recovery. `log` must be empty, and `quarantine` is as in [`Limits`](crate::Limits).
    pub fn new(log: L, quarantine: bool) -> Recovery<L> {
        Recovery {
            hard: HardState::default(),
            log,
            staged: None,
            beginning: RecoveryStart::Complete,
            keeps_quarantine: quarantine,
            quarantined: BTreeMap::new(),
        }
    }

    /// The epoch, the vote and the log after the records so far.
    pub fn state(&self) -> (HardState, &L) {
        (self.hard, &self.log)
    }

    /// The snapshot after which the log begins, until a record says that the store's own disk has it.
    pub fn staged(&self) -> Option<&Snapshot> {
        self.staged.as_ref()
    }

    /// The data of the snapshot that `staged` returns. The model replaces the inline data by a reference into
    /// the store, to mimic a server's snapshot record.
    pub fn staged_data_mut(&mut self) -> Option<&mut SnapshotData> {
        self.staged.as_mut().map(|snapshot| &mut snapshot.state)
    }

    /// Replays the next durable record.
    pub fn push(&mut self, record: Record) -> Result<(), RecoverError> {
        // This record makes the replica an empty learner. No earlier record matters then, purged or not.
        if let (Some(hard), Some(Base::Installed(snapshot))) = (record.hard, &record.base)
            && snapshot.last() == EntryId::ZERO
            && !hard.membership.is_voter()
        {
            clear_log(&mut self.log, snapshot.epoch_history.clone());
            (self.hard, self.staged, self.beginning) = (hard, None, RecoveryStart::Complete);
            return Ok(());
        }
        // After a purge, ordinary records are skipped until a checkpoint, which repeats their result. An
        // ordinary record inside a checkpoint shows that a crash has cut that checkpoint off.
        if self.beginning != RecoveryStart::Complete {
            self.beginning = RecoveryStart::Purged;
            return Ok(());
        }
        if let Some(hard) = record.hard {
            if hard.epoch < self.hard.epoch {
                return Err(RecoverError::EpochOrder(hard));
            }
            self.hard = hard;
        }
        match record.base {
            Some(Base::Compacted(epoch_history)) => self.compact(epoch_history)?,
            Some(Base::Installed(snapshot)) => self.install(snapshot)?,
            None => {}
        }
        record.tail.map_or(Ok(()), |tail| self.append(&tail))
    }

    pub(crate) fn append(&mut self, tail: &Tail) -> Result<(), RecoverError> {
        let last = self.log.last();
        if tail.after > last.index || tail.after < self.log.compacted().index {
            let after = tail.after;
            return Err(RecoverError::Gap { last, after });
        }
        if tail.after < last.index {
            self.quarantine_truncated(entries_lost_by_truncation(&self.log, tail.after));
            self.log.truncate_after(tail.after);
        }
        for entry in tail.entries.iter() {
            let last = self.log.last();
            if entry.id.index != last.index.next() {
                let after = entry.id.index.previous();
                return Err(RecoverError::Gap { last, after });
            }
            if entry.id.epoch < last.epoch || entry.id.epoch > self.hard.epoch {
                return Err(RecoverError::EpochOrder(self.hard));
            }
            self.log.append(entry.clone());
        }
        Ok(())
    }

    /// Replays a compaction. At that time the store's own disk had the dropped entries and the quarantine, so
    /// recovery need not keep either.
    fn compact(&mut self, epoch_history: EpochHistory) -> Result<(), RecoverError> {
        let last = self.log.last();
        let compacted = epoch_history.last();
        if !epoch_history.is_valid() || self.log.epoch_at(compacted.index) != Some(compacted.epoch) {
            return Err(RecoverError::BrokenBase { last, compacted });
        }
        self.log.rebase(epoch_history);
        self.staged = None;
        self.quarantined.clear();
        Ok(())
    }

    fn install(&mut self, snapshot: Snapshot) -> Result<(), RecoverError> {
        let last = self.log.last();
        let compacted = snapshot.last();
        if !snapshot.epoch_history.is_valid() || compacted.index <= self.log.compacted().index {
            return Err(RecoverError::BrokenBase { last, compacted });
        }
        if compacted.epoch > self.hard.epoch {
            return Err(RecoverError::EpochOrder(self.hard));
        }
        self.quarantine_truncated(entries_lost_by_snapshot(&snapshot.epoch_history, &self.log));
        self.log.rebase(snapshot.epoch_history.clone());
        self.staged = Some(snapshot);
        Ok(())
    }

    fn quarantine_truncated(&mut self, truncated: Vec<Entry>) {
        if self.keeps_quarantine {
            let entries = truncated.into_iter().map(|entry| (entry.id, entry.payload));
            self.quarantined.extend(entries);
        }
    }

    /// Checks that a store that has applied the entries up to `applied` belongs to these records. The store
    /// may lack entries that the log has dropped, if a record holds a snapshot of them.
    pub fn agrees_with(&self, applied: EntryId) -> Result<(), RecoverError> {
        if self.beginning != RecoveryStart::Complete {
            return Err(RecoverError::NoCheckpoint);
        }
        let compacted = self.log.compacted();
        let last = self.log.last();
        if applied.index < compacted.index {
            // The store is behind the beginning of the log. Only a staged snapshot can fill that gap.
            return match &self.staged {
                Some(_) => Ok(()),
                None => Err(RecoverError::StoreBehind { applied, compacted }),
            };
        }
        if self.log.epoch_at(applied.index) == Some(applied.epoch) || self.was_removed() {
            Ok(())
        } else {
            Err(RecoverError::StoreAhead { applied, last })
        }
    }

    /// Checks that these records and `store` together have all of the replica's data.
    ///
    /// [`Recovery::agrees_with`] compares only positions, and lets a snapshot record fill the gap between the
    /// store and the log. That is enough if the record contains the data. A server's record only refers to
    /// data in the store, so a store that has lost the data cannot get it back from the record.
    pub fn check_store(&self, store: &impl Store) -> Result<(), RecoverError> {
        let applied = store.applied();
        self.agrees_with(applied)?;
        match self.snapshot_to_install(applied) {
            Some(SnapshotData::Stored(name)) if !store.has_snapshot(*name) => {
                let compacted = self.log.compacted();
                Err(RecoverError::StoreBehind { applied, compacted })
            }
            _ => Ok(()),
        }
    }

    /// The snapshot that recovery must still install: its log record was synced, but the node crashed while
    /// the store was only at `applied`.
    fn snapshot_to_install(&self, applied: EntryId) -> Option<&SnapshotData> {
        let snapshot = self.staged.as_ref()?;
        (applied.index < self.log.compacted().index).then_some(&snapshot.state)
    }

    /// The replica that restarts with these records and `store`: a follower that knows no leader.
    pub fn finish<S: Store>(
        self,
        config: Config,
        mut store: S,
        effects: &mut Vec<Effect>,
    ) -> Result<Node<L, S>, RecoverError> {
        self.check_store(&store)?;
        if self.was_removed() {
            clear_store(&mut store);
        }
        if let Some(data) = self.snapshot_to_install(store.applied()) {
            store.install(self.log.compacted(), data);
        }
        // The crash may have lost the store's copy of the quarantine, so restore it from the records.
        let quarantined = self.quarantined.into_iter();
        quarantine(&mut store, quarantined.map(|(id, payload)| Entry { id, payload }));
        // A promotion that the store has applied is valid, even if the crash has lost the record of the new
        // membership. But a replica that checks for disk rollbacks stays a learner, and gets another
        // promotion: its disk may have been rolled back since this one.
        let applied = store.applied().index;
        let asks = config.limits.recall_attempts > 0;
        let membership = match self.hard.membership {
            Membership::Learner { rebuild_id }
                if !asks
                    && promotion_index(&self.log, rebuild_id, Index::ZERO)
                        .is_some_and(|index| index <= applied) =>
            {
                Membership::Rebuilt { rebuild_id }
            }
            membership => membership,
        };
        effects.push(Effect::Arm(Timer::Election));
        let hard = HardState {
            membership,
            ..self.hard
        };
        let mut node = Node {
            config,
            hard,
            rollback_check: RollbackCheck::begin(&config, hard, &self.log),
            claims: Default::default(),
            // Applied entries are committed. The next leader knows whether more are.
            commit: applied,
            sync_queue: SyncQueue::new(self.log.last().index),
            log: self.log,
            store,
            role: Role::Follower { leader: None },
            staged: None,
            moves: Default::default(),
            rebuild: Default::default(),
        };
        node.read_members();
        Ok(node)
    }

    /// Applies the whole log to `store`, as if all of it were committed. Use this only for a partition that
    /// never runs again, and whose data moves to a new cluster.
    pub fn apply_all<S: Store>(self, store: S) -> Result<S, RecoverError> {
        let members = [0, 1, 2].map(NodeId);
        let mut effects = Vec::new();
        let mut node = self.finish(
            Config::new(members[0], members, Limits::default()),
            store,
            &mut effects,
        )?;
        node.commit = node.log.last().index;
        step(&Correct, &mut node, Input::Resume, &mut effects);
        Ok(node.store)
    }
}

/// Recovers a replica from all of its `records` at once; see [`Recovery`].
pub fn recover<L: Log, S: Store>(
    config: Config,
    records: impl IntoIterator<Item = Record>,
    log: L,
    store: S,
    effects: &mut Vec<Effect>,
) -> Result<Node<L, S>, RecoverError> {
    let mut recovery = Recovery::new(log, config.limits.quarantine);
    for record in records {
        recovery.push(record)?;
    }
    recovery.finish(config, store, effects)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Epoch, MemLog, MemStore, StoreData};

    #[test]
    fn a_snapshot_record_makes_up_for_an_empty_store_only_if_it_contains_the_data() {
        let last = EntryId::new(Epoch(1), Index(1));
        let mut epoch_history = EpochHistory::default();
        epoch_history.append(last);
        let state = SnapshotData::Inline(Box::default());
        let record = Record {
            hard: Some(HardState {
                epoch: last.epoch,
                ..HardState::default()
            }),
            base: Some(Base::Installed(Snapshot { epoch_history, state })),
            tail: None,
        };
        let mut recovery = Recovery::new(MemLog::default(), false);
        assert_eq!(recovery.push(record), Ok(()));
        assert_eq!(recovery.check_store(&MemStore::default()), Ok(()));

        *recovery.staged_data_mut().expect("there is a snapshot") = SnapshotData::Stored(1);
        let behind = RecoverError::StoreBehind {
            applied: EntryId::ZERO,
            compacted: last,
        };
        assert_eq!(recovery.check_store(&MemStore::default()), Err(behind));
        let installed = MemStore::new(last, StoreData::default(), Vec::new());
        assert_eq!(recovery.check_store(&installed), Ok(()));
    }
}
