//! Steps in words, with the node's own messages and records. The terminal, the page and the Explorer show
//! them.

use super::action::Action;
use super::answer::{Outcome, Reply};
use super::checker::Checker;
use super::nodes::Nodes;
use super::offers::{Offers, REPLICAS_MIN};
use super::path::Path;
use super::payload::Payload;
use super::recovery::{Fault, TIME_LIMIT, recover};
use super::violation::{Kind, Violation};
use super::world::{World, records};
use crate::lines::{Level, json};
use crate::printed::printable;
use katakv_core::NodeId;
use katakv_model_process::text::{grouped, joined};
use katakv_model_ui::diagram::{self, Caption, OpaqueStep, TraceSteps};
use std::sync::Arc;

/// The rows of the table beside the picture.
const ROWS: [&str; 5] = [
    "leads",
    "timers",
    "last read at",
    "disk: not synced",
    "disk: last synced",
];

/// How many steps of a recovery are shown, and how many messages in flight.
const RECOVERY_STEPS_MAX: usize = 30;
const IN_FLIGHT_MAX: usize = 12;

/// The most lines of a node's stderr that are shown for one step.
const LOG_LINES_MAX: usize = 20;

/// A path so far: its steps in words, and the state after them.
#[derive(Clone)]
pub struct Story {
    pub world: World,
    /// The start, and then each step.
    pub steps: Vec<Arc<OpaqueStep>>,
    pub violation: Option<Violation>,
}

impl Story {
    /// The story of `path` before its first step.
    pub fn begin(nodes: &mut Nodes, offers: &Offers, path: &Path) -> Story {
        let mut world = path.world(offers);
        let violation = world.start(nodes).err();
        let count = ["three", "four", "five"][usize::from(path.replicas - REPLICAS_MIN)];
        let start = OpaqueStep {
            description: format!("Start: {count} empty disks"),
            sends: sent_messages(&world, 0),
            marks: world.nodes().flat_map(|node| stderr_tail(&world, node)).collect(),
            ..displayed_state(&world, violation.as_ref())
        };
        Story {
            world,
            steps: vec![Arc::new(start)],
            violation,
        }
    }

    /// The story of the whole `path`, up to its first violation.
    pub fn of(nodes: &mut Nodes, offers: &Offers, path: &Path) -> Story {
        let mut story = Story::begin(nodes, offers, path);
        for step in &path.steps {
            story.take(nodes, step);
        }
        if let Some(level) = path.recovery {
            story.recover(nodes, level, path.lasting);
        }
        story
    }

    /// Takes the possible step that is closest to `action`, unless a violation has ended the story.
    pub fn take(&mut self, nodes: &mut Nodes, action: &Action) {
        let Some(action) = self
            .world
            .closest_possible_step(action)
            .filter(|_| self.violation.is_none())
        else {
            return;
        };
        let before = self.world.clone();
        self.violation = self.world.take(nodes, &action).err();
        let step = step(&before, &action, &self.world, self.violation.as_ref());
        self.steps.push(Arc::new(step));
    }

    /// Ends the faults and runs the recovery. Its first steps are shown, and one more step summarises the
    /// rest.
    pub fn recover(&mut self, nodes: &mut Nodes, level: Level, lasting: Option<Fault>) {
        if self.violation.is_some() {
            return;
        }
        let mut end = self.world.clone();
        let mut steps = Vec::new();
        let violation = recover(&mut end, nodes, level, lasting, TIME_LIMIT, &mut steps).err();
        let last = self.steps.last_mut().expect("there is a start");
        let except = Fault::exception_clause(lasting);
        let mark = format!("The faults end here{except}. What is in flight is lost. Later messages arrive.");
        Arc::make_mut(last).marks.push(mark);
        self.world.network.clear();
        for action in steps.iter().take(RECOVERY_STEPS_MAX) {
            self.take(nodes, action);
        }
        if self.violation.is_none() {
            let untold = grouped(steps.len().saturating_sub(RECOVERY_STEPS_MAX));
            self.steps.push(Arc::new(OpaqueStep {
                description: format!("{untold} more steps without a fault{except}"),
                ..displayed_state(&end, violation.as_ref())
            }));
            self.world = end;
            self.violation = violation;
        }
    }

