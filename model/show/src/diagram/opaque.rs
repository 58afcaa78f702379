//! Steps of a program of which only inputs and outputs are known, prepared for drawing like those of the
//! model. All texts are the caller's.

use super::changes::{Change, GOES_ON, Kind};
use super::sent_messages::SentMessage;
use super::trace_steps::{BandRole, DrawnStep, Origin, Told, TraceSteps, sends};
use katakv_core::{NodeId, REPLICAS};
use katakv_model_lib::words::state_table::StateTable;
use katakv_model_lib::{CLIENT, MEMBERS};

/// How many letters of a record stand beside its disk.
const RECORD_LETTERS_MAX: usize = 30;

/// What an arrow stands for: a message, a request or a reply.
#[derive(Clone, Default)]
pub struct Caption {
    /// In a few letters.
    pub label: String,
    /// In full.
    pub text: String,
}

/// One step of one of three replicas, or the start.
#[derive(Clone, Default)]
pub struct OpaqueStep {
    /// Where it happens. The start is at no replica.
    pub node: Option<NodeId>,
    /// The step as a sentence.
    pub description: String,
    /// The message that it delivers, by its place among all that the steps send.
    pub delivers: Option<usize>,
    /// The messages that it sends: each from a replica, and to one.
    pub sends: Vec<([NodeId; 2], Caption)>,
    /// What clients ask.
    pub request: Option<Caption>,
    /// What clients are told.
    pub replies: Vec<Caption>,
    /// Whether the replica crashes and restarts.
    pub crashes: bool,
    /// The records that become durable.
    pub synced: Vec<String>,
    /// The records that a crash loses.
    pub lost: Vec<String>,
    /// The records that the replica hands over.
    pub appended: Vec<String>,
    /// After the step: the epoch in which each replica says that it leads.
    pub leads: [Option<u64>; REPLICAS],
    /// After the step: a cell for each row of the table and each replica.
    pub cells: Vec<Vec<String>>,
    /// After the step: the messages in flight.
    pub network: Vec<String>,
    /// After the step: what clients know.
    pub clients: Vec<String>,
    /// What stands below the step, such as that the faults end.
    pub marks: Vec<String>,
    /// What is wrong after the step.
    pub violation: Option<String>,
}

/// Prepares `opaque`, which begins with the start. `rows` name the cells of each step.
pub fn of_opaque(title: &str, about: &str, rows: &[&'static str], opaque: &[&OpaqueStep]) -> TraceSteps {
    let sent_messages = messages(opaque);
    let drawn = |(number, step): (usize, &&OpaqueStep)| DrawnStep {
        node: step.node,
        description: step.description.clone(),
        sends: sends(sent_messages.iter().filter(|sent| sent.sent == number)),
        changes: changes(opaque[number.saturating_sub(1)], step),
        band_roles: Vec::from(
            step.leads
                .map(|leads| leads.map_or(BandRole::Follower, |epoch| BandRole::Leader { epoch })),
        ),
        violations: Vec::from_iter(step.violation.clone()),
        told: Told {
            values: Vec::from_iter(step.replies.iter().map(|reply| format!("reply: {}", reply.text))),
            marks: step.marks.clone(),
            ..Told::default()
        },
        state_table: StateTable {
            rows: step.cells.clone(),
            network: step.network.clone(),
            clients: step.clients.clone(),
        },
    };
    TraceSteps {
        title: title.to_owned(),
        about: about.to_owned(),
        divergence: None,
        members: MEMBERS.into(),
        rows: rows.into(),
        steps: opaque.iter().enumerate().map(drawn).collect(),
        has_client: sent_messages.iter().any(SentMessage::is_clients),
        sent_messages,
        repeats_from: None,
        origin: Origin::Opaque,
    }
}

/// First the messages between replicas, so that a delivery finds each at its place. Then those of clients.
fn messages(opaque: &[&OpaqueStep]) -> Vec<SentMessage> {
    let mut of_replicas: Vec<SentMessage> = Vec::new();
    let mut of_clients = Vec::new();
    for (number, step) in opaque.iter().enumerate() {
        if let Some(delivered) = step.delivers.and_then(|place| of_replicas.get_mut(place)) {
            delivered.delivered.push(number);
        }
        for (ends, caption) in &step.sends {
            of_replicas.push(SentMessage::opaque(number, *ends, caption));
        }
        let Some(node) = step.node else { continue };
        let request = step.request.iter().map(|request| ([CLIENT, node], request));
        let replies = step.replies.iter().map(|reply| ([node, CLIENT], reply));
        for (ends, caption) in request.chain(replies) {
            let mut sent = SentMessage::opaque(number, ends, caption);
            sent.delivered.push(number);
            of_clients.push(sent);
        }
    }
    of_replicas.extend(of_clients);
    of_replicas
}

/// The bytes of as many whole words of `record` as there is room for.
fn label_length(record: &str) -> usize {
    match record.char_indices().nth(RECORD_LETTERS_MAX) {
        Some((room, _)) => record[..room].rfind(' ').unwrap_or(room),
        None => record.len(),
    }
}

fn changes(before: &OpaqueStep, step: &OpaqueStep) -> Vec<Change> {
    let change = |kind, label: &str, details: &str| Change {
        kind,
        label: label.to_owned(),
        details: details.to_owned(),
    };
    let mut changes = Vec::from_iter(step.crashes.then(|| change(Kind::Fault, "crash", "")));
    for (old, new) in before.leads.iter().zip(&step.leads) {
        match new {
            _ if old == new => {}
            Some(epoch) => changes.push(change(Kind::Role, &format!("leads e{epoch}"), "")),
            None => changes.push(change(Kind::Role, "steps down", "")),
        }
    }
    for (kind, records) in [
        (Kind::Synced, &step.synced),
        (Kind::Lost, &step.lost),
        (Kind::Appended, &step.appended),
    ] {
        for record in records {
            let (label, details) = record.split_at(label_length(record));
            let end = if details.is_empty() { "" } else { GOES_ON };
            changes.push(change(kind, &format!("{label}{end}"), details));
        }
    }
    changes
}
