//! The bytes in flight between three real nodes.

use katakv_core::{Message, NodeId, Partition, Rules};
use katakv_model_actors::NetworkKind;
use katakv_policy::incarnation::{Incarnation, Incarnations};
use katakv_wire::wire::NodeFrame;
use katakv_wire::wire::frame::{self, FrameError};
use std::collections::BTreeMap;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

/// Everything that was sent and may still arrive.
#[derive(Clone)]
pub struct SimulatedNetwork {
    kind: NetworkKind,
    envelopes: Vec<Envelope>,
    /// What each node knows of its own and its peers' incarnations (starts), as in the server. The number of
    /// an incarnation also serves as the number of its connections.
    starts: BTreeMap<NodeId, Incarnations>,
}

/// A message as the receiver decodes it from the sender's bytes.
#[derive(Clone)]
pub struct Envelope {
    pub from: NodeId,
    pub to: NodeId,
    pub partition: Partition,
    /// The decoded message. For a snapshot, this holds the content of the sender's store.
    pub message: Message,
    /// The frames of a snapshot, which takes several.
    pub frames: Vec<NodeFrame>,
    starts: katakv_policy::incarnation::Envelope,
}

impl Envelope {
    fn carries(&self, from: NodeId, to: NodeId, message: &Message) -> bool {
        (self.from, self.to) == (from, to) && self.message == *message
    }
}

impl SimulatedNetwork {
    pub fn new(kind: NetworkKind) -> SimulatedNetwork {
        SimulatedNetwork {
            kind,
            envelopes: Vec::new(),
            starts: BTreeMap::new(),
        }
    }

    /// Readdresses all messages in flight to `partition`. Its replicas have had the same inputs as the
    /// senders, so they would have sent the same messages.
    pub fn readdress(&mut self, partition: Partition) {
        self.envelopes
            .iter_mut()
            .for_each(|envelope| envelope.partition = partition);
    }

    pub fn clear(&mut self) {
        self.envelopes.clear();
        self.starts.clear();
    }

    fn incarnations_mut(&mut self, node: NodeId) -> &mut Incarnations {
        let first = || Incarnations::new(Incarnation(0));
        self.starts.entry(node).or_insert_with(first)
    }

    /// Decodes `bytes`, the sender's encoding of `message`, and puts the result in flight.
    pub fn send(
        &mut self,
        [from, to]: [NodeId; 2],
        partition: Partition,
        message: Message,
        mut bytes: &[u8],
    ) -> Result<(), FrameError> {
        let mut frames = Vec::new();
        while let Some(frame) = read_frame(&mut bytes)? {
            frames.push(frame);
        }
        let (partition, message) = match &frames[..] {
            [NodeFrame::Message(frame)] => (frame.partition, frame.message.clone()),
            _ => (partition, message),
        };
        let sender = self.incarnations_mut(from);
        let starts = katakv_policy::incarnation::Envelope {
            connection: sender.own().0,
            from: Some(sender.own()),
            to: sender.addressee(to).filter(|_| message.is_answer()),
        };
        let is_same = |other: &Envelope| other.carries(from, to, &message) && other.starts == starts;
        if self.kind != NetworkKind::Duplicating || !self.envelopes.iter().any(is_same) {
            self.envelopes.push(Envelope {
                from,
                to,
                partition,
                message,
                frames,
                starts,
            });
        }
        Ok(())
    }

    /// Delivers a message, which stays in flight if the network duplicates. Returns `None` if the message was
    /// never sent, or was refused.
    ///
    /// Several incarnations of a node may have sent the same message. As in the model, this delivers the
    /// newest copy of a rollback check's question, and the oldest copy of any other message.
    pub fn deliver(&mut self, from: NodeId, to: NodeId, message: &Message) -> Option<Envelope> {
        let positions = (0..self.envelopes.len()).filter(|position| self.is_next_in_order(*position));
        let mut equal = positions.filter(|position| self.envelopes[*position].carries(from, to, message));
        let position = if message.is_question() {
            equal.next_back()
        } else {
            equal.next()
        }?;
        let envelope = match self.kind {
            NetworkKind::Duplicating => self.envelopes[position].clone(),
            NetworkKind::Ordered | NetworkKind::Unordered => self.envelopes.remove(position),
        };
        self.incarnations_mut(to).deliver(from, envelope.starts, message);
        Some(envelope)
    }

