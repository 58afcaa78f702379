//! Three real nodes, and the joining nodes of a scope with moves, stepped in lockstep with the model and
//! compared with it.

pub mod fork;
pub mod server_steps;

use super::enabled_steps::EnabledSteps;
use super::mismatch::Mismatch;
use super::mistake::substitute_mutant_replies;
use super::network::SimulatedNetwork;
use super::node::{NodeError, RealNode, node_index};
use super::program::Host;
use super::snapshots;
use katakv_codec as codec;
use katakv_core::{
    AckLevel, Base, Correct, Effect, EntryId, Input, Log, Message, NodeId, Partition, Record, Request,
    RequestBody, RequestId, Snapshot, SnapshotData, Timer,
};
use katakv_model_actors::{
    Action, Cluster, Disks, DynRules, Loss, MEMBERS, Msg, Replica, Scope, State, Transition,
};
use katakv_model_trace::divergence;
use katakv_node::lockstep::Done;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

pub struct RealCluster {
    /// The real nodes, indexed by [`node_index`].
    nodes: Vec<RealNode>,
    /// For each node, the model's replica before its first start.
    unstarted: Vec<Replica>,
    /// The partition that the current trace uses.
    partition: Partition,
    network: SimulatedNetwork,
    enabled_steps: EnabledSteps,
    /// Whether a node has lost its disk, and with it all partitions.
    has_lost_disk: bool,
    /// How many later traces share the first trace's steps up to its last crash: see `cluster/fork.rs`.
    siblings: u8,
    fork: Option<fork::Fork>,
}

impl RealCluster {
    /// Starts three nodes with empty directories below `data_dir`. Removes whatever `data_dir` holds.
    pub fn new(data_dir: &Path, scope: Scope) -> Result<RealCluster, NodeError> {
        RealCluster::of(None, data_dir, &Cluster::new(scope, &Correct), 0)
    }

    /// Starts new nodes for the model `cluster`. With a `binary`, each node is a process of that program.
    pub fn of(
        binary: Option<&Path>,
        data_dir: &Path,
        cluster: &Cluster,
        siblings: u8,
    ) -> Result<RealCluster, NodeError> {
        let host = binary.map_or(Host::Here, |binary| Host::Process(binary.to_owned()));
        RealCluster::start_on_host(&host, data_dir, cluster, siblings, Partition(0))
    }

    fn start_on_host(
        host: &Host,
        data_dir: &Path,
        cluster: &Cluster,
        siblings: u8,
        partition: Partition,
    ) -> Result<RealCluster, NodeError> {
        let scope = cluster.scope;
        if data_dir.exists() {
            fs::remove_dir_all(data_dir)?;
        }
        let ids = || MEMBERS.into_iter().chain(scope.joining_nodes());
        let nodes = ids().map(|id| RealNode::new(data_dir, id, scope.limits, host.clone()));
        let mut real = RealCluster {
            nodes: nodes.collect::<Result<_, _>>()?,
            unstarted: ids().map(|id| cluster.unstarted(id)).collect(),
            partition,
            network: SimulatedNetwork::new(scope.network),
            enabled_steps: EnabledSteps::new(scope),
            has_lost_disk: false,
            siblings,
            fork: None,
        };
        real.nodes.iter_mut().for_each(|node| node.siblings = siblings);
        real.begin()?;
        Ok(real)
    }

    /// Brings the replicas of an unused partition into the state in which the model's replicas begin.
    fn begin(&mut self) -> Result<(), NodeError> {
        for (node, unstarted) in self.nodes.iter_mut().zip(&self.unstarted) {
            node.first_start(self.partition, unstarted)?;
        }
        Ok(())
    }

    /// Makes the nodes run the mutant `mistake` from now on.
    pub fn install_mutant(&mut self, mistake: &'static DynRules) {
        for node in &mut self.nodes {
            node.mistake = Some(mistake);
        }
    }

    /// Continues with the next partition. Returns `false` if no unused one is left.
    pub fn next_partition(&mut self) -> Result<bool, NodeError> {
        for node in &mut self.nodes {
            node.finish_trace()?;
        }
        self.network.clear();
        self.enabled_steps.reset();
        self.partition.0 += 1;
        let is_unused =
            !self.has_lost_disk && self.siblings == 0 && self.partition.0 < katakv_core::PARTITIONS;
        if is_unused {
            self.begin()?;
        }
        Ok(is_unused)
    }

