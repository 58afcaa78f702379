//! The follower's side of replication (Raft §5.3).

use crate::replication::log::last_up_to_epoch;
use crate::step::Step;
use crate::{
    Branch, Entries, Entry, EntryId, Epoch, Index, Log, Membership, Message, Node, NodeId, Rules, Store,
};

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// The leader of this epoch replicates entries, or sends a heartbeat.
    pub(crate) fn on_append(
        &mut self,
        from: NodeId,
        epoch: Epoch,
        prev: EntryId,
        commit: Index,
        entries: Entries,
        durable: Index,
    ) {
        self.hear_leader(from);
        let own = self.node.log.epoch_at(prev.index);
        if !self.rules.matches_prev(own, prev.epoch) {
            self.rules.reached(Branch::AppendRejected);
            // A rejection promises nothing about the disk, so it is not held until synced.
            let rejection = self.rejection(epoch, prev);
            return self.send(from, rejection);
        }
        let has = |entry: &&Entry| {
            let own = self.node.log.epoch_at(entry.id.index);
            self.rules.has_entry(own, entry.id.epoch)
        };
        let known = entries.iter().take_while(has).count();
        if known < entries.len() {
            self.append_to_log(prev.index.plus(known), entries[known..].to_vec());
        }
        // Beyond this append, the log may still be that of an older leader.
        let matched = prev.index.plus(entries.len());
        self.commit_to(self.rules.follower_commit(commit, matched));
        self.record_claim(from, true, durable.min(matched));
        self.acknowledge(from, epoch, matched);
    }

    /// Tells the leader that this log is equal to its own up to `matched`.
    pub(crate) fn acknowledge(&mut self, leader: NodeId, epoch: Epoch, matched: Index) {
        if !self.has_checked_rollback() {
            // This replica still checks for a disk rollback. The leader's next heartbeat gives it another
            // chance to acknowledge.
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
            _ => {
                self.record_own_claim(matched);
                Message::Appended { epoch, matched }
            }
        };
        self.send(leader, acknowledgement);
    }

    /// The answer of a follower that lacks the entry `prev`.
    fn rejection(&self, epoch: Epoch, prev: EntryId) -> Message {
        let hint = self.node.highest_agreement(prev);
        let prev = prev.index;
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

impl<L: Log, S: Store> Node<L, S> {
    /// The last entry before the rejected `prev` at which this log may agree with the leader's. Epochs never
    /// decrease along a log, so the leader has no entry of a later epoch than `prev` before it.
    fn highest_agreement(&self, prev: EntryId) -> EntryId {
        let up_to = self.log.last().index.min(prev.index.previous());
        let index = last_up_to_epoch(&self.log, prev.epoch, up_to);
        EntryId::new(self.log.epoch_at(index).expect("it is in the log"), index)
    }
}
