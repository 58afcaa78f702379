//! A replica whose disk is empty, and whose node has not said that the directory is a founder's. The disk may be a lost one.
//!
//! After a bootstrap of version 15 the node knows, and says [`Regroup::Founder`](crate::Regroup::Founder) or
//! [`Regroup::Begun`](crate::Regroup::Begun) before any message arrives. In a cluster that an older program has founded, the
//! replica has to ask. Peers that have restarted do not remember its promises (`doubt.rs`), but they have their logs.
//!
//! - A new replica takes only questions and answers while it waits, and afterwards nothing else from a peer that has not
//!   answered. So its disk stays empty, and after a crash it is new again.
//! - **Any sign that the partition has begun makes it a learner**: a peer's entry, a peer's group, or the word of its node.
//! - Without such a sign, the replica has acknowledged nothing that counts. It may have voted, but in no later epoch than its
//!   peers are in, because a candidate syncs its epoch before it asks. So it enters the latest of these, with its vote spent.
//! - To go on without an answer is wrong if two disks are lost. So the replica gets no election timeouts unless its node
//!   allows that (`founding/former.rs`).

use crate::step::Step;
use crate::{EntryId, Epoch, HardState, Log, Message, Node, NodeId, Rules, Store};

impl<L, S> Node<L, S> {
    /// Whether its disk is empty, and a peer has yet to say that the cluster has not begun.
    pub fn is_new(&self) -> bool {
        self.recall.is_some() && self.hard == HardState::default() && !self.lives.is_founder
    }
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    pub(super) fn is_new(&self) -> bool {
        self.node.is_new() && self.rules.doubts_empty_disk()
    }

    /// Whether a message of `from` is for [`Step::receive_as_new`].
    pub(crate) fn is_new_to(&self, from: NodeId) -> bool {
        self.is_new() && (self.node.is_recalling() || self.node.asks(from))
    }

    pub(crate) fn receive_as_new(&mut self, from: NodeId, message: &Message) {
        match *message {
            Message::Restarted { .. } => self.on_restarted(from),
            Message::Promised {
                epoch,
                last: EntryId::ZERO,
                ..
            } => self.on_empty_log(from, epoch),
            // A dismissed peer has an empty log, too, but it knows of a group.
            Message::Promised { epoch, last, .. } | Message::PromisedAmong { epoch, last, .. } => {
                self.enter_epoch(epoch);
                self.has_forgotten(last);
            }
            // The replica has gone on without this peer, and its timer does not repeat the question any more.
            _ if !self.node.is_recalling() => self.on_connected(from),
            _ => {}
        }
    }

    fn on_empty_log(&mut self, from: NodeId, epoch: Epoch) {
        if let Some(recall) = &mut self.node.recall {
            recall.hard.epoch = recall.hard.epoch.max(epoch);
        }
        self.answered(from, EntryId::ZERO, None);
        self.begin_if_new();
        self.end_recall();
    }

    /// The node knows that this directory is a founder's. If the disk is empty, the replica has simply not been asked yet.
    pub(crate) fn on_founder(&mut self) {
        self.node.lives.is_founder = self.rules.trusts_founder();
    }

    /// The node knows that its cluster had begun without this disk.
    pub(crate) fn on_begun(&mut self) {
        if self.is_new() {
            self.has_forgotten(EntryId::ZERO);
        }
    }

    /// A new replica that waits no longer enters the latest epoch that a peer has reported.
    pub(crate) fn begin_if_new(&mut self) {
        let is_answered = self.node.unanswered().next().is_none();
        let begins = self.is_new() && (is_answered || !self.node.is_recalling());
        let vote = self.rules.vote_of_empty_disk(self.node.id());
        if let Some(recall) = &mut self.node.recall
            && begins
            && recall.hard.epoch > Epoch::ZERO
        {
            recall.hard.vote = vote;
            self.node.hard = recall.hard;
            self.persist_hard();
        }
    }
}