    /// Takes the step `action` on the real nodes. Compares everything with `expected`, the model's
    /// transition.
    pub fn perform(
        &mut self,
        cluster: &Cluster,
        action: &Action,
        expected: &Transition,
    ) -> Result<(), Mismatch> {
        if is_at_client(action) {
            return Ok(());
        }
        self.execute(cluster, action, expected)?;
        self.compare_states(cluster, &expected.state)
    }

    /// Compares the whole state of every node with the model's `state`, and the nodes' answers to queries.
    pub fn compare_states(&mut self, cluster: &Cluster, state: &State) -> Result<(), Mismatch> {
        self.adopt_fault_assumptions(cluster, state);
        for node in &mut self.nodes {
            compare(node, self.partition, state, node.replica().id())?;
        }
        let bodies = queries(cluster, state);
        state
            .all()
            .try_for_each(|replica| self.query(cluster, state, replica.node().id(), bodies.clone()))
    }

    /// Takes a step and compares only its effects. In an earlier trace with the same prefix,
    /// [`RealCluster::perform`] has already compared the state after this step.
    pub fn repeat_checked_step(
        &mut self,
        cluster: &Cluster,
        action: &Action,
        expected: &Transition,
    ) -> Result<(), Mismatch> {
        if is_at_client(action) {
            return Ok(());
        }
        self.execute(cluster, action, expected)?;
        let id = action.node();
        self.nodes[node_index(id)].cache_replica(expected.state.replica(id).node());
        self.enabled_steps.drop_stale(&self.nodes, &mut self.network);
        Ok(())
    }

    /// Takes a step on its node, and compares the effects.
    fn execute(&mut self, cluster: &Cluster, action: &Action, expected: &Transition) -> Result<(), Mismatch> {
        let id = action.node();
        let partition = self.partition;
        let mut effects = match action {
            Action::Crash { keep, store, .. } => {
                self.nodes[node_index(id)].crash(partition, usize::from(*keep), *store)?;
                self.restarted(id, &expected.state)?
            }
            Action::Lose { loss, .. } => {
                let node = &mut self.nodes[node_index(id)];
                match loss {
                    Loss::Latest(records) => {
                        if *expected.state.replica(id).flushed() == Default::default() {
                            node.forget_flushed(partition);
                        }
                        node.roll_back_disk((*records).into())?;
                    }
                    Loss::Disk | Loss::Record => {
                        node.lose_disk(expected.state.history.losses.into())?;
                        self.has_lost_disk = true;
                    }
                }
                self.restarted(id, &expected.state)?
            }
            Action::Deliver {
                from,
                to,
                msg: Msg::Peer(message),
            } => {
                let message = self.receive(*from, *to, message)?;
                self.input(id, Input::Receive { from: *from, message })?
            }
            // Only the model has clocks. A node learns the time from the input that tells it to expire keys.
            Action::Tick { .. } => Vec::new(),
            _ => {
                let input = expected
                    .input
                    .as_deref()
                    .cloned()
                    .expect("every other step is an input");
                self.input(id, input)?
            }
        };
        while cluster.scope.disks == Disks::Immediate
            && let records @ 1.. = self.nodes[node_index(id)].records.unsynced()
        {
            effects.extend(self.input(id, Input::Synced(records as u32))?);
        }
        let mistake = self.nodes[node_index(id)].mistake;
        self.network
            .drop_refused(mistake.map_or(&Correct, |mistake| mistake.rules()));
        self.enabled_steps
            .step_taken(action, self.nodes[node_index(id)].replica(), &effects);
        compare_effects(id, &expected.effects[..], &effects[..])
    }

    /// Gives a restarted node its first inputs, and connects it to its peers. Returns the effects.
    fn restarted(&mut self, id: NodeId, model: &State) -> Result<Vec<Effect>, Mismatch> {
        self.network.break_connections_to(id);
        let config = *self.nodes[node_index(id)].replica().config();
        let mut effects = vec![Effect::Arm(Timer::Election)];
        // The model chooses what a server draws at random.
        let started = self.nodes[node_index(id)].read(self.partition)?;
        for input in model.replica(id).first_inputs(started) {
            effects.extend(self.input(id, Input::Start(input))?);
        }
        if config.limits.recall_attempts > 0 {
            self.network.restart(id);
            for peer in self.nodes[node_index(id)].read(self.partition)?.peers() {
                effects.extend(self.input(id, Input::Connected { peer })?);
            }
        }
        Ok(effects)
    }

    /// Takes from the model which faults may happen in `state`.
    pub fn adopt_fault_assumptions(&mut self, cluster: &Cluster, state: &State) {
        self.enabled_steps.adopt_fault_assumptions(cluster, state);
    }

