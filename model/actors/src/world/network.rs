//! The network between the replicas, of three kinds.
//!
//! No action loses a message. On an unordered network, a message that is never delivered is a lost one, and
//! every property is about replicas and disks, not about what is in flight.
//!
//! Where restarted replicas ask their peers, a restart leaves the node's messages in flight, and marks them as [`Late`].

use crate::world::digest::{digest, mix};
use crate::world::history::READERS;
use crate::world::late::Late;
use katakv_core::{Input, Message, NodeId, REPLICAS, Refusal, Reply, Request, RequestId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Msg {
    /// Between replicas.
    Peer(Message),
    /// From the client to a replica.
    Request(Request),
    /// From a replica to the client.
    Reply(RequestId, Reply),
}

impl Msg {
    /// Whether this is a client's write, or the reply to one.
    pub(crate) fn is_of_write(&self) -> bool {
        matches!(self, Msg::Request(Request { id, .. }) | Msg::Reply(id, _) if id.0 < READERS)
    }

    /// The input of the replica that gets the message. A reply goes to no replica.
    pub(crate) fn input(&self, from: NodeId) -> Option<Input> {
        match self {
            Msg::Peer(message) => {
                let message = message.clone();
                Some(Input::Receive { from, message })
            }
            Msg::Request(request) => Some(Input::Requests(vec![request.clone()])),
            Msg::Reply(..) => None,
        }
    }
}

/// A message in flight.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Envelope {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The message.
    pub msg: Msg,
    pub(crate) late: Late,
    /// A replica that the message names besides its sender and receiver.
    named: Option<NodeId>,
    /// The digest of the message without that replica.
    digest: u64,
}

impl Envelope {
    pub(crate) fn new(from: NodeId, to: NodeId, msg: Msg) -> Arc<Envelope> {
        let (named, digest) = match &msg {
            Msg::Reply(request, Reply::Refused(Refusal::NotLeader { leader })) => (*leader, digest(request)),
            Msg::Reply(request, Reply::Refused(Refusal::TransferringLeadership { to })) => {
                (Some(*to), digest(&(request, "transfer")))
            }
            nameless => (None, digest(nameless)),
        };
        Arc::new(Envelope {
            from,
            to,
            msg,
            late: Late::default(),
            named,
            digest,
        })
    }

    /// The same message, so late.
    pub(crate) fn delayed(&self, late: Late) -> Arc<Envelope> {
        Arc::new(Envelope { late, ..self.clone() })
    }

    /// Each start of the sender has a connection of its own.
    fn channel(&self) -> (NodeId, NodeId, Late) {
        (self.from, self.to, self.late)
    }

    fn key(&self) -> ((NodeId, NodeId, Late), u64, Option<NodeId>) {
        (self.channel(), self.digest, self.named)
    }

    fn carries(&self, from: NodeId, to: NodeId, msg: &Msg) -> bool {
        (self.from, self.to) == (from, to) && self.msg == *msg
    }
}

/// How messages travel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NetworkKind {
    /// First in, first out between any two: one TCP connection for each direction. A connection breaks when its
    /// receiver crashes.
    Ordered,
    /// In any order, each at most once: connections break, and what was on them is lost or late.
    Unordered,
    /// In any order, any number of times. A client's write and its reply arrive at most once.
    Duplicating,
}

/// The messages in flight.
#[derive(Debug, PartialEq, Eq)]
pub struct Network {
    kind: NetworkKind,
    /// Sorted by channel, and within a channel by age if the network is ordered, else by content.
    envelopes: Vec<Arc<Envelope>>,
}

impl Clone for Network {
    /// A step works on a clone, and mostly sends something. So there is room for that.
    fn clone(&self) -> Network {
        let mut envelopes = Vec::with_capacity(self.envelopes.len() + REPLICAS);
        envelopes.extend_from_slice(&self.envelopes);
        Network {
            kind: self.kind,
            envelopes,
        }
    }
}

impl Network {
    /// One without messages.
    pub fn new(kind: NetworkKind) -> Network {
        Network {
            kind,
            envelopes: Vec::new(),
        }
    }

    /// How messages travel.
    pub fn kind(&self) -> NetworkKind {
        self.kind
    }

    /// Every message in flight.
    pub fn envelopes(&self) -> impl DoubleEndedIterator<Item = &Envelope> + ExactSizeIterator {
        self.envelopes.iter().map(|envelope| &**envelope)
    }

    /// The messages that can be delivered next, each once.
    pub fn deliverable(&self) -> impl Iterator<Item = &Envelope> {
        let has_late = self.has_late();
        let is_offered = move |place: usize, envelope: &Envelope| {
            // Of equal messages from several starts, a delivery takes one.
            self.is_first(place)
                && (!has_late || self.find(envelope.from, envelope.to, &envelope.msg) == Some(place))
        };
        let envelopes = self.envelopes().enumerate();
        envelopes
            .filter(move |(place, envelope)| is_offered(*place, envelope))
            .map(|(_, envelope)| envelope)
    }

