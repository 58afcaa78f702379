//! The follower's side of replication (Raft §5.3).

use crate::replication::log::last_up_to_epoch;
use crate::step::Step;
use crate::{Branch, Entries, Entry, EntryId, Epoch, Index, Log, Node, NodeId, Rules, Store};

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// The leader of this epoch replicates entries, or sends a heartbeat. The numbers are the steps of
    /// AppendEntries in Raft's figure 2. `step.rs` has done step 1, the check of the epoch.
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
        // 2. Reject the append unless the log has the entry before it.
        let own = self.node.log.epoch_at(prev.index);
        if !self.rules.matches_prev(own, prev.epoch) {
            self.rules.reached(Branch::AppendRejected);
            // A rejection promises nothing about the disk, so it is not held until synced.
            let rejection = self.rejection(epoch, prev.index, self.node.highest_agreement(prev));
            return self.send(from, rejection);
        }
        // 3 and 4. Keep the entries that the log has, and replace everything from the first one that it lacks.
        let has = |entry: &&Entry| {
            let own = self.node.log.epoch_at(entry.id.index);
            self.rules.has_entry(own, entry.id.epoch)
        };
        let known = entries.iter().take_while(has).count();
        if known < entries.len() {
            self.append_to_log(prev.index.plus(known), entries[known..].to_vec());
        }
        // 5. Commit up to the end of this append. Beyond it, the log may still be that of an older leader.
        let matched = prev.index.plus(entries.len());
        self.commit_to(self.rules.follower_commit(commit, matched));
        self.record_claim(from, true, durable.min(matched));
        self.acknowledge(from, epoch, matched);
    }
}

impl<L: Log, S: Store> Node<L, S> {
    /// The last entry before the rejected `prev` at which this log may agree with the leader's. Epochs never
    /// decrease along a log, so no entry before `prev` in the leader's log has a later epoch than `prev`.
    fn highest_agreement(&self, prev: EntryId) -> EntryId {
        let up_to = self.log.last().index.min(prev.index.previous());
        let index = last_up_to_epoch(&self.log, prev.epoch, up_to);
        EntryId::new(self.log.epoch_at(index).expect("it is in the log"), index)
    }
}