    /// Compares the steps that the real nodes could take next with `enabled`, the model's steps.
    pub fn compare_enabled(&mut self, enabled: &[Action]) -> Result<(), Mismatch> {
        self.enabled_steps
            .compare(&mut self.nodes, self.partition, &mut self.network, enabled)
    }

    /// Sends `node` requests that change nothing, and compares its answers with the model's.
    fn query(
        &mut self,
        cluster: &Cluster,
        state: &State,
        node: NodeId,
        bodies: Vec<RequestBody>,
    ) -> Result<(), Mismatch> {
        let request = |(body, number)| Request {
            id: RequestId(u64::MAX - number),
            body,
        };
        let input = Input::Requests(bodies.into_iter().zip(0..).map(request).collect());
        let mut expected = Vec::new();
        let mut replica = state.replica(node).node().clone();
        cluster.rules.step(&mut replica, input.clone(), &mut expected);
        substitute_mutant_replies(cluster.rules, &replica, &input, &mut expected);
        let effects = self.input(node, input)?;
        compare_effects(node, &expected, &effects)
    }

    /// Gives a node an input. Returns its effects in the model's terms, decoded from what it wrote and sent.
    fn input(&mut self, id: NodeId, input: Input) -> Result<Vec<Effect>, Mismatch> {
        let partition = self.partition;
        let node = &mut self.nodes[node_index(id)];
        let mut effects = Vec::new();
        for done in node.handle(partition, input)? {
            effects.push(match done {
                Done::Appended { record, .. } | Done::Submitted { record } => {
                    let mut record: Record = codec::decode(&record)?;
                    if let Some(hard) = record.hard {
                        node.records.set_last_epoch(hard.epoch);
                    }
                    if let Some(Base::Installed(snapshot)) = &mut record.base {
                        snapshot.state = node.inline_snapshot(partition, &snapshot.state);
                    }
                    Effect::Persist(record)
                }
                Done::Sent { to, message, frames } => {
                    self.network.send([id, to], partition, message.clone(), &frames)?;
                    Effect::Send { to, message }
                }
                Done::Replied { request, reply } => Effect::Reply { request, reply },
                Done::Armed { timer, .. } => Effect::Arm(timer),
            });
        }
        Ok(effects)
    }

    /// Delivers `message`, and returns it as the receiver decodes it. As in the server, a snapshot first goes
    /// into the receiver's store.
    fn receive(&mut self, from: NodeId, to: NodeId, message: &Message) -> Result<Message, Mismatch> {
        let Some(envelope) = self.network.deliver(from, to, message) else {
            let message = message.to_string();
            return Err(Mismatch::NeverSent { from, to, message });
        };
        if !matches!(envelope.message, Message::Snapshot { .. }) {
            return Ok(envelope.message);
        }
        let (epoch, epoch_history, pages) = snapshots::decode(envelope.frames);
        let name = self.nodes[node_index(to)].stage(self.partition, &pages)?;
        let state = SnapshotData::Stored(name);
        let snapshot = Snapshot { epoch_history, state };
        Ok(Message::Snapshot { epoch, snapshot })
    }
}

/// Returns the queries with which a node's answers are compared:
///
/// - a stale read;
/// - for each acknowledged write, a session read and a wait for each level;
/// - the fate of each acknowledged write, and of the last entry of each log.
///
/// In the model these are properties and not steps, since they change nothing.
fn queries(cluster: &Cluster, state: &State) -> Vec<RequestBody> {
    let acks = &state.history.acks;
    let last = state.all().map(|replica| replica.node().log().last());
    let entries: BTreeSet<EntryId> = acks.iter().map(|ack| ack.at).chain(last).collect();
    let key = cluster.key().clone();
    let mut bodies = vec![RequestBody::StaleRead { key }];
    for ack in acks {
        let key = cluster.key().clone();
        let at = ack.at;
        bodies.push(RequestBody::Read { key, seen: at });
        let levels = [AckLevel::Leader, AckLevel::Quorum, AckLevel::All];
        bodies.extend(levels.map(|level| RequestBody::AwaitLevel { at, level }));
    }
    bodies.extend(entries.into_iter().map(|at| RequestBody::Fate { at }));
    bodies
}

/// Whether `action` is a step of a client or its router, in which no node takes part.
pub fn is_at_client(action: &Action) -> bool {
    action.node() == katakv_model_actors::CLIENT || matches!(action, Action::ClientRequest { .. })
}