    /// The messages that may arrive next.
    pub fn deliverable(&self) -> impl Iterator<Item = &Envelope> {
        let positions = (0..self.envelopes.len()).filter(|position| self.is_next_in_order(*position));
        positions.map(|position| &self.envelopes[position])
    }

    /// Whether nothing has to arrive before the message at `position`. An ordered network keeps the order of each connection.
    fn is_next_in_order(&self, position: usize) -> bool {
        let connection = |envelope: &Envelope| (envelope.from, envelope.to, envelope.starts.connection);
        let mut before = self.envelopes[..position].iter();
        self.kind != NetworkKind::Ordered
            || before.all(|other| connection(other) != connection(&self.envelopes[position]))
    }

    /// Handles a crash of `node`: an ordered network drops the messages in flight to that node.
    pub fn break_connections_to(&mut self, node: NodeId) {
        if self.kind == NetworkKind::Ordered {
            self.envelopes.retain(|envelope| envelope.to != node);
        }
    }

    /// Gives `node` its next incarnation, with new connections. The messages that it has sent before stay in
    /// flight.
    pub fn restart(&mut self, node: NodeId) {
        let starts = self.incarnations_mut(node);
        *starts = Incarnations::new(Incarnation(starts.own().0 + 1));
    }

    /// Drops the messages that their receivers no longer admit.
    pub fn drop_refused(&mut self, rules: &dyn Rules) {
        self.envelopes.retain(|envelope| {
            let receiver = self.starts.get(&envelope.to);
            receiver
                .is_none_or(|starts| starts.admits(rules, envelope.from, envelope.starts, &envelope.message))
        });
    }

    pub fn drop_stale(&mut self, is_stale: impl Fn(&Envelope) -> bool) {
        self.envelopes.retain(|envelope| !is_stale(envelope));
    }
}

/// Reads a frame with the server's asynchronous reader.
fn read_frame(bytes: &mut &[u8]) -> Result<Option<NodeFrame>, FrameError> {
    match pin!(frame::read(bytes)).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(frame) => frame,
        Poll::Pending => unreachable!("reading from memory never waits"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vote(epoch: u64) -> Message {
        let epoch = katakv_core::Epoch(epoch);
        Message::Vote { epoch }
    }

    fn frame(epoch: u64) -> Vec<u8> {
        let (message, mut bytes) = (
            katakv_wire::wire::PeerFrame::new(Partition(0), vote(epoch)),
            Vec::new(),
        );
        frame::encode(&mut bytes, &NodeFrame::Message(message));
        bytes
    }

    /// n0 has sent these votes: the receiver and the epoch of each.
    fn network(kind: NetworkKind, votes: &[(u8, u64)]) -> SimulatedNetwork {
        let mut network = SimulatedNetwork::new(kind);
        for (to, epoch) in votes.iter().copied() {
            let ends = [NodeId(0), NodeId(to)];
            network
                .send(ends, Partition(0), vote(epoch), &frame(epoch))
                .unwrap();
        }
        network
    }

    #[test]
    fn what_is_in_flight_is_what_the_sent_bytes_say() {
        let mut network = network(NetworkKind::Unordered, &[]);
        let ends = [NodeId(0), NodeId(1)];
        network.send(ends, Partition(0), vote(1), &frame(2)).unwrap();
        assert_eq!(network.deliverable().next().unwrap().message, vote(2));
    }

    #[test]
    fn only_a_duplicating_network_takes_a_message_that_is_sent_twice_for_one() {
        let votes = [(1, 1), (2, 1), (1, 2), (1, 1)];
        let in_flight = |kind| -> Vec<(u8, u64)> {
            let network = network(kind, &votes);
            let envelopes = network.deliverable();
            envelopes
                .map(|envelope| (envelope.to.0, envelope.message.epoch().0))
                .collect()
        };
        assert_eq!(in_flight(NetworkKind::Duplicating), votes[..3]);
        assert_eq!(in_flight(NetworkKind::Unordered), votes);
    }

    #[test]
    fn a_crash_breaks_the_ordered_connections_to_its_node() {
        for (kind, left) in [(NetworkKind::Ordered, 1), (NetworkKind::Unordered, 2)] {
            let mut network = network(kind, &[(1, 1), (2, 1)]);
            network.break_connections_to(NodeId(1));
            assert_eq!(network.deliverable().count(), left);
        }
    }
}
