//! The *rollback check*: a replica that starts asks the members what it had promised to them.
//!
//! A disk can go back to an earlier state: somebody restores yesterday's copy of a volume, or a disk loses writes that it
//! had reported as synced. An earlier state looks like any other, but the peers remember.
//!
//! ```text
//!   n2 had acknowledged e1:9 to n0. It restarts, and its log ends at e1:7.
//!
//!   n2 → n0   Restarted
//!   n0 → n2   Promised: durable up to e1:9; my log ends at e1:12
//!   n2        does not have e1:9. It begins a rebuild.
//! ```
//!
//! - While it waits, the replica follows its leader, and neither votes nor acknowledges.
//! - **A restart does not end the check.** Each start asks again, and a lost entry counts even if the replica
//!   has stored a later epoch in between: see [`keeps`].
//! - **Only members end the check.** The replica asks the members in its log, those that an answer names, and
//!   whoever sends it a message. A learner may have forgotten who the members are, so it does not answer.
//! - A member may be down. Once a quorum has answered, the replica waits for
//!   [`Limits::recall_attempts`](crate::Limits::recall_attempts) election timeouts, and then goes on. It asks again when
//!   the peer connects, and may begin a rebuild then.
//! - A learner's disk may have gone back to before its promotion. So the first answer begins another rebuild,
//!   whatever it says.
//! - A peer records only entries that no leader can replace, and a candidate's own vote only if it has voted
//!   for that candidate, too. So a replica whose disk is intact lacks none of the recorded claims.
//!
//! An answer must include every claim that the peer will ever receive from the replica's earlier starts. The
//! caller ensures that with `katakv_policy::incarnation`.

use crate::election::campaign::insert;
use crate::step::Step;
use crate::vocabulary::ids::rename_keys;
use crate::{
    Branch, Config, EntryId, EpochHistory, HardState, Legacy, Log, Members, Message, Node, NodeId, PeerClaim,
    Rules, Store, Timer,
};
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// The phase of a replica's rollback check.
///
/// ```text
///   start --> Waits -- a quorum has answered, and the wait is over --> GoesOn
///               |                                                        |
///               +------> Over <-- all have answered, or it rebuilds -----+
/// ```
/// A replica *is new* if its disk is empty and may replace a lost one: see `empty_disk.rs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// The replica neither votes nor acknowledges. It still waits for `missing` answers.
    Waits { missing: usize, is_new: bool },
    /// The replica has stopped waiting, and votes and acknowledges again. It asks the silent members when
    /// they connect.
    GoesOn { is_new: bool },
    /// No question is open.
    Over,
}

/// A rollback check in progress: the state that the replica has found on its disk, and the peers' answers so
/// far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct RollbackCheck {
    /// Epoch and vote at startup. With an empty disk, the highest epoch that a peer has reported.
    pub(crate) hard: HardState,
    /// The log at startup, with what the replica has acknowledged since in the same epoch.
    pub(crate) log: EpochHistory,
    /// For each peer that the replica has asked: whether the answer is missing.
    pub(crate) is_missing: BTreeMap<NodeId, bool>,
    /// How many election timeouts have counted towards the wait for silent peers.
    pub(crate) attempts: u32,
    /// The peers that have answered as members, sorted by id.
    pub(crate) responders: Vec<NodeId>,
    /// The end of the freshest log that an answer has named, with the members of that log.
    pub(crate) freshest: Option<(EntryId, Members)>,
}

impl RollbackCheck {
    /// Begins a rollback check. Returns `None` if `Limits::recall_attempts` is 0.
    pub(crate) fn begin(config: &Config, hard: HardState, log: &impl Log) -> Option<RollbackCheck> {
        (config.limits.recall_attempts > 0).then(|| RollbackCheck {
            hard,
            log: log.epoch_history(log.last().index),
            is_missing: config.peers.map(|peer| (peer, true)).into(),
            ..RollbackCheck::default()
        })
    }

    /// Asks `peers` in place of the replicas that the configuration names.
    pub(crate) fn ask_only(&mut self, peers: impl Iterator<Item = NodeId>) {
        self.is_missing = peers.map(|peer| (peer, true)).collect();
    }

    /// The peers whose answers are missing.
    fn unanswered(&self) -> impl Iterator<Item = NodeId> {
        self.is_missing
            .iter()
            .filter_map(|(peer, is_missing)| is_missing.then_some(*peer))
    }

