//! How new nodes commit one bootstrap: a two-phase commit, carried by the origins that nodes tell each other.
//!
//! 1. The new node with the lowest id is the *coordinator*. It proposes a random id, and the directories that
//!    it has heard of. It waits for all nodes, or, after a timeout, for a quorum of every partition. The
//!    timeout is only for nodes that cannot be reached: a node that accepts connections, and has not said
//!    that it is new, may have the data of a cluster.
//! 2. Each named node accepts the proposal, and syncs that to its disk. A node holds one proposal at a time.
//! 3. The coordinator commits when all named nodes have accepted. Any node that hears of a committed
//!    bootstrap joins it.
//!
//! Until step 3 the coordinator may withdraw, which releases the others. It does so whenever it would now propose something
//! else. So a node that leaves, or comes back with a new disk, cannot block a bootstrap that was never
//! committed.
//!
//! Two bootstraps would share a node in every partition. That node accepts the second only after the first
//! was withdrawn, unless it has lost its disk. A coordinator that has lost its disk cannot say whether it had
//! committed. From then on, the nodes that held its proposal accept only a proposal that names *all*
//! nodes. A node that knows of a commit would refuse such a proposal.
//!
//! Nodes that were restored from a backup bootstrap their cluster in the same way. Only directories with the
//! coordinator's backup become voters, and an empty directory beside them takes part as a rebuilt one.

use super::{Bootstrap, Origin, epochs};
use katakv_core::{Epoch, NodeId, QUORUM, REPLICAS};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// How long a quorum of new nodes waits for the other nodes. One of those may have the only data left, and
/// needs time to start.
pub(super) const TIMEOUT_MS: u64 = 5000;

/// The highest 16 bits of the id of each directory that a release after 0.9.0 has made. Earlier releases drew
/// all bits at random.
const ID_PREFIX_AFTER_0_9_0: u64 = 0x4b56;

/// This bit of a directory's id is set if the directory asks for a random first epoch. The proposal carries
/// the ids to all members.
const SKIPS_EPOCHS_BIT: u64 = 1 << 47;

/// The id of a new directory.
pub fn directory_id(random: u64, skips_epochs: bool) -> u64 {
    ID_PREFIX_AFTER_0_9_0 << 48 | (u64::from(skips_epochs) * SKIPS_EPOCHS_BIT) | random >> 17
}

/// A bootstrap, before or after its coordinator has committed it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Proposal {
    /// A random id. Two bootstraps are the same one exactly if their ids are equal. If the members are
    /// restored, the lower half is their basis, so that a directory which comes later can compare its backup
    /// with theirs.
    pub(super) id: u64,
    coordinator: NodeId,
    /// The directory of each node that has to accept.
    members: BTreeMap<NodeId, u64>,
}

impl Proposal {
    /// See [`Origin::name_in_tokens`].
    pub(super) fn name_in_tokens(&self) -> Option<u32> {
        let are_all_later = self
            .members
            .values()
            .all(|directory| directory >> 48 == ID_PREFIX_AFTER_0_9_0);
        // The lower half alone is the same for all restores of one backup.
        are_all_later.then_some((self.id >> u32::BITS ^ self.id) as u32)
    }

    /// See [`Origin::first_epoch`]. No epochs are skipped if a member's directory is from 0.9.0 or earlier:
    /// such a member would not skip them, and its id has the bit `SKIPS_EPOCHS_BIT` at random.
    pub(super) fn first_epoch(&self) -> Epoch {
        let is_asked = self
            .members
            .values()
            .any(|directory| directory & SKIPS_EPOCHS_BIT != 0);
        let name = self.name_in_tokens().filter(|_| is_asked);
        name.map_or(Epoch::ZERO, |name| epochs::first(name.into()))
    }

    /// Whether the bootstrap members were restored, and had this `basis`.
    pub(super) fn has_restore_basis(&self, basis: u32) -> bool {
        self.id as u32 == basis
    }
}

/// The state of a directory that belongs to no bootstrap yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Pending {
    /// The random id of the directory.
    pub(super) directory: u64,
    /// See [`Pending::new`].
    pub(super) basis: u32,
    /// Whether an operator has made the directory for a cluster that had begun. Such a directory is no voter,
    /// and counts for no quorum.
    pub(super) is_rebuilt: bool,
    accepted: Option<Proposal>,
    /// Whether a coordinator has lost its disk while this node held its proposal.
    has_lost_coordinator: bool,
}

impl Pending {
    /// The state of a directory that has taken no part in a bootstrap. `basis` is the checksum of what the
    /// directory begins with: the placement, and the backup if it was restored. All bootstrap members have
    /// the same basis.
    pub fn new(directory: u64, basis: u32, is_rebuilt: bool) -> Pending {
        Pending {
            directory,
            basis,
            is_rebuilt,
            accepted: None,
            has_lost_coordinator: false,
        }
    }

