//! Tracks each message of a trace: the step that sent it, and the steps that delivered it.

use super::opaque::{Caption, lane_id};
use super::recorded::{RecordedStep, truncated_text};
use katakv_core::{Effect, Input, Message, NodeId, RequestId};
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::words::records::node_name;
use katakv_model_actors::world::nodes::NODES;
use katakv_model_actors::{Action, CLIENT, Cluster, Envelope, Msg, NetworkKind, SECOND_CLIENT};
use katakv_model_process::text::joined;

/// A message that a step has sent, or a batch of client requests.
pub(super) struct SentMessage {
    /// The lanes of the sender and the receiver.
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    /// The names of the sender and the receiver.
    pub(super) names: [String; 2],
    pub(super) messages: Vec<Msg>,
    /// The text to show instead of `messages`, if the program does not use our protocol.
    caption: Option<Caption>,
    /// The step that sent the message.
    pub(super) sent: usize,
    /// The steps that delivered the message. A network that duplicates may deliver it several times.
    pub(super) delivered: Vec<usize>,
    /// The message's CSS class on a stage: `wrong` if the correct protocol does not send it, `named` if a
    /// violation is about it.
    pub(super) mark: &'static str,
}

impl SentMessage {
    /// Creates an undelivered message of a program that does not use our protocol. An end that is `None`
    /// stands for the clients.
    pub(super) fn opaque(sent: usize, ends: [Option<NodeId>; 2], caption: &Caption) -> SentMessage {
        let [from, to] = ends.map(|end| end.map_or(CLIENT, lane_id));
        SentMessage {
            from,
            to,
            names: ends.map(|end| end.map_or(node_name(CLIENT), |node| node.to_string())),
            messages: Vec::new(),
            caption: Some(caption.clone()),
            sent,
            delivered: Vec::new(),
            mark: "",
        }
    }

    /// Whether one step has both sent and delivered the message. That holds for the requests and replies of
    /// clients that are not actors.
    pub(super) fn is_delivered_at_once(&self) -> bool {
        self.delivered.first() == Some(&self.sent)
    }

    /// Whether the message is a reply to a client that one step has both sent and delivered.
    pub(super) fn is_reply_at_once(&self) -> bool {
        self.is_delivered_at_once() && self.to == CLIENT
    }

    /// Whether the message is drawn beside the step that sent it, and not as an arrow between two steps.
    pub(super) fn is_stub(&self) -> bool {
        self.delivered.is_empty() || self.is_reply_at_once()
    }

    /// The message in full: `n0 → n1: Vote e1`.
    pub(super) fn text(&self) -> String {
        let [from, to] = &self.names;
        let text = match &self.caption {
            Some(caption) => caption.text.clone(),
            None => truncated_text(&joined(&self.messages, " and ")),
        };
        format!("{from} → {to}: {text}")
    }

    /// The message's full text, without its sender and receiver.
    pub(super) fn content(&self) -> String {
        match &self.caption {
            Some(caption) => caption.text.clone(),
            None => joined(&self.messages, " and "),
        }
    }

    /// The text that [`delivery_text`] returns for the step that delivers the message.
    pub(super) fn delivery(&self) -> String {
        format!("{} → {}: {}", self.names[0], self.names[1], self.content())
    }

    /// The label, followed by `fate` if no step delivers the message.
    pub(super) fn label_with_fate(&self, fate: &str) -> String {
        self.label() + if self.delivered.is_empty() { fate } else { "" }
    }

    /// A short text for the message.
    pub(super) fn label(&self) -> String {
        match &self.caption {
            Some(caption) => caption.label.clone(),
            None => truncated_text(&joined(self.messages.iter().map(label), " and ")),
        }
    }