    pub fn diagram_steps(&self, title: &str, about: &str) -> TraceSteps {
        let steps = Vec::from_iter(self.steps.iter().map(Arc::as_ref));
        diagram::of_opaque(title, about, &ROWS, &steps)
    }

    /// The steps as lines of text, each followed by its observable results.
    pub fn lines(&self) -> String {
        let at_start = self.steps[0].marks.iter();
        let mut text = String::from_iter(at_start.map(|line| format!("        {line}\n")));
        for (number, (before, step)) in (1..).zip(self.steps.iter().zip(&self.steps[1..])) {
            text += &format!("{number:>4}. {}\n", step.description);
            let is_new = |(node, epoch): &(usize, &String)| {
                !epoch.is_empty() && before.cells[0].get(*node) != Some(epoch)
            };
            let new_leaders = step.cells[0].iter().enumerate().filter(is_new);
            let leads = new_leaders.map(|(node, epoch)| format!("n{node} leads {epoch}"));
            let lost = step.lost.iter().map(|record| format!("lost: {record}"));
            let replies = step.replies.iter().map(|reply| reply.text.clone());
            for line in leads.chain(lost).chain(replies).chain(step.marks.clone()) {
                text += &format!("        {line}\n");
            }
        }
        text
    }
}

/// A violation as a sentence that stands alone.
pub fn describe_violation(violation: &Violation) -> String {
    let why = printable(&violation.why);
    match violation.kind {
        Kind::Breaks(guarantee) => format!("The guarantee “{}” is broken. {why}.", guarantee.sentence()),
        Kind::NotDeterministic => format!("The node is not deterministic. {why}."),
        _ => format!("{why}."),
    }
}

fn step(before: &World, action: &Action, after: &World, violation: Option<&Violation>) -> OpaqueStep {
    let node = action.node();
    let old = before
        .replicas
        .get(usize::from(node))
        .cloned()
        .unwrap_or_default();
    let new = after.replica(node);
    let has_answered = new.last.as_ref().map(Arc::as_ptr) != old.last.as_ref().map(Arc::as_ptr);
    let answer = new.answer().filter(|_| has_answered);
    let crashes = matches!(action, Action::Crash { .. });
    let lost = if crashes { &old.disk[new.synced..] } else { &[] };
    // The checker forgets a get once it is answered. So use a copy that sees only the requests.
    let mut asked = before.checker.clone();
    let label = match action {
        Action::Put { writes, .. } => {
            asked.issue_puts(node, after.steps, writes);
            Some(format!(
                "put {}",
                joined(writes.iter().map(|write| format!("v{}", write.id)), " ")
            ))
        }
        Action::Read { key, .. } => {
            asked.issue_gets(node, key.as_deref());
            Some(format!("get {}", key.as_deref().unwrap_or("all")))
        }
        _ => None,
    };
    let description = printable(&action.to_string());
    let replies = answer.iter().flat_map(|answer| &answer.replies);
    let members = new.members().filter(|members| old.members() != Some(members));
    let mut marks = Vec::from_iter(members.map(|members| format!("n{node} has the members {members:?}")));
    marks.extend(answer.iter().flat_map(|_| stderr_tail(after, node)));
    OpaqueStep {
        node: Some(NodeId(node)),
        delivers: before
            .message_index(action)
            .map(|place| before.network[place].number),
        sends: sent_messages(after, before.sent),
        request: label.map(|label| Caption {
            label,
            text: description.clone(),
        }),
        description,
        replies: replies.map(|reply| reply_caption(&asked, reply)).collect(),
        crashes,
        synced: records(&old.disk[old.synced..new.synced])
            .map(describe_record)
            .collect(),
        lost: records(lost).map(describe_record).collect(),
        appended: answer
            .iter()
            .flat_map(|answer| &answer.records)
            .map(describe_record)
            .collect(),
        marks,
        ..displayed_state(after, violation)
    }
}

