//! Decides which cluster history a data directory belongs to, and whether the directory took part in that
//! cluster's bootstrap.
//!
//! An empty directory does not say why it is empty, and a restored one does not say how often it was restored. So the nodes of a
//! new cluster agree on one *bootstrap*: a random id, and the directories that take part. Those *bootstrap
//! members* are voters. The replicas in any other directory begin as learners.
//!
//! A connection between two nodes begins with the sender's [`Origin`], and repeats it when it changes. Two
//! nodes exchange messages only if both know their bootstrap, and it is the same one. A peer of another
//! bootstrap is a *stranger*. A node only refuses the messages of a single stranger. Two strangers may be a
//! quorum, so a node that meets two stops its partitions, unless its own bootstrap has more nodes.
//!
//! - `two_phase_commit.rs`: how new nodes commit a bootstrap
//! - `epochs.rs`: where the epochs of a new history begin
//! - `former/`: the stored bootstraps of programs before version 15

pub mod epochs;
mod former;
mod two_phase_commit;

pub use former::{BootstrapMembers, Logs};
pub use two_phase_commit::{Participant, Pending, Proposal, directory_id};

use katakv_core::Arrival;
use katakv_core::{Epoch, Joined, NodeId, Partition, QUORUM};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use two_phase_commit::TIMEOUT_MS;

/// What a data directory knows about the beginning of its cluster. A node syncs this before it tells anybody.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Origin {
    /// [`Origin::Pending`] after `katakv init`, in the form that the file `founding` stores.
    New {
        /// The random id of the directory.
        directory: u64,
        /// See [`Pending::new`].
        basis: u32,
    },
    /// [`Origin::Pending`] after `katakv rebuild`, in the form that the file `founding` stores.
    Joining,
    /// A program before version 15 has bootstrapped the cluster.
    Known(BootstrapMembers, Arrival),
    /// The directory belongs to no bootstrap yet.
    Pending(Pending),
    /// The directory belongs to this bootstrap, for good.
    Committed {
        /// The proposal that its coordinator has committed.
        #[serde(rename = "founding")]
        bootstrap: Proposal,
        /// Whether the bootstrap names this directory as a voter.
        #[serde(rename = "is_founder")]
        is_bootstrap_member: bool,
    },
}

impl Origin {
    /// Whether the directory belongs to a bootstrap.
    pub fn is_decided(&self) -> bool {
        matches!(self, Origin::Known(..) | Origin::Committed { .. })
    }

    /// The number by which session tokens and cursors name the bootstrap. `None` before there is one, and for
    /// a bootstrap in which 0.9.0 or an earlier release took part: such a program may still serve the
    /// cluster, and cannot read those tokens.
    pub fn name_in_tokens(&self) -> Option<u32> {
        match self {
            Origin::Committed { bootstrap, .. } => bootstrap.name_in_tokens(),
            _ => None,
        }
    }

    /// The epoch in which the bootstrap's first leaders campaign, or zero if they skip no epochs.
    pub fn first_epoch(&self) -> Epoch {
        match self {
            Origin::Committed { bootstrap, .. } => bootstrap.first_epoch(),
            _ => Epoch::ZERO,
        }
    }

    /// Whether the entries in both directories are of one history. Before a bootstrap, the entries are those
    /// of a backup.
    pub fn shares_history_with(&self, other: &Origin) -> bool {
        match (self, other) {
            (Origin::Pending(own), Origin::Pending(theirs)) => own.basis == theirs.basis,
            _ => self.is_decided() == other.is_decided() && !self.conflicts_with(other),
        }
    }

    /// Whether both directories belong to a bootstrap, and not to the same one.
    pub fn conflicts_with(&self, other: &Origin) -> bool {
        match (self, other) {
            (Origin::Committed { bootstrap: own, .. }, Origin::Committed { bootstrap, .. }) => {
                own.id != bootstrap.id
            }
            (Origin::Known(own, _), Origin::Known(theirs, _)) => !own.agree(theirs),
            _ => self.is_decided() && other.is_decided(),
        }
    }
}

/// What a node knows of its bootstrap, and of those of its peers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Bootstrap {
    participant: Participant,
    origin: Origin,
    /// The latest origin that each peer has reported.
    heard: BTreeMap<NodeId, Origin>,
    /// The connection on which each peer has last reported its origin, numbered as in
    /// [`Envelope`](crate::incarnation::Envelope).
    connections: BTreeMap<NodeId, u64>,
    /// The peers whose address accepted this node's last attempt to connect.
    listening: BTreeSet<NodeId>,
    /// For each partition, a peer that has contradicted the committed log since it last reported its origin.
    contradicted: BTreeMap<Partition, NodeId>,
}

impl Bootstrap {
    /// The state of a node that starts with `origin` on its disk.
    pub fn new(origin: Origin, participant: Participant) -> Bootstrap {
        Bootstrap {
            participant,
            origin,
            heard: BTreeMap::new(),
            connections: BTreeMap::new(),
            listening: BTreeSet::new(),
            contradicted: BTreeMap::new(),
        }
    }

    /// The node's origin, which it must sync to its disk and then tell its peers.
    pub fn origin(&self) -> &Origin {
        &self.origin
    }

