//! How a replica learns that it was removed from its group, and deletes its data.
//!
//! A removed replica hears no leader, so it asks for pre-votes. A peer that has committed a group without
//! the asker answers `Dismissed`, and does not enter the asker's epoch. The answer names a committed entry as
//! of which the asker is no member. The answer may arrive late, when the node has become a member again. So a
//! replica obeys it only if its log goes no further than that entry.
//!
//! What is left is an *empty learner*: its log is empty, as after a lost disk. An empty learner keeps its
//! epoch, and never votes. If its node becomes a member again, the replica is promoted like any learner. A
//! node that has never held the partition also begins with an empty learner.

use crate::step::Step;
use crate::sync_queue::SyncQueue;
use crate::{
    Base, Branch, Bytes, EntryId, EpochHistory, Group, Index, Log, Members, Membership, Message, Node,
    NodeId, Recovery, Rules, Snapshot, SnapshotData, Store,
};

/// The beginning of a log that has lost all of its entries: a snapshot of nothing.
fn empty_base(group: Option<Group>) -> Base {
    Base::Installed(Snapshot {
        epoch_history: EpochHistory::default().with_group(group.map(Into::into)),
        state: SnapshotData::Inline(Box::default()),
    })
}

/// Empties a log, which then begins with `base`.
pub(crate) fn clear_log(log: &mut impl Log, base: EpochHistory) {
    log.truncate_after(log.compacted().index);
    log.rebase(base);
}

/// Removes all data from a store, if it has any.
pub(crate) fn clear_store(store: &mut impl Store) {
    if store.applied() != EntryId::ZERO {
        store.install(EntryId::ZERO, &SnapshotData::Inline(Box::default()));
    }
}

impl<L: Log, S: Store> Node<L, S> {
    /// Whether the replica is a learner without any entry.
    pub fn is_empty_learner(&self) -> bool {
        !self.membership().is_voter() && self.log.last() == EntryId::ZERO
    }

    /// The last entry that the replica knows to be committed.
    pub(crate) fn committed(&self) -> EntryId {
        let epoch = self.log.epoch_at(self.commit).expect("it is in the log");
        EntryId::new(epoch, self.commit)
    }
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// Makes a replica without any record an empty learner. Such a replica has never promised anything, so it
    /// need not check for a disk rollback.
    pub(crate) fn join(&mut self, start_id: u64) {
        self.node.allow_moves(start_id);
        self.begin_rebuild(EntryId::ZERO);
        self.persist_base(empty_base(None));
    }

    /// Sends `member` a pre-vote, which `member` answers with `Dismissed` if this replica was removed. A
    /// pre-vote promises nothing, so a replica may send it while it still checks for a disk rollback.
    pub(crate) fn ask_if_removed(&mut self, member: NodeId) {
        if self.node.listens_to(member) && !self.node.is_empty_learner() {
            let epoch = self.node.epoch();
            let last = self.node.log.last();
            self.send(member, Message::PreVote { epoch, last });
        }
    }

    /// Answers a message whose sender this replica knows to be removed. Returns `true` if the caller must not
    /// process the message any further.
    pub(crate) fn answers_outsider(&mut self, from: NodeId, message: &Message) -> bool {
        let members = self.node.members();
        let knows = self.node.membership().is_voter()
            && self.node.commit > Index::ZERO
            && self
                .rules
                .reports_removal(self.node.group_index(), self.node.commit);
        if members.contains(from) || !knows {
            return false;
        }
        let epoch = self.node.epoch();
        let at = self.node.committed();
        match *message {
            // A sender with a longer log may be a member of a group that this replica has not heard of yet.
            Message::PreVote { last, .. } | Message::RequestVote { last, .. } if last <= at => {
                self.send(from, Message::Dismissed { epoch, at, members });
            }
            Message::Restarted { .. } => self.on_restarted(from),
            _ => return false,
        }
        self.rules.ignores_outsiders()
    }

    /// Answers a stale append at an empty learner with a pre-vote, which brings the leader to this replica's
    /// epoch. A removed replica may be in an epoch that the members have never entered. If it is made a
    /// member again, it would otherwise ignore their leader for ever, since a learner never campaigns.
    pub(crate) fn answer_earlier_leader(&mut self, from: NodeId, message: &Message) {
        if self.node.allows_moves()
            && self.node.is_empty_learner()
            && matches!(message, Message::Append { .. })
        {
            let epoch = self.node.epoch();
            let last = EntryId::ZERO;
            self.send(from, Message::PreVote { epoch, last });
        }
    }

    /// A peer reports that the group had these `members` as of the committed entry `at`, and that this
    /// replica is not among them.
    pub(crate) fn on_dismissed(&mut self, at: EntryId, members: Members) {
        if self.node.is_empty_learner() || !self.rules.obeys_removal(self.node.log.last(), at) {
            return self.rules.reached(Branch::DismissalLate);
        }
        self.begin_rebuild(at);
        let group = Group {
            at: at.index,
            members,
            note: Bytes::default(),
        };
        self.persist_base(empty_base(Some(group.clone())));
        self.node.moves.emptying = Some(group.into());
    }

    /// Deletes the data once the record of the removal is synced. Before that, a crash brings back a log that
    /// needs the store.
    pub(crate) fn finish_removal(&mut self) {
        let node = &mut *self.node;
        let is_synced = node.records_in_flight() == 0;
        if let Some(group) = node.moves.emptying.take_if(|_| is_synced) {
            let base = EpochHistory::default().with_group(Some(group));
            node.moves.reset_to_base(&base);
            clear_log(&mut node.log, base);
            clear_store(&mut node.store);
            (node.commit, node.staged) = (Index::ZERO, None);
            node.sync_queue = SyncQueue::default();
        }
    }
}

impl<L: Log> Recovery<L> {
    /// Whether the records are those of a removed replica. After a crash, its store may still hold the data
    /// from before the removal.
    pub(crate) fn was_removed(&self) -> bool {
        matches!(self.hard.membership, Membership::Learner { .. })
            && self.log.compacted() == EntryId::ZERO
            && self.log.epoch_history(Index::ZERO).group().is_some()
    }
}
