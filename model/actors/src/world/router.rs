//! The router between the client and the replicas.
//!
//! A leader publishes its election when it begins to serve. The router may hear a published result at any
//! time, in any order, repeatedly or never. That covers every delay, loss and repetition, so results need no
//! network of their own.
//!
//! The router sends a write to the replica that it believes to lead, or to any replica if it knows of no
//! leader. If that replica refuses, the write is sent again. The router sends a read to any replica. The
//! session token stays with the client and travels with each read.

use crate::world::digest::digest;
use crate::world::replica::DynRules;
use katakv_core::{Directory, Elected, NodeId, Refusal, Reply};

/// The router's state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Router {
    /// What the router knows of elections and of the current leader.
    pub directory: Directory,
}

impl Router {
    /// Whether a request may go to `node`.
    pub(crate) fn may_send(&self, is_write: bool, node: NodeId) -> bool {
        !is_write || self.directory.leader().is_none_or(|leader| leader == node)
    }

    /// Learns who leads from a reply that passes through.
    pub(crate) fn learn_leader(&mut self, rules: &DynRules, from: NodeId, reply: &Reply) {
        let leader = match reply {
            Reply::Refused(Refusal::NotLeader { leader }) => *leader,
            Reply::Refused(Refusal::TransferringLeadership { to }) => Some(*to),
            Reply::Written { .. } => Some(from),
            Reply::Unknown { .. } | Reply::ClientExpired => None,
            // Other replies say nothing about the leader.
            _ => self.directory.leader(),
        };
        rules.correct(&mut self.directory, leader);
    }

    /// The digest with the replicas renamed.
    pub(crate) fn digest_renamed(&self, name: impl Fn(NodeId) -> NodeId) -> u64 {
        let result = |result: Elected| (result.epoch, name(result.leader));
        digest(&(
            self.directory.elected().map(result),
            self.directory.leader().map(&name),
        ))
    }
}
