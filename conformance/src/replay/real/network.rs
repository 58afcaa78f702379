//! The bytes in flight between three real nodes.

use katakv_common::wire::NodeFrame;
use katakv_common::wire::frame::{self, FrameError};
use katakv_core::{Message, NodeId, Partition};
use katakv_model_lib::NetworkKind;

/// Everything that was sent and may still arrive.
pub struct SimulatedNetwork {
    kind: NetworkKind,
    envelopes: Vec<Envelope>,
    /// Frames are read asynchronously, as in production.
    runtime: tokio::runtime::Runtime,
}

/// A message as the receiver decodes it from the sender's bytes.
#[derive(Clone)]
pub struct Envelope {
    pub from: NodeId,
    pub to: NodeId,
    pub partition: Partition,
    /// Of a snapshot: what the sender's store holds.
    pub message: Message,
    /// The frames of a snapshot, which takes several.
    pub frames: Vec<NodeFrame>,
}

impl SimulatedNetwork {
    pub fn new(kind: NetworkKind) -> std::io::Result<SimulatedNetwork> {
        Ok(SimulatedNetwork {
            kind,
            envelopes: Vec::new(),
            runtime: tokio::runtime::Builder::new_current_thread().build()?,
        })
    }

    pub fn clear(&mut self) {
        self.envelopes.clear();
    }

    /// Puts in flight what is decoded from `bytes`, which stand for `message`.
    pub fn send(
        &mut self,
        [from, to]: [NodeId; 2],
        partition: Partition,
        message: Message,
        mut bytes: &[u8],
    ) -> Result<(), FrameError> {
        let mut frames = Vec::new();
        while let Some(frame) = self.runtime.block_on(frame::read::<NodeFrame>(&mut bytes))? {
            frames.push(frame);
        }
        let (partition, message) = match &frames[..] {
            [NodeFrame::Message(frame)] => (frame.partition, frame.message.clone()),
            _ => (partition, message),
        };
        let is_same = |other: &Envelope| (other.from, other.to) == (from, to) && other.message == message;
        if self.kind != NetworkKind::Duplicating || !self.envelopes.iter().any(is_same) {
            self.envelopes.push(Envelope {
                from,
                to,
                partition,
                message,
                frames,
            });
        }
        Ok(())
    }

    /// Delivers a message. It stays in flight if the network duplicates. `None` if it was never sent.
    pub fn deliver(&mut self, from: NodeId, to: NodeId, message: &Message) -> Option<Envelope> {
        let is_it =
            |envelope: &Envelope| (envelope.from, envelope.to) == (from, to) && envelope.message == *message;
        let position = self.envelopes.iter().position(is_it)?;
        Some(match self.kind {
            NetworkKind::Duplicating => self.envelopes[position].clone(),
            NetworkKind::Ordered | NetworkKind::Unordered => self.envelopes.remove(position),
        })
    }

    /// What may arrive next. In an ordered network that is the oldest message of each connection.
    pub fn deliverable(&self) -> impl Iterator<Item = &Envelope> {
        let is_first = |position: usize, envelope: &Envelope| {
            let mut before = self.envelopes[..position].iter();
            before.all(|other| (other.from, other.to) != (envelope.from, envelope.to))
        };
        let envelopes = self.envelopes.iter().enumerate();
        envelopes
            .filter(move |(position, envelope)| {
                self.kind != NetworkKind::Ordered || is_first(*position, envelope)
            })
            .map(|(_, envelope)| envelope)
    }

    /// `node` crashes. In an ordered network, what was on the connections to it never arrives.
    pub fn break_connections_to(&mut self, node: NodeId) {
        if self.kind == NetworkKind::Ordered {
            self.envelopes.retain(|envelope| envelope.to != node);
        }
    }

    /// `node` has restarted. Its peers close its old connections. As in the model, an earlier question may still arrive.
    pub fn break_connections_from(&mut self, node: NodeId) {
        self.envelopes.retain(|envelope| {
            envelope.from != node || matches!(envelope.message, Message::Restarted { .. })
        });
    }

    pub fn drop_stale(&mut self, is_stale: impl Fn(&Envelope) -> bool) {
        self.envelopes.retain(|envelope| !is_stale(envelope));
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
            katakv_common::wire::PeerFrame::new(Partition(0), vote(epoch)),
            Vec::new(),
        );
        frame::encode(&mut bytes, &NodeFrame::Message(message));
        bytes
    }

    /// n0 has sent these votes: the receiver and the epoch of each.
    fn network(kind: NetworkKind, votes: &[(u8, u64)]) -> SimulatedNetwork {
        let mut network = SimulatedNetwork::new(kind).unwrap();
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
