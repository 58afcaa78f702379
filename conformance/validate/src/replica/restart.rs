//! Checks the state in which a replica restarts. That state must follow from the replica's records, and its
//! disk may be empty only after a rebuild.

use super::store::RewindableStore;
use super::{RecordedNode, ReplayedReplica, quarantined_ids};
use crate::coverage::transition::Cause;
use crate::error::EventError;
use katakv_core::{
    Correct, Entries, EntryId, HardState, Index, Input, Log, MemLog, MemStore, Membership, Message, Node,
    NodeId, Record, Recovery, Snapshot, StoreData, rebuild, step, stored,
};
use katakv_model_proof::refinement;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restart {
    /// The replica has never run before.
    New,
    /// The replica had run before the recording began.
    FirstRecorded,
    /// The replica has kept its disk, but may have lost unsynced records or what its store had applied last.
    WithDisk { records_lost: bool, store_lost: bool },
    /// The replica has an empty disk, and is a learner with this rebuild id.
    Rebuilt(u64),
}

impl Restart {
    pub fn cause(self) -> Cause {
        match self {
            Restart::Rebuilt(_) => Cause::of_lost_disk(),
            Restart::WithDisk {
                records_lost,
                store_lost,
            } => Cause::of_restart(records_lost, store_lost),
            Restart::New | Restart::FirstRecorded => Cause::of_restart(false, false),
        }
    }
}

/// What a replica had on its disk when it restarted. This covers every promise that it had made before.
pub struct KeptPromises {
    id: NodeId,
    hard: HardState,
    last: Index,
}

impl KeptPromises {
    /// Returns `None` if the replica has ever lost its disk, because it may then have promised more.
    pub fn of(recorded: &RecordedNode) -> Option<KeptPromises> {
        let id = recorded.id();
        let hard = recorded.hard();
        let last = recorded.log().last().index;
        (hard.membership == Membership::Original).then_some(KeptPromises { id, hard, last })
    }

    /// Whether the replica may have sent the message to `to` before it restarted. A message that promises something
    /// is held until synced, and so is the vote that makes a leader. The others say nothing about the disk.
    pub fn allow(&self, to: NodeId, message: &Message) -> bool {
        let HardState { epoch, vote, .. } = self.hard;
        let is_kept = match message {
            Message::Vote { .. } | Message::VoteFor { .. } => vote == Some(to),
            Message::Appended { matched, .. } => *matched <= self.last,
            Message::RequestVote { .. }
            | Message::Append { .. }
            | Message::Snapshot { .. }
            | Message::Confirm { .. }
            | Message::TimeoutNow { .. } => vote == Some(self.id),
            Message::PreVote { .. }
            | Message::PreVoted { .. }
            | Message::Rejected { .. }
            | Message::LearnerAppended { .. }
            | Message::LearnerRejected { .. }
            | Message::Confirmed { .. }
            | Message::Restarted { .. }
            | Message::Promised { .. }
            | Message::PromisedAmong { .. }
            | Message::Dismissed { .. } => return true,
        };
        message.epoch() < epoch || message.epoch() == epoch && is_kept
    }
}

impl ReplayedReplica {
    /// Starts the replay of a replica that was not recorded before. Its state is accepted if recovery can
    /// lead to it.
    pub fn start_replay(recorded: &RecordedNode) -> Result<(ReplayedReplica, Restart), EventError> {
        let restart = match recorded.hard() == HardState::default() {
            true => Restart::New,
            false => Restart::FirstRecorded,
        };
        let store = RewindableStore::new(recorded_store(recorded)?);
        Ok((recover(recorded_disk(recorded)?, recorded, store)?, restart))
    }

    /// Checks that the replica may have restarted in the `recorded` state, and returns the restarted replica.
    /// After a gap, its disk may have records that no event log has.
    pub fn restart(
        self,
        recorded: &RecordedNode,
        gap: bool,
    ) -> Result<(ReplayedReplica, Restart), EventError> {
        let may_have_left = is_removed(recorded) || (self.has_moved && has_data(recorded));
        match rebuild_id(recorded.hard().membership) {
            // The replica may have been removed in the gap.
            Some(id) if !self.knows_rebuild(id) && gap && may_have_left => {
                ReplayedReplica::start_replay(recorded)
            }
            Some(id) if !self.knows_rebuild(id) => {
                let (mut replica, restart) = restart_rebuilt(recorded, id, gap)?;
                if !gap {
                    replica.checked =
                        refinement::check_rebuild(&self.view(), &replica.view(), &replica.effects);
                }
                Ok((replica, restart))
            }
            _ => self.restart_with_disk(recorded, gap),
        }
    }