    /// Whether the directory has a part in a bootstrap that it must remember after a restart.
    pub fn is_bound(&self) -> bool {
        self.accepted.is_some() || self.has_lost_coordinator
    }

    /// The origin of this directory, on the node `own`, once `bootstrap` is committed.
    pub(super) fn committed_origin(&self, own: NodeId, bootstrap: &Proposal) -> Origin {
        Origin::Committed {
            bootstrap: bootstrap.clone(),
            is_bootstrap_member: !self.is_rebuilt && bootstrap.members.get(&own) == Some(&self.directory),
        }
    }
}

/// A node's configuration and in-memory state for the bootstrap, during one start.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Participant {
    pub(super) own: NodeId,
    /// The replicas of the partitions, by the configuration.
    groups: BTreeSet<[NodeId; REPLICAS]>,
    /// The checksum of that placement, which is the basis of an empty directory.
    pub(super) placement: u32,
    pub(super) waits_for_all: bool,
    next_id: u64,
    /// How much of the bootstrap timeout has passed.
    pub(super) waited_ms: u64,
}

impl Participant {
    /// The participant for the node `own`, whose configuration places the partitions on `groups`. `placement`
    /// is the checksum of that placement. The ids of the node's proposals count up from `random`.
    pub fn new(
        own: NodeId,
        groups: impl IntoIterator<Item = [NodeId; REPLICAS]>,
        placement: u32,
        waits_for_all: bool,
        random: u64,
    ) -> Participant {
        Participant {
            own,
            groups: groups.into_iter().collect(),
            placement,
            waits_for_all,
            next_id: random,
            waited_ms: 0,
        }
    }

    fn nodes(&self) -> BTreeSet<NodeId> {
        self.groups.iter().flatten().copied().collect()
    }

    fn are_all_nodes_in(&self, members: &BTreeMap<NodeId, u64>) -> bool {
        self.nodes().iter().all(|node| members.contains_key(node))
    }

    fn has_quorums(&self, voters: &BTreeSet<NodeId>) -> bool {
        let present = |group: &[NodeId; REPLICAS]| group.iter().filter(|node| voters.contains(node)).count();
        self.groups.iter().all(|group| present(group) >= QUORUM)
    }
}

impl Bootstrap {
    /// Takes every step of the bootstrap that is due.
    pub(super) fn advance(&mut self) {
        let Origin::Pending(mut own) = self.origin.clone() else {
            return;
        };
        if !self.participant.has_quorums(&self.voters(&own)) {
            self.participant.waited_ms = 0;
        }
        let wanted = self.members_to_propose(&own);
        match &own.accepted {
            Some(proposal) if proposal.coordinator != self.participant.own => {
                self.follow_coordinator(&mut own)
            }
            Some(proposal) if self.is_accepted_by_all(proposal) => {
                self.origin = own.committed_origin(self.participant.own, proposal);
                return;
            }
            Some(proposal) if wanted.as_ref() != Some(&proposal.members) => own.accepted = None,
            Some(_) | None => {}
        }
        if own.accepted.is_none() {
            match self.members_to_propose(&own) {
                Some(members) => own.accepted = Some(self.propose(members, own.basis)),
                None => self.accept_proposal(&mut own),
            }
        }
        self.origin = Origin::Pending(own);
    }

    fn pending(&self, peer: NodeId) -> Option<&Pending> {
        match self.heard.get(&peer)? {
            Origin::Pending(pending) => Some(pending),
            _ => None,
        }
    }

    /// The nodes that may take part in a bootstrap: this one, and each peer of the placement that is empty, or
    /// that waits for a bootstrap with the same configuration.
    fn candidates<'a>(&'a self, own: &'a Pending) -> BTreeMap<NodeId, &'a Pending> {
        let candidate = |node: NodeId| {
            let pending = if node == self.participant.own {
                own
            } else {
                self.pending(node)?
            };
            [own.basis, self.participant.placement]
                .contains(&pending.basis)
                .then_some((node, pending))
        };
        self.participant
            .nodes()
            .into_iter()
            .filter_map(candidate)
            .collect()
    }

    /// The candidates that would be voters.
    fn voters(&self, own: &Pending) -> BTreeSet<NodeId> {
        let candidates = self.candidates(own).into_iter();
        let voters = candidates.filter(|(_, pending)| !pending.is_rebuilt && pending.basis == own.basis);
        voters.map(|(node, _)| node).collect()
    }

    /// Whether a node with this state takes part only in a bootstrap that names all nodes.
    fn needs_all_nodes(&self, pending: &Pending) -> bool {
        let has_mute_peer = self.mute().next().is_some();
        self.participant.waits_for_all || has_mute_peer || pending.has_lost_coordinator || pending.is_rebuilt
    }

