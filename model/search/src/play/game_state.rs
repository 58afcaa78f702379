//! A state of the model, plus the ongoing faults: killed nodes, isolated nodes and stalled disks.
//!
//! The model has no such faults, and needs none: each one only delays steps. A stalled disk does not sync,
//! and the messages to and from an isolated node wait. A killed node takes the model's crash step, which
//! includes its recovery, and then takes no step until it is restarted.

use super::client::Client;
use super::command::Verb;
use katakv_core::{EntryId, Index, Log, MembershipChange, Message, NodeId, Role};
use katakv_model_actors::{Action, Cluster, ControlInput, Expects, MemNode, Msg, State};
use std::collections::BTreeSet;

/// The complete state of a game between two commands: the model's state, the client, and the ongoing faults.
#[derive(Clone)]
pub struct GameState {
    /// The state of the model.
    pub state: State,
    /// The client that puts and gets.
    pub client: Client,
    /// The nodes that reach no peer. The client still reaches them.
    pub isolated: BTreeSet<NodeId>,
    /// The nodes whose disks do not sync.
    pub stalled: BTreeSet<NodeId>,
    pub(super) killed: BTreeSet<NodeId>,
    /// Whether the cluster has had time to recover: a `wait` command has fired timers until nothing was left
    /// to do, and only `get` commands have run since.
    pub(super) has_waited: bool,
}

pub(super) fn leads(node: &MemNode) -> bool {
    matches!(node.role(), Role::Leader(_))
}

impl GameState {
    pub(super) fn new(state: State) -> GameState {
        GameState {
            state,
            client: Client::default(),
            isolated: BTreeSet::new(),
            stalled: BTreeSet::new(),
            killed: BTreeSet::new(),
            has_waited: false,
        }
    }

    /// The ids of all replicas.
    pub fn ids(&self) -> Vec<NodeId> {
        self.state.all().map(|replica| replica.node().id()).collect()
    }

    /// Whether the node was killed, cannot restart, or has failed an assertion.
    pub fn is_down(&self, id: NodeId) -> bool {
        self.killed.contains(&id)
            || self
                .state
                .find(id)
                .is_some_and(|replica| replica.cannot_restart() || replica.has_panicked())
    }

    /// Whether messages travel between two nodes, or between a node and a client.
    pub fn connects(&self, one: NodeId, other: NodeId) -> bool {
        if self.state.find(one).and(self.state.find(other)).is_none() {
            return !self.is_down(one) && !self.is_down(other);
        }
        self.is_reachable(one) && self.is_reachable(other)
    }

    pub(super) fn is_reachable(&self, id: NodeId) -> bool {
        !self.is_down(id) && !self.isolated.contains(&id)
    }

    pub(super) fn running_nodes(&self) -> impl Iterator<Item = &MemNode> {
        let nodes = self.state.all().map(|replica| replica.node());
        nodes.filter(|node| !self.is_down(node.id()))
    }

    /// The serving leader of the latest epoch.
    pub fn leader(&self) -> Option<&MemNode> {
        self.running_nodes()
            .filter(|node| node.serving())
            .max_by_key(|node| node.epoch())
    }

    /// The syncs and deliveries that no fault delays.
    pub(super) fn due_actions(&self) -> Vec<Action> {
        let mut due = Vec::new();
        for node in self.running_nodes().map(MemNode::id) {
            if !self.stalled.contains(&node) && !self.state.replica(node).disk().unsynced().is_empty() {
                due.push(Action::Sync { node });
            }
        }
        let mut envelopes = Vec::from_iter(self.state.network().deliverable());
        envelopes.retain(|envelope| self.connects(envelope.from, envelope.to));
        // Deliver appends in log order. An append that overtook another would make the leader retransmit.
        envelopes.sort_by_key(|envelope| match &envelope.msg {
            Msg::Peer(Message::Append { prev, .. }) => prev.index,
            _ => Index::ZERO,
        });
        due.extend(envelopes.into_iter().map(|envelope| Action::Deliver {
            from: envelope.from,
            to: envelope.to,
            msg: envelope.msg.clone(),
        }));
        due
    }

    /// The step of the model that does `verb` at `node`, if that is possible now.
    pub fn step_for(&self, cluster: &Cluster, verb: Verb, node: NodeId) -> Option<Action> {
        let mut enabled = Vec::new();
        cluster.enabled(&self.state, &mut enabled);
        enabled
            .into_iter()
            .find(|step| step.node() == node && self.verb_for_step(step) == Some(verb))
    }

