//! A trace, prepared for drawing: each step with its description, its changes and its messages, and the
//! reasons why properties are violated.

use super::changes::{self, Change, Kind};
use super::figure::{Fault, Figure};
use super::sent_messages::{SentMessage, SentMessages};
use crate::explain::{Explained, Explainer, Mistake};
use katakv_core::{NodeId, Role, SessionRead, Store};
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::words::state_table::{ROWS, StateTable};
use katakv_model_actors::world::nodes::NODES;
use katakv_model_actors::{Ack, Action, CLIENT, Cluster, MemNode, State, properties};
use katakv_model_mutants as mutants;
use katakv_model_search::liveness;
use katakv_model_trace::{Claimed, Description, FairRun, ReplayError, Trace};
use serde::Serialize;

/// A trace, prepared for drawing.
pub struct TraceSteps {
    /// The title, which says what the trace shows.
    pub title: String,
    /// What is wrong with the mutant, or what the scope is for.
    pub about: String,
    /// How a real node differs from the model, if one does.
    pub divergence: Option<Divergence>,
    /// The nodes of the lanes.
    pub(crate) members: Vec<NodeId>,
    /// The names of the rows of each step's state table.
    pub(crate) rows: Vec<&'static str>,
    /// The initial state, and then each step.
    pub(super) steps: Vec<DrawnStep>,
    pub(super) sent_messages: Vec<SentMessage>,
    /// Whether there are requests or replies.
    pub(super) has_client: bool,
    /// The step to which the last one leads back, if the trace ends in a cycle.
    pub(super) repeats_from: Option<usize>,
    pub(super) taken_by: StepSource,
}

/// The source of a trace's steps.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StepSource {
    /// The model, or our own nodes.
    Protocol,
    /// The proof, which has facts in place of a network and clients.
    Proof,
    /// A program whose state is unknown.
    Opaque,
}

impl StepSource {
    /// The words for a message that no step delivers. The run of a foreign program is over. A path of the
    /// model, or a part of a recording, may go on and deliver the message.
    pub(super) fn undelivered_label(self) -> &'static str {
        match self {
            StepSource::Opaque => "never delivered",
            StepSource::Protocol | StepSource::Proof => "not delivered",
        }
    }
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
    /// The node that takes the step. `None` for the initial state.
    pub(super) node: Option<NodeId>,
    pub(super) description: String,
    /// The messages that the step sends.
    pub(super) sends: Vec<String>,
    pub(super) changes: Vec<Change>,
    /// The role of each replica after the step.
    pub(super) band_roles: Vec<BandRole>,
    /// An explanation of each violation that first appears after the step.
    pub(super) violations: Vec<String>,
    pub(super) annotations: Annotations,
    /// The whole state after the step.
    pub(super) state_table: StateTable,
}

impl DrawnStep {
    pub(super) fn has(&self, kind: Kind) -> bool {
        self.changes.iter().any(|change| change.kind == kind)
    }
}

