//! Rolling upgrades: decides which wire version a cluster uses while its nodes change their programs one by
//! one.
//!
//! ```text
//!   every node speaks 13  -->  every node has promised 13  -->  each node uses 13
//!                    the operator asks                each node sees that for itself
//! ```
//! A program speaks a range of versions. A message, entry or file format that a version has added may be used
//! once that version is *active*. Until a node has *promised* a version, it may go back to an older program.
//!
//! A single step would not be safe. A node could say that it speaks a version, and be downgraded before it
//! hears that the version is active. The node would then start, but no peer would talk to it. A promise
//! prevents that: it is durable, and older programs refuse a disk that has one.
//!
//! A rebuilt node learns the version from its peers' greetings. `model/cli/tests/sweeps/upgrade.rs` tries
//! every order of these steps for three nodes and two versions, with one lost disk.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A version of all formats that processes exchange and nodes store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct WireVersion(pub u8);

/// The versions that a program speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct WireVersions {
    /// The oldest version that the program speaks.
    pub oldest: WireVersion,
    /// The newest version that the program speaks.
    pub newest: WireVersion,
}

impl WireVersions {
    /// This version and no other.
    pub const fn only(version: WireVersion) -> WireVersions {
        WireVersions {
            oldest: version,
            newest: version,
        }
    }

    /// The highest version that both programs speak, if there is one.
    pub fn agree(self, other: WireVersions) -> Option<WireVersion> {
        let highest = self.newest.min(other.newest);
        (highest >= self.oldest.max(other.oldest)).then_some(highest)
    }
}

/// One node's progress in an upgrade. The node makes this state durable before it reports it, and neither
/// version ever decreases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct UpgradeState {
    /// No program that lacks this version runs on the node's disk any more.
    pub promised: WireVersion,
    /// Every node has promised this version, so this node may use it.
    pub active: WireVersion,
}

impl UpgradeState {
    /// The state of a node that uses `version`, and has promised no later one.
    pub const fn at(version: WireVersion) -> UpgradeState {
        UpgradeState {
            promised: version,
            active: version,
        }
    }

    /// The versions that the node offers its peers if it runs `program`. None of them is older than the
    /// active one. Returns `None` if that program must not start.
    pub fn for_peers(self, program: WireVersions) -> Option<WireVersions> {
        let can_run = program.oldest <= self.active && self.promised <= program.newest;
        can_run.then_some(WireVersions {
            oldest: self.active,
            newest: program.newest,
        })
    }

    /// Promises `version`, at the operator's request. The node must speak that version.
    #[must_use]
    pub fn promise(self, version: WireVersion) -> UpgradeState {
        UpgradeState {
            promised: self.promised.max(version),
            ..self
        }
    }

    /// Adopts a `version` that another node already uses, and that this node speaks. A node that has lost its
    /// disk gets its state back this way.
    #[must_use]
    pub fn adopt(self, version: WireVersion) -> UpgradeState {
        UpgradeState {
            active: self.active.max(version),
            ..self.promise(version)
        }
    }

    /// The state after this node has asked all `nodes` of the cluster, itself included. `None` stands for a
    /// node that did not answer. A version becomes active here once all nodes have promised it or one node
    /// uses it, but never beyond this node's own promise.
    #[must_use]
    pub fn hear(self, nodes: &[Option<UpgradeState>]) -> UpgradeState {
        // `None` is less than any version.
        let promised_by_all = nodes.iter().map(|node| node.map(|node| node.promised)).min();
        let used_by_one = nodes.iter().flatten().map(|node| node.active).max();
        let active = promised_by_all.flatten().max(used_by_one);
        active.map_or(self, |active| self.adopt(active.min(self.promised)))
    }
}

impl fmt::Display for WireVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// `12`, or `12 to 13`.
impl fmt::Display for WireVersions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.oldest == self.newest {
            true => write!(f, "{}", self.newest),
            false => write!(f, "{} to {}", self.oldest, self.newest),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn speaks(oldest: u8, newest: u8) -> WireVersions {
        let (oldest, newest) = (WireVersion(oldest), WireVersion(newest));
        WireVersions { oldest, newest }
    }

    fn state(promised: u8, active: u8) -> UpgradeState {
        let (promised, active) = (WireVersion(promised), WireVersion(active));
        UpgradeState { promised, active }
    }

    #[test]
    fn two_programs_agree_on_the_highest_version_that_both_speak() {
        for (one, other, agreed) in [
            (speaks(1, 3), speaks(2, 5), Some(3)),
            (speaks(1, 3), WireVersions::only(WireVersion(1)), Some(1)),
            (speaks(1, 3), speaks(4, 5), None),
        ] {
            let agreed = agreed.map(WireVersion);
            assert_eq!((one.agree(other), other.agree(one)), (agreed, agreed));
        }
    }

    #[test]
    fn a_program_runs_if_it_speaks_what_the_node_uses_and_has_promised() {
        assert_eq!(state(3, 2).for_peers(speaks(1, 4)), Some(speaks(2, 4)));
        assert_eq!(state(3, 2).for_peers(speaks(2, 3)), Some(speaks(2, 3)));
        assert_eq!(state(3, 2).for_peers(speaks(1, 2)), None);
        assert_eq!(state(3, 2).for_peers(speaks(3, 4)), None);
    }

    #[test]
    fn no_version_falls() {
        let node = UpgradeState::at(WireVersion(2));
        assert_eq!(node.promise(WireVersion(3)), state(3, 2));
        assert_eq!(node.adopt(WireVersion(3)), state(3, 3));
        assert_eq!(node.promise(WireVersion(1)).adopt(WireVersion(1)), state(2, 2));
        assert_eq!(node.hear(&[Some(state(1, 1))]), node);
    }

    #[test]
    fn a_version_is_active_when_all_have_promised_it_or_one_uses_it() {
        let node = state(2, 1);
        let hear = |other| node.hear(&[Some(node), Some(node), other]);
        assert_eq!(hear(Some(state(2, 1))), state(2, 2));
        assert_eq!(hear(Some(state(1, 1))), node);
        assert_eq!(hear(None), node);
        assert_eq!(node.hear(&[None, Some(state(2, 2))]), state(2, 2));
        assert_eq!(node.hear(&[]), node);
        // Its program may not speak more than it has promised.
        assert_eq!(hear(Some(state(3, 3))), state(2, 2));
    }
}
