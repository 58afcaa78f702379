//! A trace, prepared for drawing: each step with its description, its changes and its messages, and the
//! reasons why properties are violated.

use super::changes::{self, Change};
use super::sent_messages::{SentMessage, SentMessages};
use katakv_core::{NodeId, Role, SessionRead, Sound, Store};
use katakv_model_lib::mutants::protocol::MemNode;
use katakv_model_lib::system::step::Step;
use katakv_model_lib::words::state_table::{ROWS, StateTable};
use katakv_model_lib::world::nodes::NODES;
use katakv_model_lib::{Ack, Action, CLIENT, State, System, mutants, properties};
use katakv_model_search::liveness::Cycle;
use katakv_model_trace::{ReplayError, Trace};
use serde::Serialize;

/// A trace, prepared for drawing.
pub struct TraceSteps {
    /// What the trace is of.
    pub title: String,
    /// What is wrong with the mutant, or what the scope is for.
    pub about: String,
    /// Where a real node does something else than the model, if one does.
    pub divergence: Option<Divergence>,
    /// The nodes of the lanes.
    pub(super) members: Vec<NodeId>,
    /// The names of the rows of each state.
    pub(super) rows: Vec<&'static str>,
    /// The initial state, and then each step.
    pub(super) steps: Vec<DrawnStep>,
    pub(super) sent_messages: Vec<SentMessage>,
    /// Whether there are requests or replies.
    pub(super) has_client: bool,
    /// The step to which the last one leads back, if the trace ends in a cycle.
    pub(super) repeats_from: Option<usize>,
    /// Whether it is a counterexample of the proof, which has facts in place of a network and clients.
    pub(super) is_of_proof: bool,
}

/// How a real node differs from the model at the end of a trace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Divergence {
    /// The difference in a sentence.
    pub words: String,
    /// What the model has, and what the node has instead.
    pub sides: Vec<[String; 2]>,
}

/// One step, or the initial state.
pub(super) struct DrawnStep {
    /// Where it happens. The initial state is at no replica.
    pub(super) node: Option<NodeId>,
    pub(super) description: String,
    /// The messages that it sends.
    pub(super) sends: Vec<String>,
    pub(super) changes: Vec<Change>,
    /// What each replica is after it.
    pub(super) band_roles: Vec<BandRole>,
    /// Why properties are violated after it that held before.
    pub(super) violations: Vec<String>,
    /// The whole state after it.
    pub(super) state_table: StateTable,
}

/// A replica's role, as far as a band shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BandRole {
    Follower,
    PreCandidate,
    Candidate { epoch: u64 },
    Leader { epoch: u64 },
}

impl BandRole {
    pub(super) fn of(node: &MemNode) -> BandRole {
        let epoch = node.epoch().0;
        match node.role() {
            Role::Follower { .. } => BandRole::Follower,
            Role::PreCandidate { .. } => BandRole::PreCandidate,
            Role::Candidate { .. } => BandRole::Candidate { epoch },
            Role::Leader(_) => BandRole::Leader { epoch },
        }
    }
}

impl TraceSteps {
    /// The lanes of the replicas, from the left. Each has the id that the model has there.
    pub(super) fn lanes(&self) -> impl Iterator<Item = NodeId> + use<> {
        NODES.into_iter().take(self.members.len())
    }

    /// Prepares `trace`.
    pub fn of(trace: &Trace) -> Result<TraceSteps, ReplayError> {
        let system = trace.system()?;
        let states = trace.replay(&system)?;
        let (title, about) = match trace.mutant.as_deref().and_then(mutants::find) {
            Some(mutant) => (
                format!("{} in the scope {}", mutant.name, trace.scope),
                format!("What is wrong with this protocol: {}.", mutant.description),
            ),
            None => (
                format!("{} steps in the scope {}", trace.steps.len(), trace.scope),
                system.scope.description.to_owned(),
            ),
        };
        Ok(build_steps(&system, &states, &trace.steps, title, about))
    }
}

