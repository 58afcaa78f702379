//! The network between the actors: a wrapper around Stateright's three kinds of network.
//!
//! No action loses a message. On an unordered network, a message that is never delivered is a lost one, and
//! every property is about replicas and disks, not about what is in flight.
//!
//! In scopes with the rollback check, a restart leaves the node's messages in flight, and marks them as
//! [`Late`].

use crate::world::client_history::LINEARIZABLE_READ_ID_BASE;
use crate::world::digest::{digest, mix};
use crate::world::late::Late;
use katakv_core::{Input, Message, NodeId, Refusal, Reply, Request, RequestId};
use serde::{Deserialize, Serialize};
use stateright::actor::{self, Id};
use std::hash::{Hash, Hasher};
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
    pub(crate) fn is_write_or_its_reply(&self) -> bool {
        matches!(self, Msg::Request(Request { id, .. }) | Msg::Reply(id, _)
            if id.0 < LINEARIZABLE_READ_ID_BASE)
    }

    /// The input that the message becomes at a replica. `None` for a reply, which goes to no replica.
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

/// A message in flight, as actors send it. States share the envelope, and it caches its digest, because each
/// step copies and hashes the network. It has its own sender and receiver, because a router may forward it,
/// and Stateright's addresses cover only one hop.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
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

    /// A copy of the envelope that is marked as `late`.
    pub(crate) fn marked_late(&self, late: Late) -> Arc<Envelope> {
        Arc::new(Envelope { late, ..self.clone() })
    }

    /// Identifies the message's connection. Each start of the sender has a connection of its own.
    fn channel(&self) -> (NodeId, NodeId, Late) {
        (self.from, self.to, self.late)
    }

    /// The digest of the input that the receiving replica gets: the sender and the message.
    pub(crate) fn delivery_digest(&self) -> u64 {
        mix([self.from.0.into(), self.digest])
    }

    /// Wraps the envelope in Stateright's addresses. Stateright has one connection for each pair of
    /// addresses, so each earlier start of a node gets a source address of its own, above the addresses of
    /// the actors.
    pub(crate) fn into_stateright(self: Arc<Self>) -> actor::Envelope<Arc<Envelope>> {
        actor::Envelope {
            src: Id::from(usize::from(self.late.code()) << u8::BITS | usize::from(self.from.0)),
            dst: address(self.to),
            msg: self,
        }
    }
}

impl Hash for Envelope {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.digest);
    }
}

/// The address of an actor.
pub(crate) fn address(node: NodeId) -> Id {
    Id::from(usize::from(node.0))
}

/// How messages travel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NetworkKind {
    /// First in, first out between any two nodes, like one TCP connection for each direction. A connection
    /// breaks when its receiver crashes.
    Ordered,
    /// In any order, each at most once: connections break, and their messages are lost or late.
    Unordered,
    /// In any order, any number of times. A client's write and its reply arrive at most once.
    Duplicating,
}

/// Stateright's network.
pub(crate) type InFlight = actor::Network<Arc<Envelope>>;

/// A view of the messages in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network<'a>(&'a InFlight);

impl<'a> From<&'a InFlight> for Network<'a> {
    fn from(network: &'a InFlight) -> Network<'a> {
        Network(network)
    }
}

impl<'a> Network<'a> {
    /// A network on which these messages were sent, in this order.
    pub(crate) fn of(kind: NetworkKind, envelopes: impl IntoIterator<Item = Arc<Envelope>>) -> InFlight {
        let envelopes = envelopes.into_iter().map(Envelope::into_stateright);
        match kind {
            NetworkKind::Ordered => InFlight::new_ordered(envelopes),
            NetworkKind::Unordered => InFlight::new_unordered_nonduplicating(envelopes),
            NetworkKind::Duplicating => InFlight::new_unordered_duplicating(envelopes),
        }
    }

    /// A copy of the network with the messages in `sent` added.
    pub(crate) fn with(self, sent: &[Arc<Envelope>]) -> InFlight {
        Network::of(self.kind(), self.sorted().into_iter().chain(sent).cloned())
    }

    /// How messages travel.
    pub fn kind(self) -> NetworkKind {
        match self.0 {
            InFlight::Ordered(_) => NetworkKind::Ordered,
            InFlight::UnorderedNonDuplicating(_) => NetworkKind::Unordered,
            InFlight::UnorderedDuplicating(..) => NetworkKind::Duplicating,
        }
    }

