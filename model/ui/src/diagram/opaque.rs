//! Steps of a program of which only inputs and outputs are known, prepared for drawing like those of the
//! model. All texts are the caller's.

use super::changes::{Change, ELLIPSIS, Kind};
use super::sent_messages::SentMessage;
use super::trace_steps::{Annotations, BandRole, DrawnStep, StepSource, TraceSteps, describe_sent_messages};
use katakv_core::NodeId;
use katakv_model_actors::words::state_table::StateTable;
use katakv_model_actors::world::nodes::NODES;

/// How many letters of a record stand beside its disk.
const RECORD_LETTERS_MAX: usize = 30;

/// The text of an arrow, which stands for a message, a request or a reply.
#[derive(Clone, Default)]
pub struct Caption {
    /// The short text.
    pub label: String,
    /// The full text.
    pub text: String,
}

/// One step of a replica, or the start. There are at most six replicas, whose ids count from 0.
#[derive(Clone, Default)]
pub struct OpaqueStep {
    /// The replica that takes the step. `None` for the start.
    pub node: Option<NodeId>,
    /// The step as a sentence.
    pub description: String,
    /// The message that the step delivers, as an index into all messages that the steps send.
    pub delivers: Option<usize>,
    /// The messages that the step sends, each with its sender and its receiver.
    pub sends: Vec<([NodeId; 2], Caption)>,
    /// The request that clients send in this step.
    pub request: Option<Caption>,
    /// The replies that clients get in this step.
    pub replies: Vec<Caption>,
    /// Whether the replica crashes and restarts.
    pub crashes: bool,
    /// The records that become durable.
    pub synced: Vec<String>,
    /// The records that a crash loses.
    pub lost: Vec<String>,
    /// The records that the replica hands to its disk.
    pub appended: Vec<String>,
    /// After the step: the epoch in which each replica says that it leads.
    pub leads: Vec<Option<u64>>,
    /// After the step: a cell for each row of the table and each replica.
    pub cells: Vec<Vec<String>>,
    /// After the step: the messages in flight.
    pub network: Vec<String>,
    /// After the step: what clients know.
    pub clients: Vec<String>,
    /// Remarks to show below the step, such as that the faults end.
    pub marks: Vec<String>,
    /// The violation after the step, if there is one.
    pub violation: Option<String>,
}

/// The id of the lane of `replica`. Lanes use the model's node ids, in which 3 is the client.
pub(super) fn lane_id(replica: NodeId) -> NodeId {
    NODES[usize::from(replica.0)]
}

/// Prepares the steps `opaque` for drawing. The first of them is the start. `rows` has the names of the rows
/// of each step's cells.
pub fn of_opaque(title: &str, about: &str, rows: &[&'static str], opaque: &[&OpaqueStep]) -> TraceSteps {
    let sent_messages = messages(opaque);
    // A replica may join later.
    let replicas = opaque.last().map_or(0, |step| step.leads.len());
    let padded = |row: &Vec<String>| [row.clone(), vec![String::new(); replicas - row.len()]].concat();
    let drawn = |(number, step): (usize, &&OpaqueStep)| DrawnStep {
        node: step.node.map(lane_id),
        description: step.description.clone(),
        sends: describe_sent_messages(
            StepSource::Opaque,
            sent_messages.iter().filter(|sent| sent.sent == number),
        ),
        changes: changes(opaque[number.saturating_sub(1)], step),
        band_roles: Vec::from_iter((0..replicas).map(|replica| match step.leads.get(replica) {
            Some(&Some(epoch)) => BandRole::Leader { epoch },
            _ => BandRole::Follower,
        })),
        violations: Vec::from_iter(step.violation.clone()),
        annotations: Annotations {
            values: Vec::from_iter(step.replies.iter().map(|reply| format!("reply: {}", reply.text))),
            marks: step.marks.clone(),
            ..Annotations::default()
        },
        state_table: StateTable {
            rows: step.cells.iter().map(padded).collect(),
            network: step.network.clone(),
            clients: step.clients.clone(),
        },
    };
    TraceSteps {
        title: title.to_owned(),
        about: about.to_owned(),
        divergence: None,
        members: (0..).map(NodeId).take(replicas).collect(),
        rows: rows.into(),
        steps: opaque.iter().enumerate().map(drawn).collect(),
        has_client: sent_messages.iter().any(SentMessage::involves_client),
        sent_messages,
        repeats_from: None,
        taken_by: StepSource::Opaque,
    }
}

/// Collects all messages of the steps. Those between replicas come first, so that [`OpaqueStep::delivers`] is
/// an index into the result. Those of clients follow.
fn messages(opaque: &[&OpaqueStep]) -> Vec<SentMessage> {
    let mut of_replicas: Vec<SentMessage> = Vec::new();
    let mut of_clients = Vec::new();
    for (number, step) in opaque.iter().enumerate() {
        if let Some(delivered) = step.delivers.and_then(|place| of_replicas.get_mut(place)) {
            delivered.delivered.push(number);
        }
        for (ends, caption) in &step.sends {
            of_replicas.push(SentMessage::opaque(number, ends.map(Some), caption));
        }
        let Some(node) = step.node else { continue };
        let request = step.request.iter().map(|request| ([None, Some(node)], request));
        let replies = step.replies.iter().map(|reply| ([Some(node), None], reply));
        for (ends, caption) in request.chain(replies) {
            let mut sent = SentMessage::opaque(number, ends, caption);
            sent.delivered.push(number);
            of_clients.push(sent);
        }
    }
    of_replicas.extend(of_clients);
    of_replicas
}

/// The length in bytes of the label of `record`: as many whole words as there is room for.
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
            let end = if details.is_empty() { "" } else { ELLIPSIS };
            changes.push(change(kind, &format!("{label}{end}"), details));
        }
    }
    changes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diagram::{Viewport, compact, picture};

    #[test]
    fn a_fourth_replica_has_a_lane_and_its_message_can_be_delivered() {
        let start = OpaqueStep {
            leads: vec![None; 3],
            ..OpaqueStep::default()
        };
        let caption = Caption {
            label: "hi".to_owned(),
            text: "hello".to_owned(),
        };
        let step = OpaqueStep {
            node: Some(NodeId(0)),
            sends: vec![([0, 3].map(NodeId), caption)],
            leads: vec![None; 4],
            ..OpaqueStep::default()
        };
        let steps = of_opaque("", "", &[], &[&start, &step]);
        let next = ["n0 crashes", "n0 → n3: hello"].map(str::to_owned);
        let [small, heads] = compact(&steps, &Viewport::at_end(&steps, &next));
        assert!(small.contains("data-choice=\"1\">to n3: hi"), "{small}");
        assert!(heads.contains(">n3<") && !heads.contains("clients"), "{heads}");
        assert!(picture(&steps).contains("hi to n3"));
    }
}
