//! Clusters that a program before version 15 has founded. They keep that kind of founding after an upgrade.
//!
//! This program never makes such a founding. It joins one, and tells two of them apart:
//!
//! - Version 14 lists the directories of the founders. Each founder may have another part of the list, so lists that agree are
//!   merged. Two lists that name different directories for one node are two histories.
//! - Earlier versions have no list, nor have the clusters that a release up to 0.4.0 has restored. Their founding is *unnamed*. A node that
//!   has once met such a program believes any unnamed founding.
//!
//! A directory that joins such a cluster begins as a learner, unless the list names it. An empty directory that has such a founding
//! already may be a lost one, so its replicas ask their peers (`empty_disk.rs`).

use super::bootstrap::TIMEOUT_MS;
use super::{Founding, Origin, Pending};
use katakv_core::Arrival;
use katakv_core::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Who has founded a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Founders {
    /// The directory of each founder. Empty if the founding is unnamed.
    pub(super) directories: BTreeMap<NodeId, u64>,
    /// The checksum of their placement.
    pub(super) placement: u32,
    /// Whether a program that names no founding has taken part.
    pub(super) has_unnamed: bool,
}

impl Founders {
    fn unnamed() -> Founders {
        Founders {
            has_unnamed: true,
            ..Founders::default()
        }
    }

    pub(super) fn agree(&self, other: &Founders) -> bool {
        if self.directories.is_empty() || other.directories.is_empty() {
            return self.has_unnamed && other.has_unnamed;
        }
        let agrees = |(node, id)| other.directories.get(node).is_none_or(|other| other == id);
        self.placement == other.placement && self.directories.iter().all(agrees)
    }

    /// An unnamed founding stays unnamed, because its nodes cannot tell whose list is their own.
    fn merge(&mut self, other: &Founders) {
        self.has_unnamed |= other.has_unnamed;
        if !self.directories.is_empty() {
            self.directories.extend(&other.directories);
        }
    }
}

/// What the logs of a directory show.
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
    /// The origin of a directory that starts with these `logs`, and has `stored` this. A program before 0.3.0 stores nothing, and
    /// ignores what a later one has stored. `placement` is the basis of an empty directory, and `random` the id of a directory
    /// that has none yet.
    pub fn at_start(stored: Option<Origin>, logs: Logs, placement: u32, random: u64) -> Origin {
        let pending = match stored {
            Some(Origin::Pending(pending)) => pending,
            Some(Origin::New { directory, basis }) => Pending::new(directory, basis, false),
            Some(Origin::Joining) => Pending::new(random, placement, true),
            Some(decided) => return decided,
            None if logs == Logs::WithEpochs => return Origin::unnamed(),
            None => Pending::new(random, placement, logs == Logs::OfLearners),
        };
        // This program gives entries to a pending directory only from a backup.
        if logs == Logs::WithEntries && pending.basis == placement {
            return Origin::unnamed();
        }
        Origin::Pending(pending)
    }

    /// The origin of a directory that has data, and has not recorded its founding.
    pub fn unnamed() -> Origin {
        Origin::Known(Founders::unnamed(), Arrival::Late)
    }

    /// The same origin as version 14 has stored it. `None` for a committed founding, which that version does not have.
    pub fn in_version_14(&self) -> Option<Origin> {
        match *self {
            Origin::Pending(Pending { is_rebuilt: true, .. }) => Some(Origin::Joining),
            Origin::Pending(Pending { directory, basis, .. }) => Some(Origin::New { directory, basis }),
            Origin::Committed { .. } => None,
            _ => Some(self.clone()),
        }
    }
}

impl Founding {
    /// Joins the founding of a peer, or merges its list.
    pub(super) fn hear_of_former_founding(&mut self, theirs: &Founders) {
        match &mut self.origin {
            Origin::Known(own, _) if own.agree(theirs) => own.merge(theirs),
            Origin::Pending(own) => {
                let is_listed = theirs.directories.get(&self.bootstrap.own) == Some(&own.directory);
                let arrival = if is_listed && !own.is_rebuilt {
                    Arrival::Founder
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
        let is_founder = matches!(self.origin, Origin::Known(_, Arrival::Founder));
        is_founder && !self.bootstrap.waits_for_all && self.bootstrap.waited_ms == TIMEOUT_MS
    }
}
