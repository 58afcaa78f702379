//! The picture of a cluster: the client and the router above the nodes, and the network below them. The lessons, the
//! page of a path and the sandbox share it.
//!
//! Each part has a name, by which a sentence of a lesson points at it.

mod client;
mod machine;

pub(crate) use client::token_text;
pub(crate) use machine::{Detail, name_writes_by_operation, operation_name, put_value, rebuild_id, role};

use super::text::escape;
use crate::explain::{Explained, sentence_words};
use katakv_core::{EntryId, Message, NodeId};
use katakv_model_actors::{Action, CLIENT, Cluster, Msg, SECOND_CLIENT, State};
use katakv_model_process::text::joined;
use machine::part;

pub(crate) const STYLE: &str = include_str!("figure.css");

pub(crate) const LEGEND: &str = "<b>e1:2</b> is the entry of epoch 1 (Raft's term) at index 2. Each leader begins with an \
    empty entry. <b>✓</b>: known to be committed. A dashed entry is not on disk yet.";

/// A fault that keeps a node from working.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Fault {
    /// The node has crashed, and only its disk exists.
    Down,
    CutOff,
    Stalled,
    /// The node stays down for the rest of a fair run.
    Away,
}

impl Fault {
    /// The faults that are in effect after the first `steps` of `path`.
    pub(crate) fn on_path(path: &Explained, steps: usize) -> Vec<(NodeId, Fault)> {
        Vec::from_iter(path.away_after(steps).map(|id| (id, Fault::Away)))
    }
}

/// The label of a message, request or reply in the picture. An end that is not a replica is the client.
pub(crate) struct Note {
    pub(crate) ends: [NodeId; 2],
    pub(crate) class: &'static str,
    pub(crate) text: String,
    /// The details that appear when the note is selected. Each item has the full text of a message that the
    /// note stands for, and the index of the step that delivers it among the possible next steps.
    pub(crate) fields: Vec<(String, Option<usize>)>,
}

/// The picture of one state: what to draw, and what to mark.
pub(crate) struct Figure<'a> {
    cluster: &'a Cluster,
    state: &'a State,
    /// The steps that the reader has not seen yet, each with the state before it.
    pub(crate) news: Vec<(&'a State, &'a Action)>,
    pub(crate) details: &'a [Detail],
    /// How many entries at the end of each log are drawn.
    pub(crate) entries_max: usize,
    pub(crate) faults: Vec<(NodeId, Fault)>,
    pub(crate) notes: Vec<Note>,
    /// The sentences that say why properties are violated. The picture marks their subjects, and the entries
    /// that they name.
    pub(crate) violations: &'a [String],
    /// The parts that differ from this earlier state are marked as changed.
    pub(crate) before: Option<&'a State>,
    /// The parts that differ from this state of the correct protocol are marked as wrong.
    pub(crate) correct: Option<&'a State>,
}