fn compare_effects(node: NodeId, model: &[Effect], real: &[Effect]) -> Result<(), Mismatch> {
    if model == real {
        return Ok(());
    }
    let [model, real] = divergence::of_effects([model, real]);
    Err(Mismatch::Effects { node, model, real })
}

/// Compares the whole replica, durable and volatile, and its armed timer.
fn compare(real: &mut RealNode, partition: Partition, state: &State, node: NodeId) -> Result<(), Mismatch> {
    let replica = state.replica(node);
    let model = replica.node();
    let model_timer = Some(replica.timer());
    let real_timer = real.timer(partition);
    let real = real.read(partition)?;
    if real == model && real_timer == model_timer {
        return Ok(());
    }
    let [model, real] = divergence::of_nodes([(model, model_timer), (real, real_timer)]);
    Err(Mismatch::State { node, model, real })
}

/// Something about the nodes is changed behind the model's back. The comparison of possible steps must show
/// it.
#[cfg(test)]
mod tests {
    use super::*;
    use katakv_model_actors::scopes;
    use katakv_wire::wire::{NodeFrame, PeerFrame, frame};

    const VOTER: NodeId = NodeId(1);

    /// Three nodes in the scope `tiny`: n0 campaigns, the vote of n1 is not synced, the request to n2 is in
    /// flight. Also returns what the model enables.
    fn during_an_election(data_dir: &Path) -> (RealCluster, Vec<Action>) {
        let scope = scopes::find("tiny").expect("the scope exists");
        let cluster = Cluster::new(scope, &Correct);
        let mut real = RealCluster::new(data_dir, scope).unwrap();
        let (mut state, mut enabled) = (cluster.empty(), Vec::new());
        for step in 0..=3 {
            enabled.clear();
            cluster.enabled(&state, &mut enabled);
            real.compare_enabled(&enabled).unwrap();
            let is_next = |action: &&Action| match action {
                Action::Timeout { .. } => step == 0 && action.node() == NodeId(0),
                Action::Sync { .. } => step == 1,
                Action::Deliver { to, .. } => step == 2 && *to == VOTER,
                _ => false,
            };
            if let Some(action) = enabled.iter().find(is_next) {
                let transition = cluster.perform(&state, action).unwrap();
                real.perform(&cluster, action, &transition).unwrap();
                state = transition.state;
            }
        }
        (real, enabled)
    }

    /// Replaces the message in flight by the same one from another sender or of another partition.
    fn resend(real: &mut RealCluster, from: Option<NodeId>, partition: Partition) {
        let envelope = real.network.deliverable().next().cloned();
        let envelope = envelope.expect("one is in flight");
        let (ends, message) = ([from.unwrap_or(envelope.from), envelope.to], envelope.message);
        let mut bytes = Vec::new();
        frame::encode(
            &mut bytes,
            &NodeFrame::Message(PeerFrame::new(partition, message.clone())),
        );
        real.network.clear();
        real.network.send(ends, partition, message, &bytes).unwrap();
    }

    #[test]
    fn every_difference_in_the_possible_steps_is_found() {
        type Change = fn(&mut RealCluster);
        const HERE: Partition = Partition(0);
        // What is changed, and a step that only the model then has, and one that only the nodes have.
        let cases: [(Change, &str, &str); 5] = [
            (|real| real.network.clear(), "n0 → n2", ""),
            (|real| resend(real, Some(VOTER), HERE), "n0 → n2", "n1 → n2"),
            (|real| resend(real, None, Partition(1)), "its bytes name p1", ""),
            (|real| real.nodes[2].clear_timer(HERE), "n2", ""),
            (|real| real.nodes[1].finish_trace().unwrap(), "n1", "n1"),
        ];
        for (change, only_model, only_real) in cases {
            let data_dir = tempfile::tempdir().unwrap();
            let (mut real, enabled) = during_an_election(data_dir.path());
            change(&mut real);
            let mismatch = real.compare_enabled(&enabled).unwrap_err();
            let [model, real] = mismatch.sides().expect("the steps differ");
            assert!(model.contains(only_model), "{mismatch}");
            assert!(
                real.contains(only_real) && real.is_empty() == only_real.is_empty(),
                "{mismatch}"
            );
        }
    }

    #[test]
    fn the_same_nodes_serve_one_trace_in_each_partition() {
        let data_dir = tempfile::tempdir().unwrap();
        let mut real = RealCluster::new(data_dir.path(), Scope::BASE).unwrap();
        let further =
            std::iter::repeat_with(|| real.next_partition().unwrap()).take_while(|is_unused| *is_unused);
        assert_eq!(1 + further.count(), usize::from(katakv_core::PARTITIONS));
    }
}
