//! Steps that real nodes have recorded, prepared for drawing like those of the model.

use super::changes;
use super::sent_messages::SentMessages;
use super::text::shortened;
use super::trace_steps::{Annotations, BandRole, DrawnStep, StepSource, TraceSteps, describe_sent_messages};
use katakv_core::{Effect, Input, NodeId, REPLICAS};
use katakv_model_actors::words::records::record_text;
use katakv_model_actors::words::state_table::{NODE_ROWS, StateTable};
use katakv_model_actors::{Action, CLIENT, ControlInput, MemNode, Msg};
use katakv_model_process::text::joined;

/// Texts are cut after this many characters, because a real value may have a megabyte.
const LETTERS_MAX: usize = 160;

/// One step of a real replica.
pub struct RecordedStep {
    /// The step's position in the recording.
    pub place: String,
    /// The replica's input. `None` if the step is the replica's start.
    pub input: Option<Input>,
    /// The replica's state before the step, if that is known.
    pub before: Option<MemNode>,
    /// The replica's state after the step.
    pub after: MemNode,
    /// What the protocol has asked the node to do.
    pub effects: Vec<Effect>,
}

impl RecordedStep {
    /// The step as a sentence.
    pub fn description(&self) -> String {
        let node = self.after.id();
        let asked = |input| Action::Ask { node, input }.to_string();
        let sentence = match self.input.clone() {
            None => format!("{node} starts"),
            Some(Input::Receive { from, message }) => format!("{from} → {node}: {}", Msg::Peer(message)),
            Some(Input::Timeout(timer)) => Action::Timeout { node, timer }.to_string(),
            Some(Input::Requests(requests)) => {
                let bodies = joined(requests.iter().map(|request| &request.body), "; ");
                format!("clients ask {node}: {bodies}")
            }
            Some(Input::Synced(1)) => Action::Sync { node }.to_string(),
            Some(Input::Synced(records)) => format!("{node} syncs {records} records"),
            Some(Input::Compact { .. }) => Action::Compact { node }.to_string(),
            Some(Input::Transfer { to: Some(to) }) => Action::Transfer { node, to }.to_string(),
            Some(Input::Transfer { to: None }) => format!("{node} is asked to transfer leadership"),
            Some(Input::Connected { peer }) => format!("{node} has a new connection with {peer}"),
            Some(Input::Clock { .. }) => format!("{node} is given the time"),
            Some(Input::ChangeMembers(change)) => asked(ControlInput::ChangeMembers(change)),
            Some(Input::Start(fact)) => asked(ControlInput::Start(fact)),
            Some(Input::AskIfRemoved(member)) => asked(ControlInput::AskIfRemoved(member)),
            Some(Input::UncountedHeartbeat) => {
                format!("{node} is asked to send heartbeats, and not count them")
            }
            Some(Input::Resume) => format!("{node} applies entries again"),
            Some(Input::StepDown) => Action::StepDown { node }.to_string(),
        };
        format!("{} ({})", truncated_text(&sentence), self.place)
    }
}

/// An effect in words: `the message “Vote e1” to n2`.
pub fn effect_text(effect: &Effect) -> String {
    truncated_text(&match effect {
        Effect::Persist(record) => format!("the record “{}”", record_text(record)),
        Effect::Send { to, message } => format!("the message “{message}” to {to}"),
        Effect::Reply { request, reply } => format!("the answer “{reply}” to request {}", request.0),
        Effect::Arm(timer) => format!("the timer {timer:?}"),
    })
}

pub(super) fn truncated_text(text: &str) -> String {
    match text.char_indices().nth(LETTERS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

impl TraceSteps {
    /// Prepares `recorded` for drawing. These are steps of the replicas on `members`. `wrong` is the
    /// violation after the last step, if there is one.
    pub fn of_recording(
        title: String,
        members: &[NodeId],
        recorded: &[RecordedStep],
        wrong: Option<String>,
    ) -> TraceSteps {
        let mut messages = SentMessages::for_members(members);
        // The initial state of each replica is the state before its first step.
        let mut nodes = Vec::from_iter(members.iter().map(|member| {
            let first = recorded.iter().find(|step| step.after.id() == *member);
            first.and_then(|step| step.before.as_ref())
        }));
        let drawn = |nodes: &[Option<&MemNode>]| DrawnStep {
            node: None,
            description: "Before these steps".to_owned(),
            sends: Vec::new(),
            changes: Vec::new(),
            band_roles: nodes
                .iter()
                .map(|node| node.map_or(BandRole::Follower, BandRole::of))
                .collect(),
            violations: Vec::new(),
            annotations: Annotations::default(),
            state_table: StateTable::of_nodes(nodes),
        };
        let mut steps = vec![drawn(&nodes)];
        for step in recorded {
            let Some(lane) = messages.lane(step.after.id()) else {
                continue;
            };
            nodes[usize::from(lane.0).min(REPLICAS)] = Some(&step.after);
            messages.add_recorded_step(steps.len(), lane, step);
            steps.push(DrawnStep {
                node: Some(lane),
                description: step.description(),
                changes: changes::recorded_step_changes(step),
                ..drawn(&nodes)
            });
        }
        let sent_messages = messages.all;
        for (number, step) in steps.iter_mut().enumerate() {
            step.sends = describe_sent_messages(
                StepSource::Protocol,
                sent_messages.iter().filter(|sent| sent.sent == number),
            );
        }
        if let Some(last) = steps.last_mut() {
            last.violations.extend(wrong);
        }
        TraceSteps {
            title: shortened(&title, LETTERS_MAX),
            about: "What real nodes have recorded, in an order in which it can have happened. A message that is never \
                    delivered here may have arrived later."
                .to_owned(),
            divergence: None,
            repeats_from: None,
            taken_by: StepSource::Protocol,
            members: members.into(),
            rows: NODE_ROWS.map(|(name, _)| name).into(),
            has_client: sent_messages.iter().any(|sent| sent.involves_client()),
            steps,
            sent_messages,
        }
    }

    /// The steps as lines of text, each with what it has changed.
    pub fn lines(&self) -> String {
        let mut text = String::new();
        for (number, step) in self.steps.iter().enumerate() {
            if number > 0 {
                text += &format!("{number:>4}. {}\n", step.description);
            }
            let changes = joined(step.changes.iter().map(|change| change.text()), "; ");
            let replies = self
                .sent_messages
                .iter()
                .filter(|sent| (sent.sent, sent.to) == (number, CLIENT));
            let replies = truncated_text(&joined(replies.map(|reply| reply.text()), "; "));
            for line in [&changes, &replies]
                .into_iter()
                .chain(&step.violations)
                .filter(|line| !line.is_empty())
            {
                text += &format!("      {line}\n");
            }
        }
        text
    }
}