impl<'a> Figure<'a> {
    pub(crate) fn of(cluster: &'a Cluster, state: &'a State) -> Figure<'a> {
        Figure {
            cluster,
            state,
            news: Vec::new(),
            details: &[],
            entries_max: usize::MAX,
            faults: Vec::new(),
            notes: Vec::new(),
            violations: &[],
            before: None,
            correct: None,
        }
    }

    /// Renders the whole picture. `client` is the markup of [`Figure::client`] or [`Figure::clients`], or
    /// empty.
    pub(crate) fn markup(&self, client: &str) -> String {
        let ids = self.ids();
        let requests = ids
            .iter()
            .filter(|_| !client.is_empty())
            .map(|&id| self.requests(id));
        let pairs = (1..ids.len()).flat_map(|span| (span..ids.len()).map(move |right| [right - span, right]));
        format!(
            "<div class=\"figure of{}\">{client}{}<div class=\"columns\">{}</div>\
             <div class=\"columns nodes\">{}</div><div class=\"links\">{}</div></div>",
            ids.len(),
            self.router().unwrap_or_default(),
            String::from_iter(requests),
            String::from_iter(ids.iter().map(|&id| self.machine(id))),
            String::from_iter(pairs.filter_map(|columns| self.link(&ids, columns)))
        )
    }

    /// Renders only the nodes, one below the other.
    pub(crate) fn nodes(&self) -> String {
        let machines = String::from_iter(self.ids().into_iter().map(|id| self.machine(id)));
        format!("<div class=\"figure listed\">{machines}</div>")
    }

    fn ids(&self) -> Vec<NodeId> {
        self.state.all().map(|replica| replica.node().id()).collect()
    }

    fn has_fault(&self, id: NodeId, fault: Fault) -> bool {
        self.faults.contains(&(id, fault))
    }

    /// The CSS class of an entry, which is empty unless a violation names the entry.
    fn violation_class(&self, id: EntryId) -> &'static str {
        let mut words = self.violations.iter().flat_map(|why| sentence_words(why));
        let is_named = words.any(|word| word == id.to_string());
        if is_named { "named" } else { "" }
    }

    fn router(&self) -> Option<String> {
        let memory_in = |state: &State| {
            let leader = state.router()?.directory.leader();
            Some(leader.map_or("nothing".to_owned(), |id| format!("{id} leads")))
        };
        let memory = memory_in(self.state)?;
        let content = match self.correct.and_then(memory_in).filter(|it| *it != memory) {
            Some(correct) => {
                format!("<i class=\"note wrong\">{memory}</i><i class=\"note right\">{correct}</i>")
            }
            None => format!("<b>{memory}</b>"),
        };
        let content = format!("<strong>router</strong><small>remembers</small>{content}");
        Some(part("router", "tier router", &content))
    }

    fn requests(&self, id: NodeId) -> String {
        let notes = self.notes.iter().filter_map(|note| match note.ends {
            [from, to] if to == id && self.state.find(from).is_none() => Some(note.markup("downward")),
            [from, to] if from == id && self.state.find(to).is_none() => Some(note.markup("upward")),
            _ => None,
        });
        part(&format!("{id}-request"), "request", &String::from_iter(notes))
    }

    /// Renders the connection between the nodes in two columns. With more than three nodes, returns `None`
    /// for an idle connection.
    fn link(&self, ids: &[NodeId], columns: [usize; 2]) -> Option<String> {
        let [left, right] = columns.map(|column| ids[column]);
        let notes = String::from_iter(self.notes.iter().filter_map(|note| match note.ends {
            ends if ends == [left, right] => Some(note.markup("rightward")),
            ends if ends == [right, left] => Some(note.markup("leftward")),
            _ => None,
        }));
        if notes.is_empty() && ids.len() > 3 {
            return None;
        }
        let cuts = |(id, fault): &(NodeId, Fault)| [left, right].contains(id) && *fault != Fault::Stalled;
        let (class, notes) = match self.faults.iter().any(cuts) {
            true => ("link cut", "<i class=\"note held\">no connection</i>"),
            false => ("link", &*notes),
        };
        Some(format!(
            "<div class=\"{class}\" style=\"--left:{};--right:{}\" data-name=\"{left}-{right}\"><span>{notes}</span></div>",
            columns[0], columns[1]
        ))
    }
}

impl Note {
    pub(crate) fn new(ends: [NodeId; 2], class: &'static str, text: String) -> Note {
        Note {
            ends,
            class,
            text,
            fields: Vec::new(),
        }
    }

    fn markup(&self, direction: &str) -> String {
        let Note { class, fields, .. } = self;
        let direction = if *class == "held" { "" } else { direction };
        let whose = match self.ends {
            [SECOND_CLIENT, _] => "client2: ",
            [from, SECOND_CLIENT] if from != CLIENT => "to client2: ",
            _ => "",
        };
        let selectable = if fields.is_empty() { "" } else { " tabindex=\"0\"" };
        let fields = String::from_iter(fields.iter().map(|(text, choice)| {
            let button = choice.map(|choice| format!(" <button data-choice=\"{choice}\">Deliver</button>"));
            format!("<small>{}{}</small>", escape(text), button.unwrap_or_default())
        }));
        format!(
            "<i class=\"note {direction} {class}\"{selectable}>{whose}{}{fields}</i>",
            escape(&self.text)
        )
    }
}

/// A label for `message`: an append is named by its entries, and any other message is printed in full.
pub(crate) fn label(message: &Msg) -> String {
    match message {
        Msg::Peer(Message::Append { entries, .. }) if entries.is_empty() => "Heartbeat".to_owned(),
        Msg::Peer(Message::Append { entries, .. }) => {
            let names = entries
                .iter()
                .map(|it| put_value(it).unwrap_or_else(|| it.id.to_string()));
            format!("Append {}", joined(names, ", "))
        }
        other => other.to_string(),
    }
}
