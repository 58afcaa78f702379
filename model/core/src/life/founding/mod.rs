//! Which history a data directory belongs to, and whether it was there when that history began.
//!
//! An empty directory does not say why it is empty. So the nodes of a new cluster agree on one *founding*: a random id, and the
//! directories that take part. Those directories are voters. The replicas in any other directory begin as learners.
//!
//! A connection between two nodes begins with the sender's [`Origin`], and repeats it when it changes. A node takes no message
//! before it knows its founding, and none from a peer of another founding. If it meets such a peer, it stops its partitions.
//!
//! - `bootstrap.rs`: how new nodes commit a founding
//! - `former.rs`: clusters that a program before version 15 has founded

mod bootstrap;
mod former;

pub use bootstrap::{Bootstrap, Pending, Proposal};
pub use former::{Arrival, Founders};

use crate::{NodeId, Partition};
use bootstrap::TIMEOUT_MS;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What a data directory knows about the beginning of its cluster. A node syncs this before it tells anybody.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Origin {
    /// [`Origin::Pending`] after `katakv init`, as version 14 says it.
    New {
        /// The random id of the directory.
        directory: u64,
        /// The checksum of its placement.
        placement: u32,
    },
    /// [`Origin::Pending`] after `katakv rebuild`, as version 14 says it.
    Joining,
    /// A program before version 15 has founded the cluster.
    Known(Founders, Arrival),
    /// The directory belongs to no founding yet.
    Pending(Pending),
    /// The directory belongs to this founding, for good.
    Committed {
        /// The proposal that its coordinator has committed.
        founding: Proposal,
        /// Whether the founding names this directory as a voter.
        is_founder: bool,
    },
}

impl Origin {
    /// Whether the directory belongs to a founding.
    pub fn is_decided(&self) -> bool {
        matches!(self, Origin::Known(..) | Origin::Committed { .. })
    }

    /// Whether both directories belong to a founding, and not to the same one.
    fn conflicts_with(&self, other: &Origin) -> bool {
        match (self, other) {
            (Origin::Committed { founding: own, .. }, Origin::Committed { founding, .. }) => {
                own.id != founding.id
            }
            (Origin::Known(own, _), Origin::Known(theirs, _)) => !own.agree(theirs),
            _ => self.is_decided() && other.is_decided(),
        }
    }
}

/// What a node knows of its founding, and of those of its peers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Founding {
    bootstrap: Bootstrap,
    origin: Origin,
    /// The origin that each peer has named last.
    heard: BTreeMap<NodeId, Origin>,
    /// The connection on which each peer has spoken last, numbered as in [`Envelope`](crate::Envelope).
    connections: BTreeMap<NodeId, u64>,
    /// For each partition, a peer that has contradicted the committed log since it last named its origin.
    contradicted: BTreeMap<Partition, NodeId>,
}

impl Founding {
    /// For a node that starts with `origin` on its disk.
    pub fn new(origin: Origin, bootstrap: Bootstrap) -> Founding {
        Founding {
            bootstrap,
            origin,
            heard: BTreeMap::new(),
            connections: BTreeMap::new(),
            contradicted: BTreeMap::new(),
        }
    }

    /// What has to be on the node's disk, and what the node tells its peers.
    pub fn origin(&self) -> &Origin {
        &self.origin
    }

    /// Whether this directory has been a voter since the cluster began. An empty replica in it has forgotten nothing.
    pub fn is_founder(&self) -> bool {
        matches!(self.origin, Origin::Committed { is_founder: true, .. })
    }

    /// Whether the cluster has begun without this directory, so that an empty replica in it becomes a learner.
    pub fn is_successor(&self) -> bool {
        matches!(
            self.origin,
            Origin::Committed {
                is_founder: false,
                ..
            } | Origin::Known(_, Arrival::Successor)
        )
    }

    /// A peer names its origin on `connection`, and says whether the layout has ever changed. `None`: its program names none.
    pub fn hear(&mut self, peer: NodeId, connection: u64, origin: Option<Origin>, has_changed: bool) {
        // The bootstrap relies on hearing the origins of one peer in the order in which the peer had them.
        if self.connections.get(&peer) > Some(&connection) {
            return;
        }
        self.connections.insert(peer, connection);
        self.hear_of_former_founding(origin.as_ref(), has_changed);
        if let (Origin::Pending(own), Some(Origin::Committed { founding, .. })) = (&self.origin, &origin) {
            self.origin = own.joins(self.bootstrap.own, founding);
        }
        self.contradicted.retain(|_, by| *by != peer);
        self.heard.insert(peer, origin.unwrap_or_else(Origin::unnamed));
        self.advance();
    }

    /// The connection of `peer` has ended. The bootstrap no longer counts on that peer.
    pub fn disconnect(&mut self, peer: NodeId, connection: u64) {
        let is_pending = matches!(self.heard.get(&peer), Some(Origin::Pending(_)));
        if is_pending && self.connections.get(&peer) == Some(&connection) {
            self.heard.remove(&peer);
            self.advance();
        }
    }

    /// Counts `ms` towards the bootstrap timeout.
    pub fn wait(&mut self, ms: u64) {
        self.bootstrap.waited_ms = self.bootstrap.waited_ms.saturating_add(ms).min(TIMEOUT_MS);
        self.advance();
    }

    /// The peers of another founding.
    pub fn strangers(&self) -> impl Iterator<Item = NodeId> {
        let strangers = self
            .heard
            .iter()
            .filter(|(_, origin)| self.origin.conflicts_with(origin));
        strangers.map(|(peer, _)| *peer)
    }

    /// Whether this node takes the messages of `peer`.
    pub fn admits(&self, peer: NodeId) -> bool {
        self.origin.is_decided() && self.strangers().all(|stranger| stranger != peer)
    }

    /// A message of `peer` contradicts what is committed in `partition`.
    pub fn contradict(&mut self, peer: NodeId, partition: Partition) {
        self.contradicted.insert(partition, peer);
    }

    /// `peer` was removed from the cluster, so its history stops nothing any more.
    pub fn forget(&mut self, peer: NodeId) {
        if self.origin.is_decided() {
            self.heard.remove(&peer);
            self.contradicted.retain(|_, by| *by != peer);
        }
    }

    /// A peer that has another history of `partition`. While there is one, the replica does nothing, and so keeps its data.
    pub fn stopped_by(&self, partition: Partition) -> Option<NodeId> {
        (self.strangers().next()).or(self.contradicted.get(&partition).copied())
    }
}

#[cfg(test)]
mod tests;