    /// The sender and the receiver, for a picture in which the second client has a lane of its own.
    pub(super) fn ends(&self) -> [NodeId; 2] {
        let second = node_name(SECOND_CLIENT);
        [(self.from, 0), (self.to, 1)].map(|(lane, end)| {
            if self.names[end] == second {
                SECOND_CLIENT
            } else {
                lane
            }
        })
    }

    pub(super) fn involves_client(&self) -> bool {
        [self.from, self.to].contains(&CLIENT)
    }

    fn is_same_message(&self, from: NodeId, to: NodeId, message: &Msg) -> bool {
        (self.from, self.to, &self.messages[..]) == (from, to, std::slice::from_ref(message))
    }
}

/// The text by which a picture finds the message that `action` delivers.
pub(crate) fn delivery_text(action: &Action) -> Option<String> {
    let Action::Deliver { from, to, msg } = action else {
        return None;
    };
    Some(addressed_text(*from, *to, msg))
}

/// The text that [`delivery_text`] returns for the step that delivers `envelope`.
pub(super) fn envelope_text(envelope: &Envelope) -> String {
    addressed_text(envelope.from, envelope.to, &envelope.msg)
}

fn addressed_text(from: NodeId, to: NodeId, message: &Msg) -> String {
    format!("{} → {}: {message}", node_name(from), node_name(to))
}

/// A short text for `message`. An append is named by its entries, and any other message by its text up to the
/// details.
pub(crate) fn label(message: &Msg) -> String {
    if let Msg::Peer(Message::Append { epoch, entries, .. }) = message {
        return match &entries[..] {
            [] => format!("Heartbeat {epoch}"),
            [one] => format!("Append {}", one.id),
            [first, .., last] => format!("Append {}-{}", first.id, last.id.index),
        };
    }
    let text = message.to_string();
    let details = [", ", " last ", " hint ", " as of ", " of ", " rebuild ", ": "];
    let end = details.iter().filter_map(|details| text.find(details)).min();
    text[..end.unwrap_or(text.len())].to_owned()
}

/// Collects the messages of a trace, step by step.
pub(super) struct SentMessages {
    pub(super) all: Vec<SentMessage>,
    /// Whether a message stays on the network after its delivery.
    duplicates: bool,
    /// Whether a delivery takes the later of two equal messages. That is right for a path into a cycle, on
    /// which the earlier one was lost.
    pub(super) delivers_latest: bool,
    /// Each lane, and the real node that it shows. Empty for a trace of the model.
    lanes: Vec<(NodeId, NodeId)>,
}

impl SentMessages {
    pub(super) fn new(network: NetworkKind) -> SentMessages {
        SentMessages {
            all: Vec::new(),
            duplicates: network == NetworkKind::Duplicating,
            delivers_latest: false,
            lanes: Vec::new(),
        }
    }

    /// Creates a collector for the messages between the real nodes `members`.
    pub(super) fn for_members(members: &[NodeId]) -> SentMessages {
        SentMessages {
            lanes: NODES.into_iter().zip(members.iter().copied()).collect(),
            ..SentMessages::new(NetworkKind::Ordered)
        }
    }

    pub(super) fn lane(&self, node: NodeId) -> Option<NodeId> {
        Some(self.lanes.iter().find(|(_, member)| *member == node)?.0)
    }

    /// Records what step `number` of the real node in `lane` delivers and sends.
    pub(super) fn add_recorded_step(&mut self, number: usize, lane: NodeId, step: &RecordedStep) {
        match &step.input {
            Some(Input::Receive { from, message }) => {
                if let Some(from) = self.lane(*from) {
                    self.deliver(number, from, lane, &Msg::Peer(message.clone()));
                }
            }
            Some(Input::Requests(requests)) => {
                let requests = requests.iter().cloned().map(Msg::Request).collect();
                self.send(number, CLIENT, lane, requests, true);
            }
            _ => {}
        }
        let mut replies = Vec::new();
        for effect in &step.effects {
            match effect {
                Effect::Send { to, message } => {
                    if let Some(to) = self.lane(*to) {
                        self.send(number, lane, to, vec![Msg::Peer(message.clone())], false);
                    }
                }
                Effect::Reply { request, reply } => replies.push(Msg::Reply(*request, reply.clone())),
                Effect::Persist(_) | Effect::Arm(_) => {}
            }
        }
        if !replies.is_empty() {
            self.send(number, lane, CLIENT, replies, true);
        }
    }

