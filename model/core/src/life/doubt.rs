//! A replica that restarts asks its peers what it had promised to them.
//!
//! A disk can go back to an earlier state: somebody restores yesterday's copy of a directory or of a volume, or
//! a disk loses writes that it had reported as synced. The replica then lacks votes and acknowledgements that
//! others count on. It cannot see that by itself, because an earlier state looks like any other. But its peers
//! remember what it had promised to them.
//!
//! ```text
//!   n2 had acknowledged e1:9 to n0. It restarts, and its log ends at e1:7.
//!
//!   n2 → n0   Restarted
//!   n0 → n2   Promised: durable up to e1:9; my log ends at e1:12
//!   n2        does not have e1:9. It is a learner from now on, as after a lost disk.
//! ```
//!
//! - Until both peers have answered, the replica promises nothing: it does not vote, campaign, acknowledge or
//!   confirm. It does follow its leader and extend its log.
//! - It compares each answer with what it *found* on its disk. What it has learned since proves nothing.
//! - A promise counts only in its epoch. A replica that is in a later epoch may have truncated what it had
//!   acknowledged before.
//! - A peer may be down. After [`Limits::recall_attempts`](crate::Limits::recall_attempts) election timeouts the
//!   replica goes on without its answer. It asks again when the peer connects, and may become a learner then. By
//!   now the answer may be about promises that it has made since, so these count as well.
//!
//! A learner asks as well: its disk may have gone back to a state from before its promotion. It cannot say which of the
//! promises it made after that, so the first answer begins another rebuild, whatever it says. Until then it reports
//! nothing about its disk, and no entry promotes it.
//!
//! **The id of such a rebuild is new.** It is the last entry in the log of the peer that has answered, or in its own if
//! that goes further. The promotion that follows is a later entry, and both peers have it on their disks
//! before it makes the replica a voter. So when the replica forgets something once more, the logs of both
//! peers end later than this time.
//!
//! Peers keep promises in memory. What remains undetected is listed in `specs/rebuild.md`.
//!
//! An answer must include every promise that has arrived. So the caller must not deliver a message that the
//! replica has sent before its restart after the question that it has sent since. A node does this by closing
//! a peer's older connection when the peer opens a new one.