    /// Renames the members.
    pub(crate) fn rename_nodes(&mut self, name: impl Fn(NodeId) -> NodeId) {
        self.hard.vote = self.hard.vote.map(&name);
        self.responders.iter_mut().for_each(|peer| *peer = name(*peer));
        self.responders.sort();
        rename_keys(&mut self.is_missing, name);
    }
}

/// Whether a replica with the state `hard` and this `log` still has everything in `claim`.
///
/// A vote matters only in its own epoch. An acknowledged entry may be committed, so its loss counts even if
/// the replica is in a later epoch. The entry may be missing only if the log has an entry of a later epoch,
/// because the leader of that epoch had all committed entries.
///
/// The check has a limit. Suppose that the first leader's disk has gone back to empty, and its peers remember
/// only its vote. If that replica stores a later epoch and restarts before it hears of the vote, it stays a
/// voter. Nobody can tell this from a crash before its first sync. No voter with an entry votes for the
/// replica, but a write for which it had counted its own copy can be lost.
fn keeps<R: Rules + ?Sized>(rules: &R, claim: &PeerClaim, hard: &HardState, log: &EpochHistory) -> bool {
    let durable = claim.durable;
    let has_entries = log.epoch_at(durable.index) == Some(durable.epoch) || log.last().epoch > durable.epoch;
    match claim.epoch.cmp(&hard.epoch) {
        Ordering::Less => has_entries || rules.has_legacy(Legacy::ExcusesEarlierEpochs),
        // Any vote on the disk will do, because it keeps the replica from voting again in this epoch.
        Ordering::Equal => has_entries && (!claim.voted || hard.vote.is_some()),
        Ordering::Greater => false,
    }
}

impl<L, S> Node<L, S> {
    pub(super) fn rollback_check_phase(&self) -> Phase {
        let Some(check) = &self.rollback_check else {
            return Phase::Over;
        };
        let is_new = self.hard == HardState::default() && !self.rebuild.is_bootstrap_member;
        // A learner waits for as long as it takes: without a peer, nobody could promote it.
        if check.attempts >= self.config.limits.recall_attempts && self.membership().is_voter() {
            return Phase::GoesOn { is_new };
        }
        let missing = check.unanswered().count();
        Phase::Waits { missing, is_new }
    }

    /// Whether the replica has restarted, and waits to hear what it had promised. Until then it does not vote
    /// or acknowledge.
    pub fn checks_rollback(&self) -> bool {
        matches!(self.rollback_check_phase(), Phase::Waits { .. })
    }

    /// Whether the replica still needs the answer of `peer` for its rollback check.
    pub fn asks(&self, peer: NodeId) -> bool {
        self.unanswered().any(|asked| asked == peer)
    }

    /// The peers whose answers the rollback check still needs.
    pub fn unanswered(&self) -> impl Iterator<Item = NodeId> {
        self.rollback_check.iter().flat_map(RollbackCheck::unanswered)
    }
}

impl<L: Log, S> Node<L, S> {
    /// Whether the next election timeout counts as time spent waiting for a silent peer. Timeouts count once a quorum has
    /// answered, among the members of the freshest log that the replica knows of.
    pub fn waits_out<R: Rules + ?Sized>(&self, rules: &R) -> bool {
        self.rollback_check.as_ref().is_some_and(|check| {
            if rules.has_legacy(Legacy::GoesOnWithoutQuorum) {
                return !(self.is_new() && self.config.peers.iter().all(|peer| self.asks(*peer)));
            }
            let fresher = check.freshest.filter(|(last, _)| *last >= self.log.last());
            let members = fresher.map_or(self.members(), |(_, members)| members);
            let has_quorum =
                members.quorum(|member| member == self.id() || check.responders.contains(&member));
            rules.waits_out(has_quorum)
        })
    }
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// Whether the replica knows what it had promised before it restarted, or has waited long enough.
    pub(crate) fn has_checked_rollback(&self) -> bool {
        self.rules
            .has_checked_rollback(match self.node.rollback_check_phase() {
                Phase::Waits { missing, .. } => missing,
                Phase::GoesOn { .. } | Phase::Over => 0,
            })
    }

