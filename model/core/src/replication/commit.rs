//! When an entry is committed, and when a write has reached its level (Raft §5.3 and §5.4.2).
//!
//! The watermarks that answer a waiting write also answer a later question about its level, so a level always
//! means the same.

use crate::step::Step;
use crate::vocabulary::members::QUORUM;
use crate::{
    AckLevel, Branch, Effect, EntryId, Index, Log, Members, Node, NodeId, Outcome, PendingWrite, Progress,
    REPLICAS, Reply, Role, Rules, Store,
};

/// What a leader knows about the copies of its entries.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReplicationLevels {
    /// How far the leader's log is durable on one replica, on two, and on all three.
    copies: [Index; REPLICAS],
    commit: Index,
    /// How far the leader acknowledges entries that are durable only on itself.
    acknowledged: Index,
}

impl ReplicationLevels {
    /// The last index that has reached `level`.
    pub(crate) fn reached_to(&self, level: AckLevel) -> Index {
        match level {
            AckLevel::Leader => self.acknowledged,
            AckLevel::Quorum => self.commit,
            // An entry of an older epoch can be on all disks before it is committed.
            AckLevel::All => self.copies.into_iter().fold(self.commit, Index::min),
        }
    }

    /// The outcome to report for a waiting write, once it is known and the write has reached its level. A
    /// write that changed nothing need not reach its level: it is applied, so its outcome is final.
    pub(crate) fn reportable_outcome(&self, write: &PendingWrite) -> Option<Outcome> {
        let is_reached = || write.index <= self.reached_to(write.level);
        write.outcome.filter(|outcome| !outcome.is_done() || is_reached())
    }

    /// On how many replicas the entry at `index` is known to be durable. A new leader does not know its
    /// followers' logs yet, but it knows that a committed entry is on a quorum.
    pub(crate) fn durable_copy_count(&self, index: Index) -> u8 {
        let counted = self.copies.iter().filter(|copy| **copy >= index).count();
        let committed = if index <= self.commit { QUORUM } else { 0 };
        counted.max(committed) as u8
    }
}

impl<L: Log, S: Store> Node<L, S> {
    /// How far the log has reached each level; `None` if this replica does not lead.
    pub(crate) fn levels(&self) -> Option<ReplicationLevels> {
        self.leadership()?;
        let mut copies = self.copies(self.members());
        // While the last entry of a move is uncommitted, another leader may replace it: an undo by a finish,
        // or the reverse. So it is not known which node is the third replica, and no write reaches level
        // `all`.
        if self
            .group()
            .is_some_and(|group| group.members.moving.is_none() && group.at > self.commit)
        {
            copies[REPLICAS - 1] = Index::ZERO;
        }
        let durable = self.durable();
        let commit = self.commit;
        // The leader's own disk counts as one copy, even if the leader is not in the new group.
        copies[0] = copies[0].max(durable);
        // A failover truncates the entries that only the leader has, so limit how many of them are
        // acknowledged. Redis does this with `min-replicas-to-write`: it refuses writes once its replicas
        // lag.
        let bound = commit.plus(self.config.limits.leader_acks_max as usize);
        Some(ReplicationLevels {
            copies,
            commit,
            acknowledged: durable.min(bound),
        })
    }

    /// How far a leader's log is durable on one of `members`, on two, and on all three.
    fn copies(&self, members: Members) -> [Index; REPLICAS] {
        members.ranked(|member| match self.progress_of(member) {
            _ if member == self.id() => self.durable(),
            progress => progress.map_or(Index::ZERO, |progress| progress.matched),
        })
    }

    /// The copies of the entry at `index` that a leader can vouch for now: its own, and those of the followers that are
    /// `in_touch`. Any other follower may have lost its disk since it acknowledged the entry.
    pub fn copies_in_touch(&self, index: Index, in_touch: impl Fn(NodeId) -> bool) -> u8 {
        let has_entry = |(node, progress): &(NodeId, &Progress)| {
            progress.matched >= index && self.members().contains(*node) && in_touch(*node)
        };
        1 + self.followers().filter(has_entry).count() as u8
    }

    /// The last index that is known to have reached `level`; `None` if this replica does not lead. A caller
    /// with waiting questions about levels uses this to decide when to call
    /// [`level_status`](crate::level_status) again.
    pub fn reached_to(&self, level: AckLevel) -> Option<Index> {
        Some(self.levels()?.reached_to(level))
    }
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// Commits the entries that a quorum has synced, and answers the writes that have reached their level.
    /// The leader's own copy counts once it is synced, so the leader may write and replicate in parallel
    /// (thesis, §10.2.1).
    pub(crate) fn maybe_commit(&mut self) {
        let copies = self.node.copies(self.rules.committers(self.node.members()));
        let reached = copies[self.rules.commit_quorum() - 1];
        let epoch = self.node.log.epoch_at(reached).expect("copies are of the log");
        if reached > self.node.commit && self.rules.may_commit(epoch, self.node.epoch()) {
            self.rules.reached(Branch::Committed);
            let waiting = self.paused_joining_replica();
            self.node.commit = reached;
            self.record_committed_copies();
            if let Some(joining) = waiting {
                self.replicate(joining);
            }
        }
        self.answer_writes();
        if self.node.config.limits.push_commit {
            self.push_commit();
        }
    }

    /// Answers each write whose outcome is known and whose level is reached.
    pub(crate) fn answer_writes(&mut self) {
        let levels = self.node.levels().expect("only a leader answers writes");
        let effects = &mut *self.effects;
        let log = &self.node.log;
        let Role::Leader(leadership) = &mut self.node.role else {
            unreachable!("only a leader answers writes")
        };
        leadership.pending.retain(|write| {
            let Some(outcome) = levels.reportable_outcome(write) else {
                return true;
            };
            let PendingWrite { request, index, .. } = *write;
            // A retry may wait for an entry of an earlier leader.
            let epoch = log.epoch_at(index).expect("a pending write is in the log");
            let reply = Reply::Written {
                at: EntryId::new(epoch, index),
                copies: levels.durable_copy_count(index),
                outcome,
            };
            effects.push(Effect::Reply { request, reply });
            false
        });
    }
}