use crate::life::promotion::rebuild_id_after;
use crate::step::Step;
use crate::{
    Branch, Config, EntryId, Epoch, EpochHistory, HardState, Index, Log, Membership, Message, Node, NodeId,
    Promise, REPLICAS, Rules, Store, Timer,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What a replica has found on its disk, until both peers have said what it had promised to them.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Recall {
    /// Of a new replica: what it may have had, by the answers so far.
    pub(super) hard: HardState,
    /// It also has what the replica has acknowledged since in the same epoch.
    log: EpochHistory,
    /// Whose answer is missing, in the order of `Config::peers`.
    unanswered: [bool; REPLICAS - 1],
    /// How many election timeouts have passed.
    attempts: u32,
    /// Where members change: for everybody else whom it asks, whether the answer is missing.
    #[serde(default, with = "crate::vocabulary::in_text")]
    others: BTreeMap<NodeId, bool>,
}

impl Recall {
    /// `None` if the protocol runs without it.
    pub(crate) fn begin(config: &Config, hard: HardState, log: &impl Log) -> Option<Recall> {
        (config.limits.recall_attempts > 0).then(|| Recall {
            hard,
            log: log.epoch_history(log.last().index),
            unanswered: [true; REPLICAS - 1],
            attempts: 0,
            others: BTreeMap::new(),
        })
    }

    /// Asks these in place of the founders.
    pub(crate) fn ask_only(&mut self, peers: impl Iterator<Item = NodeId>) {
        self.unanswered = [false; REPLICAS - 1];
        self.others = peers.map(|peer| (peer, true)).collect();
    }

    /// How many answers are missing.
    fn missing(&self) -> usize {
        let all = self.unanswered.iter().chain(self.others.values());
        all.filter(|is_missing| **is_missing).count()
    }

    /// Renames the members. `exchanged`: the peers change places.
    pub(crate) fn rename_nodes(&mut self, name: impl Fn(NodeId) -> NodeId, exchanged: bool) {
        self.hard.vote = self.hard.vote.map(name);
        if exchanged {
            self.unanswered.reverse();
        }
    }
}

/// Whether a replica with this state and the log `epoch_at` keeps a promise.
fn keeps(promise: &Promise, hard: &HardState, epoch_at: impl Fn(Index) -> Option<Epoch>) -> bool {
    if promise.epoch != hard.epoch {
        return promise.epoch < hard.epoch;
    }
    // With any vote on its disk it cannot vote again.
    let has_vote = !promise.voted || hard.vote.is_some();
    let durable = promise.durable;
    has_vote && epoch_at(durable.index) == Some(durable.epoch)
}

impl<L, S> Node<L, S> {
    /// Whether it has restarted, and waits to hear what it had promised. Until then it promises nothing. A learner
    /// waits for as long as it takes: without a peer, nobody could promote it.
    pub fn is_recalling(&self) -> bool {
        let attempts_max = self.config.limits.recall_attempts;
        let is_waiting = |recall: &Recall| recall.attempts < attempts_max || !self.membership().is_voter();
        self.recall.as_ref().is_some_and(is_waiting)
    }

    /// Whether it still has to ask `peer` what it had promised to it.
    pub fn asks(&self, peer: NodeId) -> bool {
        self.unanswered().any(|asked| asked == peer)
    }

    /// The peers that it still has to ask.
    pub fn unanswered(&self) -> impl Iterator<Item = NodeId> {
        self.recall.iter().flat_map(|recall| {
            let founders = self.config.peers.iter().zip(&recall.unanswered);
            founders
                .chain(&recall.others)
                .filter_map(|(peer, is_missing)| is_missing.then_some(*peer))
        })
    }
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// Whether this replica votes, campaigns, acknowledges entries and confirms leaders.
    pub(crate) fn may_promise(&self) -> bool {
        self.rules.is_voter(self.node.membership()) && self.has_recalled()
    }

    /// Whether it knows what it had promised before it restarted, or has waited long enough.
    pub(crate) fn has_recalled(&self) -> bool {
        let recall = self.node.recall.as_ref().filter(|_| self.node.is_recalling());
        self.rules.has_recalled(recall.map_or(0, Recall::missing))
    }

    /// A connection to or from `peer` is new: a question may get through now.
    pub(crate) fn on_connected(&mut self, peer: NodeId) {
        if self.node.asks(peer) {
            let epoch = self.node.epoch();
            self.send(peer, Message::Restarted { epoch });
        }
    }

    /// Its disk may have gone back to before a move, and it may have promised something to members that its log does not name. So
    /// while it asks, it also asks the sender of a message, and the members that an answer names.
    pub(crate) fn ask_whom_it_hears_of(&mut self, from: NodeId, message: &Message) {
        let named = match message {
            Message::PromisedAmong { members, .. } => Some(members.all()),
            _ => None,
        };
        for peer in named.into_iter().flatten().chain([from]) {
            let is_other = self.node.start_id().is_some() && peer != self.node.id() && !self.node.asks(peer);
            if let Some(recall) = &mut self.node.recall
                && is_other
                && !recall.others.contains_key(&peer)
            {
                recall.others.insert(peer, true);
                self.on_connected(peer);
            }
        }
    }

    /// An election timeout has passed, and answers are missing.
    pub(crate) fn ask_again(&mut self) {
        self.rules.reached(Branch::AskedAgain);
        let counts = !self.is_new_and_alone();
        if let Some(recall) = &mut self.node.recall {
            recall.attempts = recall.attempts.saturating_add(counts.into());
        }
        self.begin_if_new();
        for peer in Vec::from_iter(self.node.unanswered()) {
            self.on_connected(peer);
        }
        self.arm(Timer::Election);
    }

    /// Remembers what a peer promises to this replica in the present epoch: a vote, or that its disk has what
    /// is in this log up to `durable`.
    pub(crate) fn remember(&mut self, peer: NodeId, voted: bool, durable: Index) {
        if let Some(of) = self.node.log.epoch_at(durable)
            && self.node.config.limits.recall_attempts > 0
        {
            let epoch = self.node.epoch();
            self.node.promise_mut(peer).add(Promise {
                epoch,
                voted,
                durable: EntryId::new(of, durable),
            });
        }
    }

    /// It is about to promise something, although a peer has not answered. That will be in the answer, too.
    pub(crate) fn promise_anew(&mut self, durable: Index) {
        let Node {
            recall, hard, log, ..
        } = &mut *self.node;
        if let Some(recall) = recall
            && recall.hard.epoch == hard.epoch
        {
            recall.hard.vote = hard.vote;
            // It lacks the entry, or has another one there: a leader has truncated what was found.
            if recall.log.epoch_at(durable) != log.epoch_at(durable) {
                recall.log = log.epoch_history(durable);
            }
        }
    }

    /// A peer has restarted.
    pub(crate) fn on_restarted(&mut self, from: NodeId) {
        let (epoch, promise) = (self.node.epoch(), self.node.promise_of(from));
        let last = self.node.log.last();
        let answer = match self.node.group().map(|group| group.members) {
            Some(members) => Message::PromisedAmong {
                epoch,
                promise,
                last,
                members,
            },
            None => Message::Promised { epoch, promise, last },
        };
        self.send(from, answer);
    }

    /// A peer whose log ends at `last` says what this replica had promised to it.
    pub(crate) fn on_promised(&mut self, from: NodeId, promise: Promise, last: EntryId) {
        let (is_voter, is_recalling) = (self.node.membership().is_voter(), self.node.is_recalling());
        let keeps_now = keeps(&promise, &self.node.hard, |index| self.node.log.epoch_at(index));
        let Some(recall) = &self.node.recall else {
            return self.rules.reached(Branch::RecalledAlready);
        };
        let has_kept = match promise.epoch > recall.hard.epoch && !is_recalling {
            // From an epoch that it has forgotten, or from one that began since.
            true => keeps_now,
            false => keeps(&promise, &recall.hard, |index| recall.log.epoch_at(index)),
        };
        // A learner may lack promises that this peer does not know of.
        if !is_voter || !has_kept {
            return self.rebuild_itself(last);
        }
        self.answered(from);
        self.end_recall();
    }

    pub(super) fn answered(&mut self, peer: NodeId) {
        if let Some(recall) = &mut self.node.recall {
            if let Some(place) = self.node.config.place_of(peer) {
                recall.unanswered[place] = false;
            }
            if self.node.moves.start_id.is_some() || recall.others.contains_key(&peer) {
                recall.others.insert(peer, false);
            }
        }
    }

    /// Forgets the questions, if all are answered.
    pub(super) fn end_recall(&mut self) {
        self.node.recall.take_if(|recall| recall.missing() == 0);
    }

    /// The disk has gone back: the replica lacks a promise, or may lack one. It becomes a learner with the log that it
    /// has. The entries in it are real, and a learner may begin with any of them.
    pub(super) fn rebuild_itself(&mut self, last_of_peer: EntryId) {
        self.rules.reached(Branch::PromiseForgotten);
        self.become_learner(last_of_peer);
    }

    /// Begins a rebuild of its own, when a peer's log ends at `last_of_peer`.
    pub(crate) fn become_learner(&mut self, last_of_peer: EntryId) {
        self.follow(None);
        // Held votes and acknowledgements must not be sent: a learner makes no promises.
        self.node.sync_queue.forget_held();
        let rebuild_id = rebuild_id_after(last_of_peer.max(self.node.log.last()), self.node.start_id());
        self.node.hard.membership = Membership::Learner { rebuild_id };
        self.persist_hard();
        self.node.recall = None;
    }
}
