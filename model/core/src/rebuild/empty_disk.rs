//! The start of a replica whose disk is empty, and whose node has not said that the directory is a bootstrap
//! member. Such a replica is *new*. Its disk may replace a lost one.
//!
//! After a committed bootstrap, the node knows whether it is a member, and tells the replica before any
//! message arrives (`startup.rs`). In a cluster that an older program has bootstrapped, the replica has to
//! ask. Peers that have restarted do not remember its claims (`rollback_check.rs`), but they have their logs.
//!
//! - While a new replica waits, it accepts only the messages of the rollback check. Afterwards, the same
//!   holds for each peer that has not answered. So its disk stays empty, and after a crash it is new again.
//! - **Any sign that the partition has begun makes it a learner**: a peer has an entry or a group, or the
//!   replica's node says so.
//! - Without such a sign, the replica has acknowledged nothing that counts. It may have voted, but in no
//!   later epoch than its peers are in, because a candidate syncs its epoch before it asks. So it enters the
//!   latest of their epochs, and records a vote for itself so that it cannot grant another.
//! - Going on without a peer's answer is unsafe if two disks are lost. So the replica gets no election
//!   timeouts unless its node allows that (`Bootstrap::lets_new_replicas_go_on` in `katakv_policy`).

use crate::rebuild::rollback_check::Phase;
use crate::step::Step;
use crate::{EntryId, Epoch, Legacy, Log, Message, Node, NodeId, Rules, Store};

impl<L, S> Node<L, S> {
    /// Whether the replica's disk is empty, and some peer has yet to confirm that the cluster has not begun.
    pub fn is_new(&self) -> bool {
        match self.rollback_check_phase() {
            Phase::Waits { is_new, .. } | Phase::GoesOn { is_new } => is_new,
            Phase::Over => false,
        }
    }
}

impl<L: Log, S> Node<L, S> {
    /// The next rebuild id, if the caller has given no random number. The id is derived from the later of
    /// this log's last entry and `last_of_peer`. With three fixed members, the promotion makes every log
    /// longer, so no later rebuild gets the same id. With moves, ids could repeat.
    pub(in crate::rebuild) fn id_by_logs(&self, last_of_peer: EntryId) -> u64 {
        let last = last_of_peer.max(self.log.last());
        let of_log = (last.epoch.0 << 40).wrapping_add(last.index.0);
        of_log.wrapping_add(self.start_id().unwrap_or(0))
    }
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// Whether this replica handles the messages of `from` as a new replica, with [`Step::receive_as_new`].
    pub(crate) fn is_new_to(&self, from: NodeId) -> bool {
        let is_new_to_it = match self.node.rollback_check_phase() {
            Phase::Waits { is_new, .. } => is_new,
            Phase::GoesOn { is_new } => is_new && self.node.asks(from),
            Phase::Over => false,
        };
        is_new_to_it && !self.rules.has_legacy(Legacy::TrustsEmptyDisk)
    }

    pub(crate) fn receive_as_new(&mut self, from: NodeId, message: &Message) {
        match *message {
            Message::Restarted { .. } => self.on_restarted(from),
            Message::Promised {
                epoch,
                last: EntryId::ZERO,
                ..
            } => self.on_empty_log(from, epoch),
            // A removed peer has an empty log, too, but it knows of a group.
            Message::Promised { epoch, last, .. } | Message::PromisedAmong { epoch, last, .. } => {
                self.enter_epoch(epoch);
                self.on_forgotten_claim(last);
            }
            // The replica has gone on without this peer, and its timer does not repeat the question any more.
            _ if !self.node.checks_rollback() => self.on_connected(from),
            _ => {}
        }
    }

    fn on_empty_log(&mut self, from: NodeId, epoch: Epoch) {
        if let Some(check) = &mut self.node.rollback_check {
            check.hard.epoch = check.hard.epoch.max(epoch);
        }
        self.record_rollback_answer(from, EntryId::ZERO, None);
        self.enter_reported_epoch_if_new();
        self.end_rollback_check();
    }

    /// Makes a new replica a learner, because its node knows that the cluster had begun without this disk.
    pub(crate) fn on_cluster_begun(&mut self) {
        if self.node.is_new() && !self.rules.has_legacy(Legacy::TrustsEmptyDisk) {
            self.on_forgotten_claim(EntryId::ZERO);
        }
    }

    /// Once a new replica stops waiting, enters the latest epoch that a peer has reported.
    pub(crate) fn enter_reported_epoch_if_new(&mut self) {
        let begins = match self.node.rollback_check_phase() {
            Phase::Waits { missing: 0, is_new } | Phase::GoesOn { is_new } => {
                is_new && !self.rules.has_legacy(Legacy::TrustsEmptyDisk)
            }
            Phase::Waits { .. } | Phase::Over => false,
        };
        let vote = self.rules.vote_of_empty_disk(self.node.id());
        if let Some(check) = &mut self.node.rollback_check
            && begins
            && check.hard.epoch > Epoch::ZERO
        {
            check.hard.vote = vote;
            self.node.hard = check.hard;
            self.persist_hard_state();
        }
    }
}
