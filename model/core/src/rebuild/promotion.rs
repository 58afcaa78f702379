//! How a learner becomes a voter. It joins as a new server would (thesis, §4.2.1).
//!
//! A learner accepts entries and snapshots, and reports its progress. Its messages carry its *rebuild id*.
//! When the leader first sees this id, it appends a promotion: an entry `E` that names the id. **The learner
//! becomes a voter when `E` is committed in its log.** Its votes and acknowledgements from then on are held
//! until `E` is on its disk.

use crate::step::Step;
use crate::{Branch, EntryId, HardState, Index, Log, Membership, NodeId, Payload, Record, Rules, Store};

/// The first record of a replica that replaces one whose disk was lost. `rebuild_id` is not 0, and no earlier
/// rebuild of the partition had it.
pub fn rebuild(rebuild_id: u64) -> Record {
    Record {
        hard: Some(HardState {
            membership: Membership::Learner { rebuild_id },
            ..HardState::default()
        }),
        ..Record::default()
    }
}

/// The first entry after `after` that promotes the learner of this rebuild.
pub(crate) fn promotion_index(log: &impl Log, rebuild_id: u64, after: Index) -> Option<Index> {
    let after = after.max(log.compacted().index);
    let promotes = |index: &Index| {
        let entry = log.entry(*index);
        entry.is_some_and(|entry| entry.payload == Payload::Promote { rebuild_id })
    };
    (after.next().0..=log.last().index.0).map(Index).find(promotes)
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// Raises the commit index to `commit`, which the leader has reported. A learner becomes a voter if this
    /// commits its promotion. A learner that is still in its rollback check does not, because it may have
    /// been a voter before it restarted.
    pub(crate) fn commit_to(&mut self, commit: Index) {
        let known = self.node.commit;
        self.node.commit = known.max(commit);
        if let Membership::Learner { rebuild_id } = self.node.membership()
            && self.has_checked_rollback()
            && let Some(promoted_at) = promotion_index(&self.node.log, rebuild_id, known)
            && self.rules.promotes(promoted_at, self.node.commit)
        {
            self.rules.reached(Branch::LearnerPromoted);
            self.node.hard.membership = Membership::Rebuilt { rebuild_id };
            // The replica may have voted in this epoch before it was rebuilt. Record a vote, so that it
            // cannot vote again in this epoch.
            self.node.hard.vote = self.node.hard.vote.or(self.node.leader());
            self.persist_hard_state();
        }
    }

    /// Handles a learner's report that it has the leader's log up to `reached`. The message may be late, so
    /// the sender may be a voter by now.
    pub(crate) fn on_learner_appended(&mut self, from: NodeId, rebuild_id: u64, reached: Index) {
        if self.node.progress_of(from).is_none() {
            return self.rules.reached(Branch::LearnerAcknowledgementLate);
        }
        self.add_learner(from, rebuild_id, reached, reached);
        self.advance(from, reached);
        self.maybe_commit();
        self.replicate_to_all();
    }

    /// Handles a learner's rejection: the learner lacks the entry before an append.
    pub(crate) fn on_learner_rejected(&mut self, from: NodeId, rebuild_id: u64, prev: Index, hint: EntryId) {
        if self.node.progress_of(from).is_none() {
            return self.rules.reached(Branch::LearnerRejectionLate);
        }
        self.add_learner(from, rebuild_id, Index::ZERO, prev);
        self.on_rejected(from, prev, hint);
        self.replicate_to_all();
    }

    /// Appends the promotion of a learner that the leader has not heard of, and restarts its window at `at`.
    /// Appends another promotion for a learner that has skipped the first one by installing a snapshot, which
    /// holds no entries.
    fn add_learner(&mut self, peer: NodeId, rebuild_id: u64, reached: Index, at: Index) {
        // A snapshot covers only committed entries, so only a committed promotion can have been skipped. The
        // learner may instead have the promotion as an entry, and not know yet that it is committed. The
        // second promotion then does no harm.
        let skipped = reached.min(self.node.commit);
        let progress = self.progress(peer);
        if progress.rebuild_id != rebuild_id {
            progress.rebuild_id = rebuild_id;
            progress.matched = Index::ZERO;
            progress.commit_sent = Index::ZERO;
            progress.next = at.next();
            progress.probing = true;
            progress.in_flight.clear();
        } else if !progress.is_learner() || !progress.was_sent_snapshot || progress.promoted_at > skipped {
            return self.rules.reached(Branch::LearnerKnown);
        }
        let promoted_at = self.append_own_entry(Payload::Promote { rebuild_id });
        self.progress(peer).promoted_at = promoted_at;
    }
}
