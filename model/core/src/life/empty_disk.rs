//! A replica whose disk is empty finds out whether its cluster is new, too.
//!
//! An empty disk is a new one or a lost one, and whoever has started the replica may be wrong about that. If the peers
//! have restarted, they do not remember its promises either (`recall.rs`). But they have their logs.
//!
//! - A new replica asks its peers, as every replica that starts. It takes nothing else from a peer that has not answered,
//!   and nothing from anybody while it waits. So its disk stays empty, and after a crash it is new again.
//! - **If a peer has an entry, the cluster has begun.** The replica becomes a learner, as after `katakv rebuild`.
//! - Otherwise it has acknowledged nothing that counts. It may have voted, but in no later epoch than its peers are in: a
//!   candidate syncs its epoch before it asks. So it enters the latest of these, with its vote spent.
//! - A cluster may begin with two replicas. So after [`Limits::recall_attempts`](crate::Limits::recall_attempts) election
//!   timeouts one answer is enough. That is wrong if both disks are lost ones, and the third replica is away. A caller
//!   that would rather wait gives a new replica no timeouts.
//!
//! A new cluster cannot end up with two learners: an entry needs a leader, and that leader and its voter are not new.

use crate::step::Step;
use crate::{EntryId, Epoch, HardState, Log, Message, Node, NodeId, Rules, Store};

impl<L, S> Node<L, S> {
    /// Whether its disk is empty, and a peer has yet to say that the cluster has not begun.
    pub fn is_new(&self) -> bool {
        self.recall.is_some() && self.hard == HardState::default()
    }
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    fn is_new(&self) -> bool {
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
                self.rebuild_itself(last);
            }
            // It has gone on without this peer, and its timer does not ask any more.
            _ if !self.node.is_recalling() => self.on_connected(from),
            _ => {}
        }
    }

    fn on_empty_log(&mut self, from: NodeId, epoch: Epoch) {
        if let Some(recall) = &mut self.node.recall {
            recall.hard.epoch = recall.hard.epoch.max(epoch);
        }
        self.answered(from);
        self.begin_if_new();
        self.end_recall();
    }

    /// Whether it is new and no peer has answered. Then no time is long enough: alone it could not begin anyway.
    pub(crate) fn is_new_and_alone(&self) -> bool {
        self.is_new() && self.node.config.peers.iter().all(|peer| self.node.asks(*peer))
    }

    /// If it is new and waits no longer, it enters the latest epoch of which it has heard.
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
