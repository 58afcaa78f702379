//! How a replica that has lost its disk becomes a voter again.
//!
//! It joins as a new server would (thesis, §4.2.1). To ask its peers what it had promised would not be safe:
//! their answers may be older than its promises (Michael et al. 2017, *Recovering Shared Objects Without
//! Stable Storage*).
//!
//! The replica begins with an empty disk, as a *learner* with a *rebuild id* of its own. A learner takes
//! entries and snapshots, and reports how far it is. It does not vote or campaign, and its copies do not
//! count. Once its leader hears of it, the leader appends a promotion: an entry `E` that names the rebuild
//! id. **The learner becomes a voter when `E` is committed in its log.** What it promises from then on is
//! held until `E` is on its disk.
//!
//! `specs/rebuild.md` says why this is safe. Only a learner's messages carry a rebuild id, so no other replica has
//! to know who is being rebuilt.
//!
//! Only one replica may be rebuilt at a time: a second loss would take the second of three copies.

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

/// The id of a rebuild that a replica begins by itself, when no log that it knows goes beyond `last` (see
/// `recall.rs`). Ids of `katakv rebuild` are random, so they differ from it.
pub(crate) fn rebuild_id_after(last: EntryId, start_id: Option<u64>) -> u64 {
    let of_log = (last.epoch.0 << 40).wrapping_add(last.index.0);
    of_log.wrapping_add(start_id.unwrap_or(0)).max(1)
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