    /// Visits each message, with the number of messages that must arrive before it. Only the messages of one
    /// connection are visited in a defined order. This avoids Stateright's `iter_all`, which repeats messages
    /// in 0.31.
    #[inline]
    fn visit(self, mut visit: impl FnMut(&'a Arc<Envelope>, usize)) {
        match self.0 {
            InFlight::Ordered(connections) => {
                for connection in connections.values() {
                    for (ahead, envelope) in connection.iter().enumerate() {
                        visit(envelope, ahead);
                    }
                }
            }
            InFlight::UnorderedNonDuplicating(envelopes) => {
                for (envelope, copies) in envelopes.iter() {
                    (0..*copies).for_each(|_| visit(&envelope.msg, 0));
                }
            }
            InFlight::UnorderedDuplicating(envelopes, _) => envelopes.iter().for_each(|it| visit(&it.msg, 0)),
        }
    }

    /// Whether a message that satisfies the predicate is in flight.
    #[inline]
    pub fn has(self, is_it: impl Fn(&Envelope) -> bool) -> bool {
        let mut found = false;
        self.visit(|envelope, _| found = found || is_it(envelope));
        found
    }

    /// Every message in flight: by connection, and within one by age if the network is ordered, else by content.
    pub fn envelopes(self) -> impl DoubleEndedIterator<Item = &'a Envelope> + ExactSizeIterator {
        self.sorted().into_iter().map(|envelope| &**envelope)
    }

    pub(crate) fn sorted(self) -> Vec<&'a Arc<Envelope>> {
        let mut envelopes = Vec::with_capacity(self.0.len());
        self.visit(|envelope, _| envelopes.push(envelope));
        self.sort(&mut envelopes);
        envelopes
    }

    /// Sorts the envelopes into a reproducible order. The Explorer's URLs and random walks refer to the
    /// possible steps by number, so the order must not be that of a hash table.
    fn sort(self, envelopes: &mut [&Arc<Envelope>]) {
        let is_unordered = self.kind() != NetworkKind::Ordered;
        envelopes.sort_by_key(|it| (it.channel(), is_unordered.then_some((it.digest, it.named))));
    }

    /// The messages that Stateright offers to deliver next, in the order of [`Network::envelopes`]. If
    /// several starts of a node have sent equal messages, this returns only the one that a delivery takes.
    pub fn deliverable(self) -> impl Iterator<Item = &'a Envelope> {
        let mut offered = Vec::from_iter(self.0.iter_deliverable().map(|it| it.msg));
        self.sort(&mut offered);
        if offered.iter().any(|it| it.late != Late::default()) {
            offered.retain(|it| self.find(it.from, it.to, &it.msg) == Some(it));
        }
        offered.into_iter().map(|envelope| &**envelope)
    }

    /// The message that a delivery takes; `None` if it is not in flight.
    ///
    /// An action cannot say which start of a node has sent a message. Among equal messages, a delivery takes
    /// the oldest, because the receiver accepts the others for at least as long. Among equal questions of a
    /// rollback check it takes the newest, because the answers to the others would reach nobody.
    pub(crate) fn find(self, from: NodeId, to: NodeId, msg: &Msg) -> Option<&'a Arc<Envelope>> {
        let is_question = matches!(msg, Msg::Peer(message) if message.is_question());
        let mut best = None;
        self.visit(|envelope, ahead| {
            if (envelope.from, envelope.to) == (from, to) && envelope.msg == *msg {
                let age = i32::from(envelope.late.code());
                let rank = (ahead == 0, if is_question { -age } else { age });
                if best.is_none_or(|(_, best)| rank > best) {
                    best = Some((envelope, rank));
                }
            }
        });
        best.map(|(envelope, _)| envelope)
    }

    /// The digest with the replicas renamed.
    pub(crate) fn digest_renamed(self, name: impl Fn(NodeId) -> NodeId) -> u64 {
        let mut sum = 0u64;
        self.visit(|envelope, ahead| {
            let named = envelope.named.map_or(0, |node| 1 + u64::from(name(node).0));
            let from = u64::from(name(envelope.from).0);
            let to = u64::from(name(envelope.to).0);
            let late = u64::from(envelope.late.code());
            let ends = late << 56 | named << 48 | from << 32 | to << 16 | ahead as u64;
            // Sum the digests, because the messages are visited in no defined order.
            sum = sum.wrapping_add(mix([ends, envelope.digest]));
        });
        sum
    }
}
