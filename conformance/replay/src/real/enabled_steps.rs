//! Compares the steps that the real nodes would accept next with those that the model enables, in both
//! directions.
//!
//! | step | it is possible on real nodes if |
//! |---|---|
//! | a message arrives | its bytes are in flight, name this partition, and the receiver would accept it |
//! | a timer fires | it is armed, and would not only ask the peers again, unless the scope allows that |
//! | a record is synced | a record is appended and not synced |
//! | a crash keeps 0, 1, ... records | that many records are appended and not synced |
//! | a client writes or reads | the node serves; a condition names a version that a client has received |
//! | a log is compacted | the store has applied more than the log has dropped |
//! | leadership is transferred, or a move is asked for | the node leads |
//! | keys expire | the node leads, and its store says that some are due |
//! | a disk is lost | a damaged record is not the last one |
//! | a disk rolls back | the disk has enough synced records |
//!
//! `budget.rs` counts how often the scope still allows each step. Three things are taken from the model, and
//! only their effects are compared:
//!
//! - which faults are assumed not to happen;
//! - what the clients, the operator and the router do, such as which idempotent write is sent;
//! - the inputs that must change nothing.

use super::budget::Budget;
use super::mismatch::Mismatch;
use super::network::{Envelope, SimulatedNetwork};
use super::node::{NodeError, RealNode, node_index};
use katakv_core::{
    Correct, Effect, EntryId, Log, Message, NodeId, Partition, Reply, Snapshot, SnapshotData, StartFact,
    Store, Timer,
};
use katakv_model_actors::{Action, Cluster, ControlInput, Loss, MemNode, Msg, Scope, State, StoreAfterCrash};

#[derive(Clone)]
pub struct EnabledSteps {
    budget: Budget,
    /// The entries whose ids clients have received.
    acknowledged: Vec<EntryId>,
    /// The faults that the model assumes not to happen in the current state.
    excluded_faults: Vec<Action>,
    /// A buffer for the steps that the real nodes would accept. It is kept to reuse its allocation.
    real_steps: Vec<Action>,
}

impl EnabledSteps {
    pub fn new(scope: Scope) -> EnabledSteps {
        EnabledSteps {
            budget: Budget::new(scope),
            acknowledged: Vec::new(),
            excluded_faults: Vec::new(),
            real_steps: Vec::new(),
        }
    }

    /// Resets the state for a new trace.
    pub fn reset(&mut self) {
        self.budget.reset();
        self.acknowledged.clear();
        self.excluded_faults.clear();
    }

    pub fn step_taken(&mut self, action: &Action, before: &MemNode, effects: &[Effect]) {
        self.budget.spend(action, before);
        self.acknowledged
            .extend(effects.iter().filter_map(|effect| match effect {
                Effect::Reply {
                    reply: Reply::Written { at, outcome, .. },
                    ..
                } if outcome.is_done() => Some(*at),
                _ => None,
            }));
    }

    /// Takes from the model which faults cannot happen in `state`. Which faults may overlap, and how far a
    /// disk may roll back, are assumptions that no node can show.
    pub fn adopt_fault_assumptions(&mut self, cluster: &Cluster, state: &State) {
        self.budget.rules = cluster.rules;
        self.excluded_faults.clear();
        for node in state.all().map(|replica| replica.node().id()) {
            let losses = cluster
                .scope
                .losses
                .1
                .iter()
                .map(|loss| Action::Lose { node, loss: *loss });
            let unsynced = state.replica(node).disk().unsynced().len() as u8;
            let crashes = (0..=unsynced).map(|keep| any_crash(node, keep));
            let faults = losses.chain(crashes).chain([Action::Timeout {
                node,
                timer: Timer::Election,
            }]);
            self.excluded_faults
                .extend(faults.filter(|fault| !cluster.assumes(state, fault)));
        }
    }

    /// Drops the messages that the model drops, because their receivers would ignore them for good.
    pub fn drop_stale(&self, nodes: &[RealNode], network: &mut SimulatedNetwork) {
        network.drop_stale(|Envelope { to, message, .. }| {
            let to = &nodes[node_index(*to)];
            self.budget
                .drops_as_stale(message, to.replica(), to.records.durable().1)
        });
    }

