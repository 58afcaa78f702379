//! Links that, like TCP, never lose a message without reporting it.
//!
//! Two replicas use a sequence of connections. A prefix of the messages sent on a connection arrives. Each
//! end learns in a separate step that the connection is lost, and uses the next one from then on.

use super::action::Action;
use super::offers::{Links, REPLICAS_MAX};
use super::world::{InFlightMessage, World};

/// The number of a connection, and of a message on it.
#[derive(Clone, Copy, Default, PartialEq)]
pub struct Position {
    connection: u32,
    message: u32,
}

/// The next message that a replica sends to one peer, and the next one that it can receive.
#[derive(Clone, Copy, Default)]
struct Socket {
    sends: Position,
    expects: Position,
}

/// A socket for each replica and peer.
#[derive(Clone, Default)]
pub struct Connections([[Socket; REPLICAS_MAX]; REPLICAS_MAX]);

impl Connections {
    fn socket(&self, node: u8, peer: u8) -> Socket {
        self.0[usize::from(node)][usize::from(peer)]
    }

    fn socket_mut(&mut self, node: u8, peer: u8) -> &mut Socket {
        &mut self.0[usize::from(node)][usize::from(peer)]
    }

    pub fn send(&mut self, from: u8, to: u8) -> Position {
        let position = self.socket(from, to).sends;
        self.socket_mut(from, to).sends.message += 1;
        position
    }

    pub fn receive(&mut self, letter: &InFlightMessage) {
        self.socket_mut(letter.to, letter.from).expects.message += 1;
    }

    /// Makes `node` drop its connection to `peer`. It accepts the one that the peer has opened, or opens one.
    pub fn reconnect(&mut self, node: u8, peer: u8) {
        let next = self.socket(node, peer).sends.connection + 1;
        let first = Position {
            connection: next.max(self.socket(peer, node).sends.connection),
            message: 0,
        };
        *self.socket_mut(node, peer) = Socket {
            sends: first,
            expects: first,
        };
    }
}

impl World {
    /// Whether the link between `node` and `peer` uses connections. A replica needs none to reach itself.
    pub fn has_connection(&self, node: u8, peer: u8) -> bool {
        self.setup.offers.links == Links::Connections && node != peer && self.nodes().contains(&peer)
    }

    pub fn can_arrive(&self, letter: &InFlightMessage) -> bool {
        let InFlightMessage { from, to, .. } = *letter;
        !self.has_connection(to, from) || letter.position == self.connections.socket(to, from).expects
    }

    /// Whether `letter` was sent on a connection that its receiver has not accepted yet.
    pub fn is_on_unaccepted_connection(&self, letter: &InFlightMessage) -> bool {
        let InFlightMessage { from, to, .. } = *letter;
        let expected = self.connections.socket(to, from).expects;
        self.has_connection(to, from) && letter.position.connection > expected.connection
    }

    /// The pairs `(node, peer)` in which `node` has yet to learn that the connection is lost. The peer has
    /// sent more or has reconnected, and the message that `node` expects next will not arrive.
    pub fn broken_connections(&self) -> impl Iterator<Item = (u8, u8)> {
        let is_broken = |&(node, peer): &(u8, u8)| {
            let expected = self.connections.socket(node, peer).expects;
            let next = self.connections.socket(peer, node).sends;
            let is_expected = |letter: &InFlightMessage| {
                letter.from == peer && letter.to == node && letter.position == expected && !letter.is_aside
            };
            self.has_connection(node, peer)
                && next != expected
                && next.connection >= expected.connection
                && !self.network.iter().any(is_expected)
        };
        let pairs = self
            .nodes()
            .flat_map(|node| self.nodes().map(move |peer| (node, peer)));
        pairs.filter(is_broken)
    }

    /// The next step that repairs a broken connection between two replicas that can `reach` each other.
    pub fn reconnection(&self, reach: impl Fn(u8, u8) -> bool) -> Option<Action> {
        let (node, peer) = self
            .broken_connections()
            .find(|(node, peer)| reach(*node, *peer))?;
        Some(Action::Disconnect { node, peer })
    }
}