/// The last lines that `node` has written to stderr before its last answer.
fn stderr_tail(world: &World, node: u8) -> Vec<String> {
    let log = world
        .replica(node)
        .last
        .as_ref()
        .and_then(|last| last.log.get())
        .map_or("", String::as_str);
    let lines = Vec::from_iter(log.lines().filter(|line| !line.trim().is_empty()));
    let (earlier, last) = lines.split_at(lines.len().saturating_sub(LOG_LINES_MAX));
    let omitted = earlier.first().map(|_| &"...");
    let told = |line: &&str| format!("n{node} logs: {}", printable(line));
    omitted.into_iter().chain(last).map(told).collect()
}

/// The messages in the network whose number is `first` or higher.
fn sent_messages(world: &World, first: usize) -> Vec<([NodeId; 2], Caption)> {
    let new = world.network.iter().filter(|letter| letter.number >= first);
    new.map(|letter| ([letter.from, letter.to].map(NodeId), letter.message.caption()))
        .collect()
}

fn describe_record(record: &Payload) -> String {
    record.caption().text
}

fn reply_caption(asked: &Checker, reply: &Reply) -> Caption {
    let outcome = json(&reply.outcome).replace('"', "");
    let label = match (reply.outcome, reply.at) {
        (Outcome::Value, Some(at)) => format!("{} at {at}", reply.value.as_deref().unwrap_or("none")),
        (Outcome::Written, Some(at)) => format!("written {at}"),
        (Outcome::Lost, _) => "LOST".to_owned(),
        _ => outcome,
    };
    let request = match (asked.answered_write_id(reply), asked.pending_get(reply.id)) {
        (Some(id), _) => format!("put v{id}"),
        (None, Some((key, seen))) if seen.index == 0 => format!("get {key}"),
        (None, Some((key, seen))) => format!("get {key}, having seen {seen}"),
        (None, None) => format!("request {}", reply.id),
    };
    Caption {
        text: printable(&format!("{request}: {label}")),
        label: printable(&label),
    }
}

/// The parts of a displayed step that describe the state `world`.
fn displayed_state(world: &World, violation: Option<&Violation>) -> OpaqueStep {
    let texts = |answers| joined(records(answers).map(describe_record), "\n");
    let cells = Vec::from_iter(world.nodes().map(|node| {
        let replica = world.replica(node);
        let (synced, unsynced) = replica.disk.split_at(replica.synced);
        [
            joined(replica.leads().map(|epoch| format!("epoch {epoch}")), ""),
            joined(replica.timers.keys(), "\n"),
            joined(world.checker.views[usize::from(node)].at, ""),
            texts(unsynced),
            texts(&synced[synced.len().saturating_sub(1)..]),
        ]
    }));
    let in_flight = Vec::from_iter(world.network.iter().filter(|letter| !letter.is_delivered));
    let (older, latest) = in_flight.split_at(in_flight.len().saturating_sub(IN_FLIGHT_MAX));
    let older = (!older.is_empty()).then(|| format!("{} older ones", older.len()));
    let acknowledged = world
        .checker
        .writes
        .values()
        .filter(|fate| fate.acknowledged.is_some());
    OpaqueStep {
        leads: world.replicas.iter().map(|replica| replica.leads()).collect(),
        cells: Vec::from_iter(
            (0..ROWS.len()).map(|row| cells.iter().map(|cells| cells[row].clone()).collect()),
        ),
        network: older
            .into_iter()
            .chain(latest.iter().map(|letter| letter.delivery().to_string()))
            .collect(),
        clients: acknowledged.map(|fate| fate.describe()).collect(),
        violation: violation.map(describe_violation),
        ..OpaqueStep::default()
    }
}