    /// Whether the replica already had the rebuild id `id`, in memory or on its disk. The two differ if a
    /// learner has taken a new id that is not synced yet.
    fn knows_rebuild(&self, id: u64) -> bool {
        let (durable, _) = self.durable.state();
        [self.node.membership(), durable.membership]
            .map(rebuild_id)
            .contains(&Some(id))
    }

    fn restart_with_disk(
        mut self,
        recorded: &RecordedNode,
        gap: bool,
    ) -> Result<(ReplayedReplica, Restart), EventError> {
        // A crash keeps some of the unsynced records, the oldest ones. A clean stop keeps all.
        let before = self.view();
        let mut recovery = self.durable.clone();
        let mut kept = recovers_to(&recovery, recorded).then_some(0);
        for (position, record) in self.unsynced.iter().enumerate() {
            recovery.push(record.clone())?;
            if recovers_to(&recovery, recorded) {
                kept = Some(position + 1);
            }
        }
        let restart = Restart::WithDisk {
            records_lost: kept.is_none_or(|kept| kept < self.unsynced.len()),
            store_lost: recorded.applied().index < self.node.applied().index,
        };
        let synced = kept.map(|kept| Vec::from_iter(self.unsynced.drain(..kept)));
        match &synced {
            Some(synced) => synced
                .iter()
                .try_for_each(|record| self.durable.push(record.clone()))?,
            None if gap => {
                self.check_durable(recorded)?;
                self.durable = recorded_disk(recorded)?;
            }
            None => {
                let hard = recorded.hard();
                let last = recorded.log().last();
                return bad_restart(format!("{hard:?} and a log up to {last}"));
            }
        }
        let found = quarantined_ids(recorded.store());
        let known = quarantined_ids(self.node.store().now());
        if !found.is_superset(&self.quarantine_on_disk) || !gap && !found.is_subset(&known) {
            return bad_restart(format!("{found:?} in quarantine, and {known:?} was truncated"));
        }
        let store = match earlier_store(self.node.store(), self.durable.staged(), recorded) {
            Some(store) => store,
            None if gap => RewindableStore::new(recorded_store(recorded)?),
            None => {
                return bad_restart(format!(
                    "a store as of {}, which it never had",
                    recorded.applied()
                ));
            }
        };
        let now = store.now();
        let found = recorded.store();
        if has_data(recorded) && now.contents() != found.contents() {
            return bad_restart("a store with other content than was applied to it".into());
        }
        let mut replica = recover(self.durable, recorded, store)?;
        replica.has_moved |= self.has_moved;
        // After a gap, skip the refinement check: the replica may have learned its new state during the gap.
        if let Some(synced) = synced.filter(|_| !gap) {
            replica.check_refinement(&before, None, &synced);
        }
        Ok((replica, restart))
    }

    /// Checks what must survive even if the last records are unknown. The epoch does not go back. While the
    /// epoch is the same, the synced vote and the synced entries of that epoch stay. Applied entries are
    /// still in the log.
    fn check_durable(&self, recorded: &RecordedNode) -> Result<(), EventError> {
        let (HardState { epoch, vote, .. }, log) = self.durable.state();
        let now = recorded.hard();
        let applied = self.node.applied();
        if now.epoch < epoch {
            return bad_restart(format!("{}, after {epoch} was synced", now.epoch));
        }
        if now.epoch == epoch && vote.is_some() && now.vote != vote {
            return bad_restart(format!(
                "the vote {:?} in {epoch}, after {vote:?} was synced",
                now.vote
            ));
        }
        let last = log.last();
        let has = |id: EntryId| recorded.log().epoch_at(id.index) == Some(id.epoch);
        if !has(applied) {
            return bad_restart(format!("a log without {applied}, which it had applied"));
        }
        if now.epoch == epoch && last.epoch == epoch && !has(last) {
            return bad_restart(format!("a log without {last}, which was synced"));
        }
        Ok(())
    }
}

/// The replica's store as of the entry at which it restarts: an earlier state of it, or a snapshot that
/// recovery has installed. `None` if it never had that state.
fn earlier_store(
    store: &RewindableStore,
    staged: Option<&Snapshot>,
    recorded: &RecordedNode,
) -> Option<RewindableStore> {
    let at = recorded.applied();
    let quarantine = recorded.store().in_quarantine().to_vec();
    let staged = staged.filter(|staged| staged.last() == at);
    match staged.and_then(|staged| store.received_snapshot(&staged.state)) {
        Some(data) => Some(RewindableStore::new(MemStore::new(at, data, quarantine))),
        None if at == EntryId::ZERO && is_removed(recorded) => Some(RewindableStore::new(MemStore::new(
            at,
            StoreData::default(),
            quarantine,
        ))),
        None => store.restarted(at, quarantine),
    }
}