    /// Compares what `nodes` would accept next with what the model enables.
    pub fn compare(
        &mut self,
        nodes: &mut [RealNode],
        partition: Partition,
        network: &mut SimulatedNetwork,
        enabled: &[Action],
    ) -> Result<(), Mismatch> {
        self.drop_stale(nodes, network);
        let mut real_steps = std::mem::take(&mut self.real_steps);
        real_steps.clear();
        self.add_steps(nodes, partition, &mut real_steps);
        real_steps.retain(|step| match step {
            Action::Crash { node, keep, .. } => !self.excluded_faults.contains(&any_crash(*node, *keep)),
            step => !self.excluded_faults.contains(step),
        });
        add_chosen_writes(&self.budget.left, nodes, enabled, &mut real_steps);
        let mut only_model = Vec::new();
        let mut only_real = Vec::new();
        for envelope in network.deliverable() {
            let Envelope {
                from, to, message, ..
            } = envelope;
            if !enabled.iter().any(|action| delivers(action, envelope)) {
                only_real.push(format!("{from} → {to}: {message}"));
            } else if let Some(why) = refusal(&mut nodes[node_index(*to)], partition, envelope)? {
                only_model.push(format!("{from} → {to}: {message} ({to} refuses it: {why})"));
            }
        }
        for action in enabled {
            let is_real = match action {
                Action::Deliver {
                    msg: Msg::Peer(_), ..
                } => network.deliverable().any(|envelope| delivers(action, envelope)),
                Action::Deliver { .. }
                | Action::ClientRequest { .. }
                | Action::NotifyRouter { .. }
                | Action::ResetRouter
                | Action::NoOp { .. } => true,
                Action::Ask {
                    node,
                    input: ControlInput::Start(StartFact::Begun) | ControlInput::Start(StartFact::Successor),
                } => nodes[node_index(*node)].replica().is_new(),
                Action::Ask {
                    node,
                    input: ControlInput::AskIfRemoved(_),
                } => nodes[node_index(*node)].replica().leader().is_none(),
                Action::Ask { node, .. } => nodes[node_index(*node)].replica().leader() == Some(*node),
                action => real_steps.contains(action),
            };
            if !is_real {
                only_model.push(action.to_string());
            }
        }
        let not_enabled = real_steps.iter().filter(|action| !enabled.contains(action));
        only_real.extend(not_enabled.map(Action::to_string));
        self.real_steps = real_steps;
        match only_model.is_empty() && only_real.is_empty() {
            true => Ok(()),
            false => Err(Mismatch::Steps {
                model: only_model.join("; "),
                real: only_real.join("; "),
            }),
        }
    }

    /// Adds to `steps` every step that the nodes would accept and the scope allows, except for messages and
    /// idempotent writes.
    fn add_steps(&self, nodes: &[RealNode], partition: Partition, steps: &mut Vec<Action>) {
        let budget = &self.budget;
        let left = &self.budget.left;
        for real in nodes {
            let replica = real.replica();
            let node = replica.id();
            let epoch = replica.epoch();
            let leads = replica.leader() == Some(node);
            let of = real.records.unsynced() as u8;
            if of > 0 {
                steps.push(Action::Sync { node });
            }
            if let Some(timer) = real.timer(partition)
                && budget.may_fire(timer, replica)
                && (!replica.checks_rollback()
                    || (left.unanswered && (left.limits.pre_vote || replica.waits_out(&Correct))))
            {
                steps.push(Action::Timeout { node, timer });
            }
            if replica.serving() {
                self.add_requests(node, steps);
            }
            if left.crashes > 0 {
                for store in left.stores.iter().copied() {
                    steps.extend((0..=of).map(|keep| Action::Crash {
                        node,
                        keep,
                        of,
                        store,
                    }));
                }
            }
            if leads && left.transfers > 0 && budget.may_campaign(epoch) {
                match left.sick {
                    true => steps.push(Action::StepDown { node }),
                    false => steps.extend(replica.peers().map(|to| Action::Transfer { node, to })),
                }
            }
            if left.compactions > 0 && replica.applied().index > replica.log().compacted().index {
                steps.push(Action::Compact { node });
            }
            if left.ticks > 0 {
                steps.push(Action::Tick { node });
            }
            let time_ms = budget.clock_ms(node).max(replica.store().clock_ms());
            if leads && left.expiries > 0 && !replica.store().deadlines().due(time_ms, 1).is_empty() {
                steps.push(Action::Expire { node });
            }
            if left.losses.0 > 0 {
                let is_possible = |loss: &&Loss| match *loss {
                    Loss::Disk | &Loss::ALL_RECORDS => true,
                    Loss::Record => real.records.durable().0 > 1,
                    Loss::Latest(records) => real.records.can_roll_back((*records).into()),
                };
                let losses = left.losses.1.iter().filter(is_possible);
                steps.extend(losses.map(|loss| Action::Lose { node, loss: *loss }));
            }
        }
    }

