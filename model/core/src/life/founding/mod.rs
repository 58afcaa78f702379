//! A cluster is founded once. Each node decides once, for all its partitions, whether it is a founder.
//!
//! A new data directory draws a random id (as a voter of Kafka's KRaft has a directory id). A connection between two nodes
//! begins with the sender's [`Origin`], and a node takes no message before it knows its founding.
//!
//! - A new node founds the cluster when all its peers are new, too, or some are and its patience is over. The founding
//!   lists their directories.
//! - A node that hears of a founding takes that one. If it shows that the node has lost a directory, or if the layout has
//!   changed, all its replicas begin as learners.
//! - Two foundings of a partition have a node in common, with two directories. So lists that disagree about a node are two
//!   histories: a node that meets another one stops. Lists that agree are merged.
//!
//! Programs before version 14 name no founding. Theirs is *unnamed*, and a node that has met such a program believes any
//! unnamed founding.

use crate::{NodeId, Partition};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// For how long new nodes wait for the others. If one of those has the only data left, it needs time to start.
const PATIENCE_MS: u64 = 5000;

/// Who has founded a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Founders {
    /// The directory of each founder. Empty if the founding is unnamed.
    directories: BTreeMap<NodeId, u64>,
    /// The checksum of their placement.
    placement: u32,
    /// Whether a program that names no founding has taken part.
    has_unnamed: bool,
}

impl Founders {
    fn unnamed() -> Founders {
        Founders {
            has_unnamed: true,
            ..Founders::default()
        }
    }

    fn agree(&self, other: &Founders) -> bool {
        if self.directories.is_empty() || other.directories.is_empty() {
            return self.has_unnamed && other.has_unnamed;
        }
        let agrees = |(node, id)| other.directories.get(node).is_none_or(|other| other == id);
        self.placement == other.placement && self.directories.iter().all(agrees)
    }

    /// An unnamed founding stays so: it cannot tell whose list is its own.
    fn merge(&mut self, other: &Founders) {
        self.has_unnamed |= other.has_unnamed;
        if !self.directories.is_empty() {
            self.directories.extend(&other.directories);
        }
    }
}

/// What a node's directory knows about the beginning of its cluster. It is durable before anybody hears of it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Origin {
    /// Nothing. It may found a cluster with this placement.
    New {
        /// Its random id.
        directory: u64,
        /// The checksum of its placement.
        placement: u32,
    },
    /// Only that the cluster has begun: it was rebuilt, or added.
    Joining,
    /// The founding, and what this node is in it.
    Known(Founders, Arrival),
}

/// When a node has come to its cluster. That decides what its replicas with an empty disk do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Arrival {
    /// At the founding. They may begin with a quorum.
    Founder,
    /// Later, perhaps for the first time. They begin only if all their peers are empty, too.
    Late,
    /// After the cluster had begun without this directory. They are learners.
    Successor,
}

impl Origin {
    /// Of a directory that has data, and has not recorded its founding.
    pub fn unnamed() -> Origin {
        Origin::Known(Founders::unnamed(), Arrival::Late)
    }
}

/// What a node knows of its founding, and of those of its peers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Founding {
    own: NodeId,
    origin: Origin,
    /// The last word of each peer. `None` for one that shares a partition with this node, and has not spoken.
    heard: BTreeMap<NodeId, Option<Origin>>,
    /// Who has contradicted what is committed here, since its last word.
    contradicted: BTreeMap<Partition, NodeId>,
    /// `None` if it waits for all.
    patience_ms: Option<u64>,
}

impl Founding {
    /// Of the node `own`, which starts with `origin` and shares partitions with `peers`.
    pub fn new(
        own: NodeId,
        origin: Origin,
        peers: impl IntoIterator<Item = NodeId>,
        waits_for_all: bool,
    ) -> Founding {
        Founding {
            own,
            origin,
            heard: peers.into_iter().map(|peer| (peer, None)).collect(),
            contradicted: BTreeMap::new(),
            patience_ms: (!waits_for_all).then_some(PATIENCE_MS),
        }
    }

    /// What has to be on its disk, and what it tells its peers.
    pub fn origin(&self) -> &Origin {
        &self.origin
    }

    /// What it is in its founding, once it knows that.
    pub fn arrival(&self) -> Option<Arrival> {
        match self.origin {
            Origin::Known(_, arrival) => Some(arrival),
            Origin::New { .. } | Origin::Joining => None,
        }
    }