/// Whether the replica's log begins with its removal from the group.
fn is_removed(recorded: &RecordedNode) -> bool {
    !has_data(recorded) && recorded.log().epoch_history(Index::ZERO).group().is_some()
}

fn bad_restart<T>(what: String) -> Result<T, EventError> {
    Err(EventError::BadRestart(what))
}

/// Checks the restart of a rebuilt replica. A rebuild replaces the disk of the whole node, so without a gap
/// the replica has only the record that begins the rebuild.
fn restart_rebuilt(
    recorded: &RecordedNode,
    id: u64,
    gap: bool,
) -> Result<(ReplayedReplica, Restart), EventError> {
    let mut begun = Recovery::new(MemLog::default(), recorded.config().limits.quarantine);
    begun.push(rebuild(id))?;
    if !gap && !recovers_to(&begun, recorded) {
        return bad_restart(format!("an empty disk of rebuild {id}, which is not empty"));
    }
    let (replica, _) = ReplayedReplica::start_replay(recorded)?;
    Ok((replica, Restart::Rebuilt(id)))
}

fn rebuild_id(membership: Membership) -> Option<u64> {
    match membership {
        Membership::Original => None,
        Membership::Learner { rebuild_id } | Membership::Rebuilt { rebuild_id } => Some(rebuild_id),
    }
}

/// Recovers from what is durable. The result must be the recorded replica.
fn recover(
    durable: Recovery<MemLog>,
    recorded: &RecordedNode,
    store: RewindableStore,
) -> Result<ReplayedReplica, EventError> {
    let mut effects = Vec::new();
    let node = durable.clone().finish(*recorded.config(), store, &mut effects)?;
    // An event log leaves out what follows from the log.
    let is_same = stored::node::kept(&node.without_data()) == stored::node::kept(&recorded.without_data())
        && node.log() == recorded.log()
        && node.applied() == recorded.applied()
        && node.store().now().in_quarantine() == recorded.store().in_quarantine();
    match is_same {
        true => Ok(ReplayedReplica::new(node, durable, effects)),
        false => bad_restart("another state than its records lead to".into()),
    }
}

/// Whether the event log has the content of the replica's store. The content is left out if the replica's log
/// still has all entries.
fn has_data(recorded: &RecordedNode) -> bool {
    recorded.log().compacted() != EntryId::ZERO
}

/// Returns the store of a recorded replica. If its content was left out, the protocol applies the log again,
/// prompted by a made-up heartbeat that commits the applied entries.
fn recorded_store(recorded: &RecordedNode) -> Result<MemStore, EventError> {
    let applied = recorded.applied();
    if has_data(recorded) || applied == EntryId::ZERO {
        return Ok(recorded.store().clone());
    }
    let mut effects = Vec::new();
    let quarantine = recorded.store().in_quarantine().to_vec();
    let store = MemStore::new(EntryId::ZERO, StoreData::default(), quarantine);
    let recovery = recorded_disk(recorded)?;
    let mut node: Node<MemLog, MemStore> = recovery.finish(*recorded.config(), store, &mut effects)?;
    let from = node.peers().next().expect("a group has three replicas");
    let message = Message::Append {
        epoch: recorded.epoch(),
        prev: applied,
        commit: applied.index,
        entries: Entries::default(),
        durable: Index::ZERO,
    };
    node.validate(from, &message)?;
    step(
        &Correct,
        &mut node,
        Input::Receive { from, message },
        &mut effects,
    );
    match node.applied() == applied {
        true => Ok(node.store().clone()),
        false => bad_restart(format!(
            "a store that has applied {applied}, which its log does not have"
        )),
    }
}

/// Returns a disk from which a replica would restart in the `recorded` state.
fn recorded_disk(recorded: &RecordedNode) -> Result<Recovery<MemLog>, EventError> {
    let mut recovery = Recovery::new(recorded.log().clone(), recorded.config().limits.quarantine);
    recovery.push(Record {
        hard: Some(recorded.hard()),
        ..Record::default()
    })?;
    Ok(recovery)
}

fn recovers_to(recovery: &Recovery<MemLog>, recorded: &RecordedNode) -> bool {
    let (hard, log) = recovery.state();
    // The last entries are compared first: that is fast, and mostly enough.
    hard == recorded.hard() && log.last() == recorded.log().last() && log == recorded.log()
}

#[cfg(test)]
mod tests;