    fn verb_for_step(&self, step: &Action) -> Option<Verb> {
        let writes = self.state.history.levels.len();
        Some(match *step {
            Action::Idempotent { write, .. } if usize::from(write) < writes => Verb::Retry,
            Action::Write { level, .. }
            | Action::Idempotent {
                level,
                expects: Expects::Anything,
                ..
            } => Verb::Put(level),
            Action::Crash { keep: 0, .. } => Verb::Kill,
            Action::Timeout { .. } => Verb::Timeout,
            Action::Read { .. } => Verb::Read,
            Action::ClientRequest { .. } => Verb::Request,
            Action::ResetRouter => Verb::ResetRouter,
            Action::Lose { .. } => Verb::Wipe,
            Action::Compact { .. } => Verb::Compact,
            Action::Tick { .. } => Verb::Tick,
            Action::Expire { .. } => Verb::Expire,
            Action::Transfer { .. } | Action::StepDown { .. } => Verb::Transfer,
            Action::Ask {
                input:
                    ControlInput::ChangeMembers(MembershipChange::Move { .. })
                    | ControlInput::ChangeMembers(MembershipChange::Undo),
                ..
            } => Verb::Move,
            _ => return None,
        })
    }

    /// The optional commands, such as a compaction, that the scope allows at `node` now.
    pub fn further_verbs(&self, cluster: &Cluster, node: NodeId) -> Vec<Verb> {
        let mut enabled = Vec::new();
        cluster.enabled(&self.state, &mut enabled);
        enabled.retain(|step| step.node() == node);
        let mut verbs = Vec::from_iter(enabled.iter().filter_map(|step| self.verb_for_step(step)));
        verbs.retain(|verb| !matches!(verb, Verb::Put(_) | Verb::Kill | Verb::Timeout | Verb::Request));
        verbs.dedup();
        verbs
    }

    /// Whether the model has a step for a session read that carries `seen`. The entry must be in some log, or
    /// have been acknowledged. Only a mutant puts other positions into a token.
    pub(super) fn can_read_under(&self, seen: EntryId) -> bool {
        let mut logs = self.state.all().map(|replica| replica.node().log());
        logs.any(|log| log.epoch_at(seen.index) == Some(seen.epoch))
            || self.state.history.acks.iter().any(|ack| ack.at == seen)
    }

    /// Whether the election timer of a running node would fire, given time.
    pub(super) fn times_out(&self, node: &MemNode) -> bool {
        let is_peer = |peer: &&MemNode| peer.id() != node.id() && self.connects(peer.id(), node.id());
        let peers = Vec::from_iter(self.running_nodes().filter(is_peer));
        let hears_leader = peers
            .iter()
            .any(|peer| leads(peer) && node.leader() == Some(peer.id()));
        // A stalled disk cannot vote, because a vote counts only once it is synced.
        let can_vote = |id| self.connects(node.id(), id) && !self.stalled.contains(&id);
        let can_win = can_vote(node.id()) && node.members().quorum(can_vote);
        let waits_for_disk = !self.stalled.is_empty() && !can_win && !node.checks_rollback();
        // A node that reaches nobody, or too few working disks, times out once. Further timeouts would only
        // spend the budgets.
        let has_given_up = (peers.is_empty() || waits_for_disk) && node.leader().is_none();
        !leads(node) && !node.is_empty_learner() && !has_given_up && (!hears_leader || node.checks_rollback())
    }

    /// Whether `leader` has a quorum, and all members that it reaches follow it and have applied its log.
    pub(super) fn is_done(&self, leader: &MemNode) -> bool {
        let reaches = |id| self.connects(leader.id(), id);
        let mut reached = self
            .running_nodes()
            .filter(|it| reaches(it.id()) && leader.members().contains(it.id()));
        leader.members().quorum(reaches)
            && reached.all(|node| {
                node.applied() == leader.log().last() && node.membership().is_voter() && !self.times_out(node)
            })
    }

    /// Whether there is one leader, which has nothing left to do.
    pub(super) fn is_settled(&self) -> bool {
        let leaders = Vec::from_iter(self.running_nodes().filter(|node| leads(node)));
        matches!(leaders[..], [leader] if self.is_done(leader))
    }

    /// Whether the cluster must be available: it has had time to recover, and at most one node has a fault. A
    /// lost disk counts as a fault, because its node may still be a learner.
    pub(super) fn must_be_available(&self) -> bool {
        let faults = self.killed.union(&self.isolated).count() + usize::from(self.state.history.losses);
        // A real node may restart after a failed assertion, but the game keeps it down.
        let panics = self.state.all().filter(|it| it.has_panicked()).count();
        self.has_waited && faults + panics <= 1
    }
}
