//! Forms of Raft's votes and acknowledgements that stay safe when a replica loses its disk.
//!
//! A learner answers appends with messages of its own, so that no leader counts its copy. A vote names the log
//! that it is for, so that a candidate which was rebuilt since it asked does not count the vote.

use crate::step::Step;
use crate::{Branch, EntryId, Epoch, Index, Legacy, Log, Membership, Message, NodeId, Rules, Store};

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// The vote for a candidate whose log ends at `last`. The vote names that entry, once all peers
    /// understand `VoteFor`.
    pub(crate) fn vote_for(&self, last: EntryId) -> Message {
        let epoch = self.node.epoch();
        if self.node.rebuild.names_votes && !self.rules.has_legacy(Legacy::SendsUnnamedVotes) {
            Message::VoteFor { epoch, last }
        } else {
            Message::Vote { epoch }
        }
    }

    /// Counts a vote only if it names this candidate's current last entry. A vote for another log answers a
    /// request that this replica sent in the same epoch, before it was rebuilt.
    pub(crate) fn on_vote_for(&mut self, from: NodeId, last: EntryId) {
        if self.rules.counts_vote(last, self.node.log.last()) {
            self.on_vote(from);
        }
    }

    /// Tells the leader that this log is equal to the leader's up to `matched`.
    pub(crate) fn acknowledge(&mut self, leader: NodeId, epoch: Epoch, matched: Index) {
        if !self.has_checked_rollback() {
            // The leader's next heartbeat gives this replica another chance to acknowledge.
            return self.rules.reached(Branch::AcknowledgedLater);
        }
        let acknowledgement = match self.node.membership() {
            Membership::Learner { rebuild_id } if !self.rules.is_voter(self.node.membership()) => {
                Message::LearnerAppended {
                    epoch,
                    rebuild_id,
                    reached: matched,
                }
            }
            _ => Message::Appended { epoch, matched },
        };
        self.send(leader, acknowledgement);
    }

    /// The answer of a follower that lacks the leader's entry at `prev`. The logs may agree up to `hint`.
    pub(crate) fn rejection(&self, epoch: Epoch, prev: Index, hint: EntryId) -> Message {
        match self.node.membership() {
            Membership::Learner { rebuild_id } => Message::LearnerRejected {
                epoch,
                rebuild_id,
                prev,
                hint,
            },
            _ => Message::Rejected { epoch, prev, hint },
        }
    }
}