    /// The directories that this node proposes now. `None` if it waits, or if another node coordinates.
    fn members_to_propose(&self, own: &Pending) -> Option<BTreeMap<NodeId, u64>> {
        let candidates = self.candidates(own);
        let voters = self.voters(own);
        let coordinates = voters.first() == Some(&self.participant.own);
        // A peer that is no candidate has a bootstrap from before version 15, has another placement or
        // backup, or was added to a cluster that has begun.
        let has_outsider = self.heard.keys().any(|peer| !candidates.contains_key(peer));
        let directories = candidates
            .iter()
            .map(|(node, pending)| (*node, pending.directory));
        let members = directories.collect();
        let needs_all = candidates.values().any(|pending| self.needs_all_nodes(pending));
        let may_go_on = self.participant.are_all_nodes_in(&members)
            || (self.participant.waited_ms == TIMEOUT_MS && !needs_all);
        (coordinates && !has_outsider && self.participant.has_quorums(&voters) && may_go_on)
            .then_some(members)
    }

    fn propose(&mut self, members: BTreeMap<NodeId, u64>, basis: u32) -> Proposal {
        // Never reuse the id of a withdrawn proposal, or an old acceptance would count for the new proposal.
        let unused = self.participant.next_id;
        self.participant.next_id = unused.wrapping_add(1);
        let id = if self.is_restored() {
            (unused << u32::BITS) + u64::from(basis)
        } else {
            unused
        };
        Proposal {
            id,
            coordinator: self.participant.own,
            members,
        }
    }

    /// Accepts a peer's proposal, if this node has itself heard from each directory that the proposal names.
    /// After that, no late message from an earlier directory of those nodes can arrive here.
    fn accept_proposal(&self, own: &mut Pending) {
        let is_heard = |(node, directory): (&NodeId, &u64)| {
            let pending = (*node == self.participant.own)
                .then_some(&*own)
                .or(self.pending(*node));
            pending.is_some_and(|pending| pending.directory == *directory)
        };
        let acceptable = self.heard.keys().find_map(|peer| {
            let coordinator = self.pending(*peer)?;
            let proposal = coordinator.accepted.as_ref()?;
            let is_acceptable = proposal.coordinator == *peer
                && proposal.members.contains_key(&self.participant.own)
                && proposal.members.iter().all(is_heard)
                && (self.participant.are_all_nodes_in(&proposal.members) || !self.needs_all_nodes(own));
            is_acceptable.then_some((proposal, coordinator.basis))
        });
        if let Some((proposal, basis)) = acceptable {
            own.accepted = Some(proposal.clone());
            // The coordinator is restored, and this directory lacks that data.
            own.is_rebuilt |= basis != own.basis;
        }
    }

    fn is_accepted_by_all(&self, proposal: &Proposal) -> bool {
        let mut others = proposal
            .members
            .keys()
            .filter(|node| **node != self.participant.own);
        others.all(|node| {
            self.pending(*node)
                .is_some_and(|theirs| theirs.accepted.as_ref() == Some(proposal))
        })
    }

    /// Gives up the accepted proposal if its coordinator has withdrawn it, or has lost its disk.
    fn follow_coordinator(&self, own: &mut Pending) {
        let Some(proposal) = &own.accepted else { return };
        let coordinator = proposal.coordinator;
        match self.heard.get(&coordinator) {
            None => {}
            Some(Origin::Pending(theirs))
                if proposal.members.get(&coordinator) == Some(&theirs.directory) =>
            {
                own.accepted
                    .take_if(|proposal| theirs.accepted.as_ref() != Some(proposal));
            }
            Some(_) => {
                own.accepted = None;
                own.has_lost_coordinator = true;
            }
        }
    }

    /// The other nodes of the placement that are not connected to this one.
    pub fn silent(&self) -> impl Iterator<Item = NodeId> {
        let nodes = self.participant.nodes().into_iter();
        nodes.filter(|node| *node != self.participant.own && !self.heard.contains_key(node))
    }

    /// The peers that accept connections, but have not reported their origin.
    pub fn mute(&self) -> impl Iterator<Item = NodeId> {
        self.silent().filter(|peer| self.listening.contains(peer))
    }

    /// The peers that were rebuilt or added, and know no bootstrap yet. Their operator believes that the
    /// cluster has begun.
    pub fn joining(&self) -> impl Iterator<Item = NodeId> {
        self.heard.iter().filter_map(|(peer, origin)| match origin {
            Origin::Pending(Pending { is_rebuilt: true, .. }) => Some(*peer),
            _ => None,
        })
    }

    /// The new peers that have another placement or another backup than this pending node.
    pub fn misplaced(&self) -> impl Iterator<Item = NodeId> {
        self.heard
            .iter()
            .filter_map(|(peer, origin)| match (&self.origin, origin) {
                (Origin::Pending(own), Origin::Pending(theirs)) => {
                    (own.basis != theirs.basis).then_some(*peer)
                }
                _ => None,
            })
    }
}
