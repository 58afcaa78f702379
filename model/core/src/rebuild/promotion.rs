//! How a learner becomes a voter. It joins as a new server would (thesis, §4.2.1).
//!
//! A learner takes entries and snapshots, and reports how far it is. Its messages carry its *rebuild id*.
//! Once its leader hears of it, the leader appends a promotion: an entry `E` that names this id. **The learner becomes a
//! voter when `E` is committed in its log.** What it promises from then on is held until `E` is on its disk.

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
pub(crate) fn promotion(log: &impl Log, rebuild_id: u64, after: Index) -> Option<Index> {
    let after = after.max(log.compacted().index);
    let promotes = |index: &Index| {
        let entry = log.entry(*index);
        entry.is_some_and(|entry| entry.payload == Payload::Promote { rebuild_id })
    };
    (after.next().0..=log.last().index.0).map(Index).find(promotes)
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// The leader has committed up to `commit`. If that includes its promotion, a learner becomes a voter, unless it
    /// has restarted and still asks: it may have been a voter before.
    pub(crate) fn commit_to(&mut self, commit: Index) {
        let known = self.node.commit;
        self.node.commit = known.max(commit);
        if let Membership::Learner { rebuild_id } = self.node.membership()
            && self.has_checked_rollback()
            && let Some(promoted_at) = promotion(&self.node.log, rebuild_id, known)
            && self.rules.promotes(promoted_at, self.node.commit)
        {
            self.rules.reached(Branch::LearnerPromoted);
            self.node.hard.membership = Membership::Rebuilt { rebuild_id };
            // It may have voted in this epoch before it was rebuilt. Now it cannot vote in it again.
            self.node.hard.vote = self.node.hard.vote.or(self.node.leader());
            self.persist_hard();
        }
    }

    /// A learner has the leader's log up to `reached`. This may be late: it may be a voter by now.
    pub(crate) fn on_learner_appended(&mut self, from: NodeId, rebuild_id: u64, reached: Index) {
        if self.node.progress_of(from).is_none() {
            return self.rules.reached(Branch::LearnerAcknowledgementLate);
        }
        self.add_learner(from, rebuild_id, reached, reached);
        self.advance(from, reached);
        self.maybe_commit();
        self.replicate_to_all();
    }

    /// A learner lacks the entry before an append.
    pub(crate) fn on_learner_rejected(&mut self, from: NodeId, rebuild_id: u64, prev: Index, hint: EntryId) {
        if self.node.progress_of(from).is_none() {
            return self.rules.reached(Branch::LearnerRejectionLate);
        }
        self.add_learner(from, rebuild_id, Index::ZERO, prev);
        self.on_rejected(from, prev, hint);
        self.replicate_to_all();
    }

    /// Appends the promotion of a learner that the leader has not heard of, and restarts its window at
    /// `at`. Appends another promotion for a learner that has skipped the first one: it got a snapshot, which
    /// holds no entries.
    fn add_learner(&mut self, peer: NodeId, rebuild_id: u64, reached: Index, at: Index) {
        // A snapshot is of committed entries. If the learner has the promotion as an entry and has yet to
        // hear that it is committed, the second promotion does no harm.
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
        let promoted_at = self.append_own(Payload::Promote { rebuild_id });
        self.progress(peer).promoted_at = promoted_at;
    }
}