    /// Adds to `steps` the requests that clients may send to `node`, which is a serving leader.
    fn add_requests(&self, node: NodeId, steps: &mut Vec<Action>) {
        let left = &self.budget.left;
        for level in self.budget.levels().iter().copied() {
            let batches = left.batches.iter().copied().filter(|count| *count <= left.writes);
            steps.extend(batches.map(|count| Action::Write { node, level, count }));
            if left.transactions > 0 {
                let versions = self.acknowledged.iter().copied().map(Some).chain([None]);
                steps.extend(versions.map(|expects| Action::Transact { node, level, expects }));
            }
        }
        if left.reads > 0 && !left.has_writing_client() {
            steps.push(Action::Read { node });
        }
    }
}

/// Returns one action that stands for every crash of `node` that keeps `keep` unsynced records.
fn any_crash(node: NodeId, keep: u8) -> Action {
    Action::Crash {
        node,
        keep,
        of: 0,
        store: StoreAfterCrash::Kept,
    }
}

/// Adds to `steps` the writes that the model's clients have chosen. A write that the model enables at one
/// node must be possible at every serving node, and at no other.
fn add_chosen_writes(left: &Scope, nodes: &[RealNode], enabled: &[Action], steps: &mut Vec<Action>) {
    // In a sandbox, the player's writes follow those of a client actor, outside the budget.
    let has_late_writes = left.writes == 0 && left.has_writing_client() && left.sandbox;
    let replicas = nodes.iter().map(|real| real.replica());
    for replica in replicas.filter(|replica| replica.serving()) {
        let id = replica.id();
        steps.extend(enabled.iter().filter_map(|action| {
            let mut action = action.clone();
            match &mut action {
                Action::Idempotent { node, .. } | Action::Register { node } => *node = id,
                Action::Write { node, .. } if has_late_writes => *node = id,
                _ => return None,
            }
            Some(action)
        }));
    }
}

fn delivers(action: &Action, envelope: &Envelope) -> bool {
    matches!(action, Action::Deliver { from, to, msg: Msg::Peer(message) }
        if (*from, *to) == (envelope.from, envelope.to) && *message == envelope.message)
}

/// Returns why the replica of `partition` would refuse the message, or `None` if it would accept it.
fn refusal(
    real: &mut RealNode,
    partition: Partition,
    envelope: &Envelope,
) -> Result<Option<String>, NodeError> {
    if envelope.partition != partition {
        return Ok(Some(format!("its bytes name {}", envelope.partition)));
    }
    let mut message = envelope.message.clone();
    if let Message::Snapshot {
        snapshot: Snapshot { state, .. },
        ..
    } = &mut message
    {
        // The receiver will have the snapshot in its own store, under some name.
        *state = SnapshotData::Stored(0);
    }
    real.program().refusal(partition, envelope.from, message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Outcome, RequestId};

    /// A condition can name only the version of a write that has changed its key.
    #[test]
    fn a_step_that_was_taken_acknowledges_no_version_with_a_conflict() {
        let (condition, version) = (0, None);
        let state = katakv_model_actors::Cluster::new(Scope::BASE, &katakv_core::Correct).empty();
        for (outcome, versions) in [(Outcome::Done, 1), (Outcome::Conflict { condition, version }, 0)] {
            let mut steps = EnabledSteps::new(Scope::BASE);
            let (request, at, copies) = (RequestId(1), EntryId::ZERO, 2);
            let reply = Reply::Written { at, copies, outcome };
            steps.step_taken(
                &Action::Sync { node: NodeId(0) },
                state.replica(NodeId(0)).node(),
                &[Effect::Reply { request, reply }],
            );
            assert_eq!(steps.acknowledged.len(), versions);
        }
    }
}