    fn deliver(&mut self, number: usize, from: NodeId, to: NodeId, message: &Msg) {
        let mut open = self
            .all
            .iter_mut()
            .filter(|sent| self.duplicates || sent.delivered.is_empty())
            .filter(|sent| sent.is_same_message(from, to, message));
        let sent = if self.delivers_latest {
            open.next_back()
        } else {
            open.next()
        };
        if let Some(sent) = sent {
            sent.delivered.push(number);
        }
    }

    /// Records what step `number` of the model delivers and sends.
    pub(super) fn add_model_step(&mut self, number: usize, cluster: &Cluster, step: &Step<'_>) {
        let node = step.action.node();
        if let Action::Deliver { from, msg, .. } = step.action {
            match *from {
                // The replica that gets the second client's read is known only at the delivery.
                SECOND_CLIENT => self.send(number, SECOND_CLIENT, node, vec![msg.clone()], true),
                from => self.deliver(number, from, node, msg),
            }
        } else if let Some(Input::Requests(requests)) = step.transition.input.as_deref() {
            let requests = requests.iter().cloned().map(Msg::Request).collect();
            self.send(number, CLIENT, node, requests, true);
        }
        for effect in step.effects() {
            match effect {
                Effect::Send { to, message } => {
                    self.send(number, node, *to, vec![Msg::Peer(message.clone())], false);
                }
                Effect::Reply { request, reply } => {
                    let actor = cluster.scope.sender_of(*request);
                    // Use id 0 if no actor sent the request. The original id may be `NO_REQUESTER`, which
                    // equals `TOKEN`, so the reply would be labelled as a session token passed between
                    // clients.
                    let reply = Msg::Reply(actor.map_or(RequestId(0), |_| *request), reply.clone());
                    self.send(
                        number,
                        node,
                        actor.unwrap_or(CLIENT),
                        vec![reply],
                        actor.is_none(),
                    );
                }
                Effect::Persist(_) | Effect::Arm(_) => {}
            }
        }
        // The client actor's request is not among a replica's effects, so take it from the network.
        if let Action::ClientRequest { .. } = step.action
            && node != CLIENT
        {
            let is_request = |envelope: &&Envelope| (envelope.from, envelope.to) == (CLIENT, node);
            let mut in_flight = step.transition.state.network().envelopes();
            let request = in_flight.rfind(is_request).map(|request| request.msg.clone());
            self.send(number, CLIENT, node, Vec::from_iter(request), false);
        }
    }

    fn send(&mut self, sent: usize, from: NodeId, to: NodeId, messages: Vec<Msg>, is_at_once: bool) {
        let name = |lane: NodeId| {
            let real = self.lanes.iter().find(|(other, _)| *other == lane);
            real.map_or(node_name(lane), |(_, node)| node.to_string())
        };
        let names = [from, to].map(name);
        // All clients are in one lane.
        let [from, to] = [from, to].map(|end| if end == SECOND_CLIENT { CLIENT } else { end });
        // A network that duplicates keeps only one copy of equal messages.
        let is_known = |other: &SentMessage| {
            messages
                .iter()
                .all(|message| other.is_same_message(from, to, message))
        };
        if self.duplicates && !is_at_once && self.all.iter().any(is_known) {
            return;
        }
        self.all.push(SentMessage {
            from,
            to,
            names,
            messages,
            caption: None,
            sent,
            delivered: Vec::from_iter(is_at_once.then_some(sent)),
            mark: "",
        });
    }
}