    /// Asks `peer` if its answer is missing. The connection to or from the peer is new, so the question may
    /// get through now.
    pub(crate) fn on_connected(&mut self, peer: NodeId) {
        if self.node.asks(peer) {
            let epoch = self.node.epoch();
            self.send(peer, Message::Restarted { epoch });
        }
    }

    /// Adds the sender of a message, and the members that an answer names, to the peers that the rollback
    /// check asks. The disk may have been rolled back to before a move, and then the replica has made claims
    /// to members that its log does not name.
    pub(crate) fn ask_unknown_peers(&mut self, from: NodeId, message: &Message) {
        let named = match message {
            Message::PromisedAmong { members, .. } => Some(members.all()),
            _ => None,
        };
        for peer in named.into_iter().flatten().chain([from]) {
            let is_other = self.node.allows_moves() && peer != self.node.id();
            if let Some(check) = &mut self.node.rollback_check
                && is_other
                && !check.is_missing.contains_key(&peer)
            {
                check.is_missing.insert(peer, true);
                self.on_connected(peer);
            }
        }
    }

    /// Repeats the unanswered questions after an election timeout.
    pub(crate) fn repeat_rollback_questions(&mut self) {
        self.rules.reached(Branch::AskedAgain);
        let counts = self.node.waits_out(self.rules);
        if let Some(check) = &mut self.node.rollback_check {
            check.attempts = check.attempts.saturating_add(counts.into());
        }
        self.enter_reported_epoch_if_new();
        for peer in Vec::from_iter(self.node.unanswered()) {
            self.on_connected(peer);
        }
        self.arm_timer(Timer::Election);
    }

    /// Tells a restarted peer what it had promised. A learner does not answer, except that a removed replica
    /// does, to name the members that have succeeded it.
    pub(crate) fn on_restarted(&mut self, from: NodeId) {
        let epoch = self.node.epoch();
        let claim = self.node.answer_to(from);
        let last = self.node.log.last();
        let members = self.node.group().map(|group| group.members);
        let is_removed = self.node.is_empty_learner() && members.is_some();
        let answer = match members {
            Some(members) => Message::PromisedAmong {
                epoch,
                claim,
                last,
                members,
            },
            None => Message::Promised { epoch, claim, last },
        };
        if is_removed || self.rules.answers_rollback_check(self.node.membership()) {
            self.send(from, answer);
        }
    }

    /// Handles a peer's report of what this replica had promised to it. The peer's log ends at `last`, and
    /// has these `members`.
    pub(crate) fn on_promised(
        &mut self,
        from: NodeId,
        claim: PeerClaim,
        last: EntryId,
        members: Option<Members>,
    ) {
        let node = &*self.node;
        let Some(check) = &node.rollback_check else {
            return self.rules.reached(Branch::RecalledAlready);
        };
        let has_kept = match node.rollback_check_phase() {
            // The replica may have made this claim since it started, so check the claim against the current
            // state.
            Phase::GoesOn { .. } if claim.epoch > check.hard.epoch => {
                let log = node.log.epoch_history(node.log.last().index);
                keeps(self.rules, &claim, &node.hard, &log)
            }
            _ => keeps(self.rules, &claim, &check.hard, &check.log),
        };
        // A learner always begins another rebuild, because it may have lost claims that this peer does not
        // know of.
        if !node.membership().is_voter() || !has_kept {
            return self.on_forgotten_claim(last);
        }
        self.record_rollback_answer(from, last, members);
        self.end_rollback_check();
    }

    pub(super) fn record_rollback_answer(&mut self, peer: NodeId, last: EntryId, members: Option<Members>) {
        if let Some(check) = &mut self.node.rollback_check {
            check.is_missing.insert(peer, false);
            if members.is_none_or(|members| members.contains(peer)) {
                insert(&mut check.responders, peer);
                check.freshest = check.freshest.max(members.map(|members| (last, members)));
            }
        }
    }

    /// Ends the rollback check, if all peers have answered.
    pub(super) fn end_rollback_check(&mut self) {
        self.node
            .rollback_check
            .take_if(|check| check.unanswered().next().is_none());
    }

    /// Begins a rebuild, because the replica's disk lacks, or may lack, something that the replica has
    /// claimed.
    pub(super) fn on_forgotten_claim(&mut self, last_of_peer: EntryId) {
        self.rules.reached(Branch::PromiseForgotten);
        self.begin_rebuild(last_of_peer);
    }
}