/// The explanations of a step. Most of them exist only for a step of the model.
#[derive(Default)]
pub(super) struct Annotations {
    /// What a mutant does wrong in the step, and what it should have done.
    pub(super) mistakes: Vec<String>,
    /// The node's decision, and the values that the user has asked to see.
    pub(super) values: Vec<String>,
    /// Notices that the faults end after the step, or that a cycle begins.
    pub(super) marks: Vec<String>,
    /// Further remarks on the end of the path. Only the last step has any.
    pub(super) remarks: Vec<String>,
    /// The markup of the nodes after the step.
    pub(super) grid: String,
    /// What a mutant's step does, and what the correct protocol does instead: lines with their classes.
    pub(super) outputs: Vec<(&'static str, String)>,
    /// The lines that sum up the step beside a stage, each with its CSS class.
    pub(super) brief: Vec<(&'static str, String)>,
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
    /// The lanes of the replicas, from the left. Each lane is named by the model's node id at that position.
    pub(super) fn lanes(&self) -> impl Iterator<Item = NodeId> + use<> {
        NODES.into_iter().take(self.members.len())
    }

    /// Replays `trace`, and prepares it for drawing.
    pub fn of(trace: &Trace) -> Result<TraceSteps, ReplayError> {
        let explainer = Explainer::of(trace)?;
        Ok(TraceSteps::drawn(
            explainer.cluster(),
            &explainer.explain()?,
            true,
        ))
    }

    /// Prepares a path through `cluster` for drawing. `has_grids` also renders the nodes after each step,
    /// which only a page needs.
    pub fn drawn(cluster: &Cluster, explained: &Explained, has_grids: bool) -> TraceSteps {
        let Claimed { trace, claim } = &explained.claimed;
        let mut sent_messages = SentMessages::new(cluster.scope.network);
        sent_messages.delivers_latest = claim.run.is_some();
        let mut steps = Vec::from_iter((0..explained.states.len()).map(|number| {
            let mut step = state_after(cluster, explained, number, has_grids);
            if let Some(action) = trace.steps[..number].last() {
                let before = &explained.states[number - 1];
                let transition = cluster
                    .perform(before, action)
                    .expect("the step has led to the next state");
                let taken = Step {
                    before,
                    action,
                    transition: &transition,
                };
                sent_messages.add_model_step(number, cluster, &taken);
                step.node = Some(match action {
                    Action::ClientRequest { .. } => CLIENT,
                    _ => action.node(),
                });
                let description = Description::of(cluster, before, action);
                step.annotations.values.splice(..0, description.decision());
                step.description = description.event;
                step.changes.extend(changes::model_step_changes(&taken));
            }
            step
        }));
        let sent_messages = sent_messages.all;
        for (number, step) in steps.iter_mut().enumerate() {
            step.sends = describe_sent_messages(
                StepSource::Protocol,
                sent_messages.iter().filter(|sent| sent.sent == number),
            );
        }
        steps[trace.steps.len()].annotations.remarks = explained.remarks.clone();
        let (title, mut about) = match trace.mutant.as_deref().and_then(mutants::find) {
            Some(mutant) => (
                format!("{} in the scope {}", mutant.name, trace.scope),
                format!("What is wrong with this protocol: {}.", mutant.description),
            ),
            None => (
                format!("{} steps in the scope {}", trace.steps.len(), trace.scope),
                cluster.scope.description.to_owned(),
            ),
        };
        about.extend(
            claim
                .question
                .as_ref()
                .map(|question| format!(" The question: {question}.")),
        );
        TraceSteps {
            repeats_from: claim.run.and_then(|run| run.cycle_from),
            taken_by: StepSource::Protocol,
            title,
            about,
            divergence: None,
            members: explained.states[0]
                .all()
                .map(|replica| replica.node().id())
                .collect(),
            rows: ROWS.map(|(name, _)| name).into(),
            has_client: sent_messages.iter().any(SentMessage::involves_client)
                || steps.iter().any(|step| step.node == Some(CLIENT)),
            steps,
            sent_messages,
        }
    }

    /// A title for the state after a step, and the tables before that step and after it.
    pub(crate) fn title_and_tables(&self, number: usize) -> (String, [&StateTable; 2]) {
        let title = match number {
            0 => "The start".to_owned(),
            _ => format!("After step {number}: {}", self.steps[number].description),
        };
        (
            title,
            [number.saturating_sub(1), number].map(|number| &self.steps[number].state_table),
        )
    }
}

/// Describes the state after `number` steps. The caller adds what the last of these steps has done.
fn state_after(cluster: &Cluster, explained: &Explained, number: usize, has_grid: bool) -> DrawnStep {
    let Explained { states, failures, .. } = explained;
    let state = &states[number];
    let run = explained.claimed.claim.run;
    let previous = number.checked_sub(1);
    let violated = properties::violated(cluster, state);
    let violated_before = previous.map_or(0, |before| properties::violated(cluster, &states[before]));
    let mut violations = properties::reasons(cluster, state, violated & !violated_before);
    if !violations.is_empty() {
        violations.extend(describe_session_reads(cluster, state, violated));
    }
    if previous.is_none_or(|before| failures[before].is_none()) {
        violations.extend(failures[number].clone());
    }
    let grid = has_grid.then(|| {
        let mut violations = properties::reasons(cluster, state, violated);
        violations.extend(failures[number].clone());
        let mut figure = Figure::of(cluster, state);
        figure.faults = Fault::on_path(explained, number);
        figure.violations = &violations;
        figure.nodes()
    });
    let mistakes = explained.mistakes.iter().filter(|mistake| mistake.step == number);
    let is_mistaken = mistakes.clone().any(|mistake| mistake.is_in_step);
    let outputs = mistakes.clone().flat_map(|Mistake { outputs, .. }| {
        [
            ("wrong", format!("✗ {}", outputs[0])),
            ("right", outputs[1].clone()),
        ]
    });
    let outputs = Vec::from_iter(outputs);
    let mistakes = Vec::from_iter(mistakes.map(|mistake| mistake.text()));
    let mut state_table = StateTable::of(state);
    if let Some(run) = run.filter(|run| run.faulty_steps < number) {
        mark_lost(&mut state_table.network, state, &states[run.faulty_steps], run);
    }
    DrawnStep {
        node: None,
        description: initial_text(state),
        sends: Vec::new(),
        changes: Vec::from_iter(is_mistaken.then(changes::mistake_marker)),
        band_roles: state.all().map(|replica| BandRole::of(replica.node())).collect(),
        violations,
        annotations: Annotations {
            mistakes,
            values: explained.values[number].clone(),
            marks: run.map(|run| run.before(number + 1)).unwrap_or_default(),
            remarks: Vec::new(),
            grid: grid.unwrap_or_default(),
            outputs,
            brief: Vec::new(),
        },
        state_table,
    }
}

/// Marks the messages that the end of the faults has lost, because the model keeps them in flight. `lines`
/// has one line for each message of `state`, and the faults have ended in the state `end`.
fn mark_lost(lines: &mut [String], state: &State, end: &State, run: FairRun) {
    let mut lost = Vec::from_iter(end.network().envelopes().filter(|it| !liveness::is_repeated(it)));
    for (line, envelope) in lines.iter_mut().zip(state.network().envelopes()) {
        let was_in_flight = lost.extract_if(.., |it| *it == envelope).next().is_some();
        if was_in_flight
            || run
                .away
                .is_some_and(|away| [envelope.from, envelope.to].contains(&away))
        {
            *line += " (lost)";
        }
    }
}

/// Describes what each session would get from each replica, if a property of sessions is violated.
fn describe_session_reads(cluster: &Cluster, state: &State, violated: u64) -> Vec<String> {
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
            let words = |answer| match (answer, node.store().get(cluster.key())) {
                (SessionRead::Answer, Some(found)) => String::from_utf8_lossy(&found.value).into_owned(),
                (SessionRead::Answer, None) => "no value".to_owned(),
                (SessionRead::NotCaughtUp, _) => "NotCaughtUp".to_owned(),
                (SessionRead::Lost(_), _) => "LOST".to_owned(),
            };
            let given = words(cluster.rules.session_read(node.log(), node.applied(), ack.at));
            match words(katakv_core::session_read(node.log(), node.applied(), ack.at)) {
                right if right == given => format!("{} would answer {given}", node.id()),
                right => format!(
                    "{} would answer {given}, which is WRONG: it must be {right}",
                    node.id()
                ),
            }
        });
        format!(
            "If the session that wrote v{} read now: {}.",
            ack.write,
            Vec::from_iter(answers).join("; ")
        )
    };
    state.history.acks.iter().map(session).collect()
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