/// Prepares the steps between `states`.
pub(crate) fn build_steps(
    system: &System,
    states: &[State],
    actions: &[Action],
    title: String,
    about: String,
) -> TraceSteps {
    let mut sent_messages = SentMessages::new(system.scope.network);
    let cycle = Cycle::of(states, actions);
    sent_messages.delivers_latest = cycle.is_some();
    let mut violated_before = 0;
    let (mut steps, departs) = (Vec::new(), departure(system, states, actions));
    for (number, state) in states.iter().enumerate() {
        let violated = properties::violated(system, state);
        let mut step = DrawnStep {
            node: None,
            description: initial_text(state),
            sends: Vec::new(),
            changes: Vec::new(),
            band_roles: state.all().map(|replica| BandRole::of(replica.node())).collect(),
            violations: properties::reasons(system, state, violated & !violated_before),
            state_table: StateTable::of(state),
        };
        violated_before = violated;
        if number > 0 {
            let (before, action) = (&states[number - 1], &actions[number - 1]);
            let transition = system
                .perform(before, action)
                .expect("the step has led to the next state");
            let taken = Step {
                before,
                action,
                transition: &transition,
            };
            sent_messages.take(number, system, &taken);
            step.node = Some(action.node());
            step.description = action.describe(before);
            step.changes = changes::of(&taken);
            if departs == Some(number) {
                step.changes.insert(0, changes::mistake());
            }
        }
        if !step.violations.is_empty() {
            step.violations.extend(sessions(system, state, violated));
        }
        steps.push(step);
    }
    let sent_messages = sent_messages.all;
    for (number, step) in steps.iter_mut().enumerate() {
        step.sends = sends(sent_messages.iter().filter(|sent| sent.sent == number));
    }
    steps[actions.len()]
        .violations
        .extend(cycle.as_ref().map(Cycle::to_string));
    TraceSteps {
        repeats_from: cycle.map(|cycle| cycle.first),
        is_of_proof: false,
        title,
        about,
        divergence: None,
        members: states[0].all().map(|replica| replica.node().id()).collect(),
        rows: ROWS.map(|(name, _)| name).into(),
        has_client: sent_messages.iter().any(SentMessage::is_clients)
            || steps.iter().any(|step| step.node == Some(CLIENT)),
        steps,
        sent_messages,
    }
}

/// The number of the first step in which the sound protocol would do something else.
fn departure(system: &System, states: &[State], actions: &[Action]) -> Option<usize> {
    let mut sound = System::new(system.scope, &Sound);
    sound.checks_refinement = system.checks_refinement;
    let outcome = |system: &System, before, action| {
        let transition = system.perform(before, action)?;
        Some((
            Vec::from_iter(transition.state.all().cloned()),
            transition.effects,
        ))
    };
    let mut steps = (1..).zip(states.iter().zip(actions));
    let departs = steps
        .find(|(_, (before, action))| outcome(system, before, action) != outcome(&sound, before, action));
    departs.map(|(number, _)| number)
}

/// If a property of sessions is violated: what each session would get from each replica.
fn sessions(system: &System, state: &State, violated: u64) -> Vec<String> {
    let of_sessions = [
        "read your writes",
        "no silent loss",
        "compaction keeps the epoch history",
    ];
    if !properties::names(violated)
        .iter()
        .any(|name| of_sessions.contains(name))
    {
        return Vec::new();
    }
    let session = |ack: &Ack| {
        let answers = state.all().map(|replica| {
            let node = replica.node();
            let words = |answer| match (answer, node.store().get(system.key())) {
                (SessionRead::Answer, Some(found)) => String::from_utf8_lossy(&found.value).into_owned(),
                (SessionRead::Answer, None) => "no value".to_owned(),
                (SessionRead::NotCaughtUp, _) => "NotCaughtUp".to_owned(),
                (SessionRead::Lost(_), _) => "LOST".to_owned(),
            };
            let given = words(system.rules.session_read(node.log(), node.applied(), ack.at));
            match words(katakv_core::session_read(node.log(), node.applied(), ack.at)) {
                right if right == given => format!("{} answers {given}", node.id()),
                right => format!(
                    "{} answers {given}, which is WRONG: it must be {right}",
                    node.id()
                ),
            }
        });
        format!(
            "The session that wrote v{} reads: {}.",
            ack.write,
            Vec::from_iter(answers).join("; ")
        )
    };
    state.ledger.acks.iter().map(session).collect()
}

fn initial_text(state: &State) -> String {
    let leader = state.all().find(|replica| replica.node().serving());
    match leader.map(|leader| leader.node()) {
        Some(leader) => format!(
            "Start: {} leads epoch {} and serves",
            leader.id(),
            leader.epoch().0
        ),
        None => "Start: three empty disks".into(),
    }
}

/// The messages of a step, those with the same text in one line: `to n1 and n2: Append e1:2`.
pub(super) fn sends<'a>(sent: impl Iterator<Item = &'a SentMessage>) -> Vec<String> {
    let mut lines: Vec<(String, Vec<String>)> = Vec::new();
    for sent in sent.filter(|sent| !sent.is_at_once()) {
        let fate = if sent.delivered.is_empty() {
            ", never delivered"
        } else {
            ""
        };
        let (text, to) = (format!("{}{fate}", sent.label()), sent.names[1].clone());
        match lines.iter_mut().find(|(known, _)| *known == text) {
            Some((_, receivers)) => receivers.push(to),
            None => lines.push((text, vec![to])),
        }
    }
    let lines = lines.into_iter();
    lines
        .map(|(text, receivers)| format!("to {}: {text}", receivers.join(" and ")))
        .collect()
}
