//! Clusters that a program before version 15 has bootstrapped. They keep that kind of bootstrap after an
//! upgrade.
//!
//! This program never creates such a bootstrap. It only joins one, and tells two of them apart:
//!
//! - Version 14 lists the directories of the bootstrap members. Each member may have another part of the
//!   list, so lists that agree are merged. Two lists that name different directories for one node belong to
//!   different clusters.
//! - Earlier versions have no list, nor have the clusters that a release up to 0.4.0 has restored. Their
//!   bootstrap is *unnamed*. A node that has once met such a program accepts any unnamed bootstrap.
//!
//! A directory that joins such a cluster begins as a learner, unless the list names it. An empty directory
//! that has such a bootstrap already may replace a lost one, so its replicas ask their peers (`empty_disk.rs`
//! in `katakv_core`).

use super::two_phase_commit::TIMEOUT_MS;
use super::{Bootstrap, Origin, Pending};
use katakv_core::Arrival;
use katakv_core::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The nodes that have bootstrapped a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename = "Founders")]
pub struct BootstrapMembers {
    /// The directory of each bootstrap member. Empty if the bootstrap is unnamed.
    pub(super) directories: BTreeMap<NodeId, u64>,
    /// The checksum of the placement with which the members were bootstrapped.
    pub(super) placement: u32,
    /// Whether a program that names no bootstrap has taken part.
    pub(super) has_unnamed: bool,
}

impl BootstrapMembers {
    fn unnamed() -> BootstrapMembers {
        BootstrapMembers {
            has_unnamed: true,
            ..BootstrapMembers::default()
        }
    }

    pub(super) fn agree(&self, other: &BootstrapMembers) -> bool {
        if self.directories.is_empty() || other.directories.is_empty() {
            return self.has_unnamed && other.has_unnamed;
        }
        let agrees = |(node, id)| other.directories.get(node).is_none_or(|other| other == id);
        self.placement == other.placement && self.directories.iter().all(agrees)
    }

    /// An unnamed bootstrap stays unnamed, because its nodes cannot tell whose list is their own.
    fn merge(&mut self, other: &BootstrapMembers) {
        self.has_unnamed |= other.has_unnamed;
        if !self.directories.is_empty() {
            self.directories.extend(&other.directories);
        }
    }
}

/// What the logs in a data directory contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Logs {
    /// No replica has a record.
    Empty,
    /// No replica has an entry, and none is a voter. The directory was rebuilt, or its node was added without any partition.
    OfLearners,
    /// No replica has an entry, but one has entered an epoch.
    WithEpochs,
    /// A replica has an entry.
    WithEntries,
}

impl Origin {
    /// The origin of a directory at startup, given its `stored` origin and its `logs`. A program before 0.3.0
    /// stores no origin, and ignores one that a later program has stored. `placement` is the basis of an
    /// empty directory, and `random` is the id for a directory that has none yet.
    pub fn at_start(stored: Option<Origin>, logs: Logs, placement: u32, random: u64) -> Origin {
        let pending = match stored {
            Some(Origin::Pending(pending)) => pending,
            Some(Origin::New { directory, basis }) => Pending::new(directory, basis, false),
            Some(Origin::Joining) => Pending::new(random, placement, true),
            Some(decided) => return decided,
            None if logs == Logs::WithEpochs => return Origin::unnamed(),
            None => Pending::new(random, placement, logs == Logs::OfLearners),
        };
        // Under this program, a pending directory has entries only if it was restored from a backup. This
        // directory was not, so an older program has run in it.
        if logs == Logs::WithEntries && pending.basis == placement {
            return Origin::unnamed();
        }
        Origin::Pending(pending)
    }

    /// The origin of a directory that has data, and has not recorded its bootstrap.
    pub fn unnamed() -> Origin {
        Origin::Known(BootstrapMembers::unnamed(), Arrival::Late)
    }

    /// The same origin as version 14 has stored it. `None` for a committed bootstrap, which that version does
    /// not have.
    pub fn in_version_14(&self) -> Option<Origin> {
        match *self {
            Origin::Pending(Pending { is_rebuilt: true, .. }) => Some(Origin::Joining),
            Origin::Pending(Pending { directory, basis, .. }) => Some(Origin::New { directory, basis }),
            Origin::Committed { .. } => None,
            _ => Some(self.clone()),
        }
    }
}

impl Bootstrap {
    /// Joins the bootstrap of a peer, or merges its list.
    pub(super) fn hear_of_former_bootstrap(&mut self, theirs: &BootstrapMembers) {
        match &mut self.origin {
            Origin::Known(own, _) if own.agree(theirs) => own.merge(theirs),
            Origin::Pending(own) => {
                let is_listed = theirs.directories.get(&self.participant.own) == Some(&own.directory);
                let arrival = if is_listed && !own.is_rebuilt {
                    Arrival::BootstrapMember
                } else {
                    Arrival::Successor
                };
                self.origin = Origin::Known(theirs.clone(), arrival);
            }
            _ => {}
        }
    }

    /// Whether an empty replica gets election timeouts, after which it goes on without the answer of a silent peer.
    pub fn lets_new_replicas_go_on(&self) -> bool {
        let is_bootstrap_member = matches!(self.origin, Origin::Known(_, Arrival::BootstrapMember));
        is_bootstrap_member && !self.participant.waits_for_all && self.participant.waited_ms == TIMEOUT_MS
    }
}