/// Describes the messages that a step sends, and says which of them the trace does not deliver.
pub(super) fn describe_sent_messages<'a>(
    taken_by: StepSource,
    sent: impl Iterator<Item = &'a SentMessage>,
) -> Vec<String> {
    describe_grouped_messages(sent.filter(|sent| !sent.is_delivered_at_once()), |sent| {
        sent.label_with_fate(&format!(", {}", taken_by.undelivered_label()))
    })
}

/// Describes messages, with one line for all that have the same text: `to n1 and n2: Append e1:2`.
pub(super) fn describe_grouped_messages<'a>(
    sent: impl Iterator<Item = &'a SentMessage>,
    text_of: impl Fn(&SentMessage) -> String,
) -> Vec<String> {
    let mut lines: Vec<(String, Vec<String>)> = Vec::new();
    for sent in sent {
        let text = text_of(sent);
        let to = sent.names[1].clone();
        match lines
            .iter_mut()
            .find(|(known, receivers)| *known == text && !receivers.contains(&to))
        {
            Some((_, receivers)) => receivers.push(to),
            None => lines.push((text, vec![to])),
        }
    }
    let lines = lines.into_iter();
    lines
        .map(|(text, receivers)| format!("to {}: {text}", receivers.join(" and ")))
        .collect()
}