    /// A peer says its origin, and whether the layout has ever changed. `None`: its program names no founding.
    pub fn hear(&mut self, peer: NodeId, origin: Option<Origin>, has_changed: bool) {
        let is_unnamed = origin.is_none();
        let origin = origin.unwrap_or_else(Origin::unnamed);
        if let Origin::Known(theirs, _) = &origin {
            match &mut self.origin {
                Origin::Known(own, _) if is_unnamed || own.agree(theirs) => own.merge(theirs),
                Origin::Known(..) => {}
                Origin::Joining => self.origin = Origin::Known(theirs.clone(), Arrival::Successor),
                Origin::New { directory, .. } => {
                    let arrival = match theirs.directories.get(&self.own) {
                        Some(listed) if listed == directory => Arrival::Founder,
                        Some(_) => Arrival::Successor,
                        None if has_changed => Arrival::Successor,
                        // Such a peer may be new itself. Its replicas will say.
                        None if is_unnamed => Arrival::Founder,
                        None => Arrival::Late,
                    };
                    self.origin = Origin::Known(theirs.clone(), arrival);
                }
            }
        }
        self.contradicted.retain(|_, by| *by != peer);
        self.heard.insert(peer, Some(origin));
        self.found_if_due();
    }

    /// It is about to speak in a version without introductions. After a failed greeting the peer may be of this program, and
    /// will then say that its founding is unnamed. A node that knows no founding cannot note this, and has to stay silent.
    pub fn speak_unnamed(&mut self) {
        if let Origin::Known(own, _) = &mut self.origin {
            own.has_unnamed = true;
        }
    }

    /// Time has passed. A new node loses patience only while it has company.
    pub fn wait(&mut self, ms: u64) {
        if self.arrival().is_some() || self.new_peers().next().is_some() {
            self.patience_ms = self.patience_ms.map(|left| left.saturating_sub(ms));
        }
        self.found_if_due();
    }

    /// The peers that are new, too, and have the same placement, with their directories.
    fn new_peers(&self) -> impl Iterator<Item = (NodeId, u64)> {
        self.heard
            .iter()
            .filter_map(|(peer, origin)| match (&self.origin, origin) {
                (Origin::New { placement: own, .. }, Some(Origin::New { directory, placement }))
                    if own == placement =>
                {
                    Some((*peer, *directory))
                }
                _ => None,
            })
    }

    fn found_if_due(&mut self) {
        let mut directories: BTreeMap<NodeId, u64> = self.new_peers().collect();
        let has_company = !directories.is_empty() && self.joining().next().is_none();
        if let Origin::New { directory, placement } = self.origin
            && has_company
            && (directories.len() == self.heard.len() || self.patience_ms == Some(0))
        {
            directories.insert(self.own, directory);
            let founders = Founders {
                directories,
                placement,
                has_unnamed: false,
            };
            self.origin = Origin::Known(founders, Arrival::Founder);
        }
    }

    /// The peers that know that the cluster has begun, and nothing else.
    pub fn joining(&self) -> impl Iterator<Item = NodeId> {
        let joining = self
            .heard
            .iter()
            .filter(|(_, origin)| **origin == Some(Origin::Joining));
        joining.map(|(peer, _)| *peer)
    }

    /// The peers that have not spoken.
    pub fn silent(&self) -> impl Iterator<Item = NodeId> {
        let silent = self.heard.iter().filter(|(_, origin)| origin.is_none());
        silent.map(|(peer, _)| *peer)
    }

    /// Whether a replica with an empty disk gets election timeouts, after which it goes on without an answer.
    pub fn lets_new_replicas_go_on(&self) -> bool {
        self.arrival() == Some(Arrival::Founder) && self.patience_ms == Some(0)
    }

    /// The peers of another founding.
    pub fn strangers(&self) -> impl Iterator<Item = NodeId> {
        self.heard
            .iter()
            .filter_map(|(peer, origin)| match (&self.origin, origin) {
                (Origin::Known(own, _), Some(Origin::Known(theirs, _))) if !own.agree(theirs) => Some(*peer),
                _ => None,
            })
    }

    /// Whether this node takes the messages of `peer`.
    pub fn admits(&self, peer: NodeId) -> bool {
        self.arrival().is_some() && self.strangers().all(|stranger| stranger != peer)
    }

    /// A message of `peer` contradicts what is committed in `partition`.
    pub fn contradict(&mut self, peer: NodeId, partition: Partition) {
        self.contradicted.insert(partition, peer);
    }

    /// `peer` was removed from the cluster. A new node still waits for it, or it would found another cluster with fewer peers.
    pub fn forget(&mut self, peer: NodeId) {
        if self.arrival().is_some() {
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