    /// Whether the message at `place` is the first of its connection, or on other networks the first of its copies.
    pub(crate) fn is_first(&self, place: usize) -> bool {
        let envelope = &self.envelopes[place];
        match place.checked_sub(1) {
            None => true,
            Some(before) if self.kind == NetworkKind::Ordered => {
                self.envelopes[before].channel() != envelope.channel()
            }
            Some(before) => self.envelopes[before] != *envelope,
        }
    }

    /// Whether a message from or to an earlier start is in flight.
    pub(crate) fn has_late(&self) -> bool {
        self.envelopes().any(|envelope| envelope.late != Late::default())
    }

    /// Changes how late the messages are.
    pub(crate) fn delay(&mut self, late: impl Fn(&Envelope) -> Late) {
        for envelope in std::mem::take(&mut self.envelopes) {
            match late(&envelope) {
                same if same == envelope.late => self.send(envelope),
                later => self.send(envelope.delayed(later)),
            }
        }
    }

    pub(crate) fn send(&mut self, envelope: Arc<Envelope>) {
        let envelopes = &mut self.envelopes;
        let place = match self.kind {
            NetworkKind::Ordered => envelopes.partition_point(|other| other.channel() <= envelope.channel()),
            _ => envelopes.partition_point(|other| other.key() < envelope.key()),
        };
        if self.kind != NetworkKind::Duplicating || envelopes.get(place) != Some(&envelope) {
            envelopes.insert(place, envelope);
        }
    }

    /// The place of the message that a delivery takes; `None` if it is not in flight.
    ///
    /// An action cannot say which start has sent a message. Of equal ones it takes the oldest, since the others stay admitted for
    /// at least as long. Of equal questions it takes the newest, since the answers to the others reach nobody.
    pub(crate) fn find(&self, from: NodeId, to: NodeId, msg: &Msg) -> Option<usize> {
        let carries = |place: &usize| self.envelopes[*place].carries(from, to, msg);
        let first = (0..self.envelopes.len()).find(carries)?;
        let connections = self.envelopes[first..]
            .iter()
            .take_while(|other| (other.from, other.to) == (from, to));
        let end = first + connections.count();
        if self.envelopes[end - 1].late == self.envelopes[first].late {
            return Some(first);
        }
        let mut offered = (first..end).filter(carries).filter(|place| self.is_first(*place));
        let taken = match msg {
            Msg::Peer(message) if message.is_question() => offered.next(),
            _ => offered.next_back(),
        };
        taken.or(Some(first))
    }

    /// The message at this place.
    pub(crate) fn at(&self, place: usize) -> &Envelope {
        &self.envelopes[place]
    }

    /// The digest of what a replica gets from the message at this place.
    pub(crate) fn delivery_digest(&self, place: usize) -> u64 {
        let Envelope { from, digest, .. } = *self.envelopes[place];
        mix([from.0.into(), digest])
    }

    /// Takes out the message at this place, if its delivery does that.
    pub(crate) fn take(&mut self, place: usize) {
        if self.kind != NetworkKind::Duplicating {
            self.envelopes.remove(place);
        }
    }

    /// Only the messages that `stays` selects, on a network that repeats nothing.
    pub fn keep_once(&mut self, stays: impl Fn(&Envelope) -> bool) {
        self.drop_where(|envelope| !stays(envelope));
        if self.kind == NetworkKind::Duplicating {
            self.kind = NetworkKind::Unordered;
        }
    }

    /// Drops the messages that `is_dead` selects.
    pub(crate) fn drop_where(&mut self, is_dead: impl Fn(&Envelope) -> bool) {
        // Mostly there is none.
        if self.envelopes.iter().any(|envelope| is_dead(envelope)) {
            self.envelopes.retain(|envelope| !is_dead(envelope));
        }
    }

    /// The digest with the replicas renamed.
    pub(crate) fn digest_renamed(&self, name: impl Fn(NodeId) -> NodeId) -> u64 {
        let mut sum = 0u64;
        let (mut channel, mut age) = (None, 0);
        for envelope in &self.envelopes {
            if self.kind == NetworkKind::Ordered {
                let continues = channel.replace(envelope.channel()) == Some(envelope.channel());
                age = if continues { age + 1 } else { 0 };
            }
            let named = envelope.named.map_or(0, |node| 1 + u64::from(name(node).0));
            let (from, to) = (u64::from(name(envelope.from).0), u64::from(name(envelope.to).0));
            let late = u64::from(envelope.late.code());
            let ends = late << 56 | named << 48 | from << 32 | to << 16 | age;
            // A sum, because the messages are sorted by the old names.
            sum = sum.wrapping_add(mix([ends, envelope.digest]));
        }
        sum
    }
}