    /// How this directory has joined its cluster.
    pub fn joined(&self) -> Joined {
        match self.origin {
            Origin::Committed {
                is_bootstrap_member: true,
                ..
            } => Joined::AsBootstrapMember,
            Origin::Committed { .. } => Joined::Later,
            Origin::Known(_, arrival) => Joined::Former(arrival),
            _ => Joined::NotYet,
        }
    }

    /// Whether this directory has the data of a backup, and belongs to no bootstrap yet.
    pub fn is_restored(&self) -> bool {
        matches!(&self.origin, Origin::Pending(own) if own.basis != self.participant.placement)
    }

    /// Handles the origin that `peer` has reported on `connection`.
    pub fn hear(&mut self, peer: NodeId, connection: u64, heard: Origin) {
        // Ignore an earlier connection. The bootstrap relies on hearing a peer's origins in the order in
        // which the peer had them.
        if self.connections.get(&peer) > Some(&connection) {
            return;
        }
        self.connections.insert(peer, connection);
        if !self.is_other_backup(&heard) {
            if let Origin::Known(theirs, _) = &heard {
                self.hear_of_former_bootstrap(theirs);
            }
            if let (Origin::Pending(own), Origin::Committed { bootstrap, .. }) = (&self.origin, &heard) {
                self.origin = own.committed_origin(self.participant.own, bootstrap);
            }
        }
        self.contradicted.retain(|_, by| *by != peer);
        self.heard.insert(peer, heard);
        self.advance();
    }

    /// Whether this directory is restored, and the cluster of `theirs` is not known to have begun with the same backup. The
    /// directory's log would then be of another history.
    fn is_other_backup(&self, theirs: &Origin) -> bool {
        self.is_restored()
            && match (&self.origin, theirs) {
                (Origin::Pending(own), Origin::Committed { bootstrap, .. }) => {
                    !bootstrap.has_restore_basis(own.basis)
                }
                _ => theirs.is_decided(),
            }
    }

    /// Notes that this node has tried to connect to `peer`. `is_listening` says whether anything has accepted
    /// the connection.
    pub fn dial(&mut self, peer: NodeId, is_listening: bool) {
        if is_listening {
            self.listening.insert(peer);
        } else {
            self.listening.remove(&peer);
        }
        self.advance();
    }

    /// Notes that `connection` of `peer` has ended. If the peer is pending, the bootstrap no longer counts on
    /// it.
    pub fn disconnect(&mut self, peer: NodeId, connection: u64) {
        let is_pending = matches!(self.heard.get(&peer), Some(Origin::Pending(_)));
        if is_pending && self.connections.get(&peer) == Some(&connection) {
            self.heard.remove(&peer);
            self.advance();
        }
    }

    /// Counts `ms` towards the bootstrap timeout.
    pub fn wait(&mut self, ms: u64) {
        self.participant.waited_ms = self.participant.waited_ms.saturating_add(ms).min(TIMEOUT_MS);
        self.advance();
    }

    /// The peers that belong to another bootstrap, or whose cluster began with another backup.
    pub fn strangers(&self) -> impl Iterator<Item = NodeId> {
        let is_stranger = |origin| self.origin.conflicts_with(origin) || self.is_other_backup(origin);
        let strangers = self.heard.iter().filter(move |(_, origin)| is_stranger(origin));
        strangers.map(|(peer, _)| *peer)
    }

    /// Whether this node has met at least as many strangers as nodes of its own bootstrap, itself included.
    /// The cluster may then be theirs.
    pub fn is_outnumbered(&self) -> bool {
        let own = self.heard.keys().filter(|peer| self.admits(**peer));
        self.strangers().count() > own.count()
    }

    /// Whether this node accepts the messages of `peer`.
    pub fn admits(&self, peer: NodeId) -> bool {
        let is_refused = |origin| matches!(origin, &Origin::Pending(_)) || self.origin.conflicts_with(origin);
        self.origin.is_decided() && !self.heard.get(&peer).is_some_and(is_refused)
    }

    /// Notes that a message of `peer` contradicts the committed log of `partition`.
    pub fn contradict(&mut self, peer: NodeId, partition: Partition) {
        self.contradicted.insert(partition, peer);
    }

    /// Forgets a peer that was removed from the cluster, so that its history no longer stops any partition.
    pub fn forget(&mut self, peer: NodeId) {
        if self.origin.is_decided() {
            self.heard.remove(&peer);
            self.contradicted.retain(|_, by| *by != peer);
        }
    }

    /// The peers that stop the replica of `partition`. A stopped replica does nothing, and so keeps its data.
    /// These peers indicate a quorum with another history: at least two strangers that are not a minority, or
    /// a leader that has contradicted the committed log. A restored directory outside any bootstrap has no
    /// quorum of its own, so one stranger stops it.
    pub fn stopped_by(&self, partition: Partition) -> impl Iterator<Item = NodeId> {
        let are_enough = self.is_restored() || (self.strangers().count() >= QUORUM && self.is_outnumbered());
        let strangers = self.strangers().filter(move |_| are_enough);
        strangers.chain(self.contradicted.get(&partition).copied())
    }

    /// Whether the replica of `partition` must do nothing.
    pub fn stops(&self, partition: Partition) -> bool {
        self.stopped_by(partition).next().is_some()
    }
}

#[cfg(test)]
pub(crate) mod tests;
