//! Classifies a node's data directory: unused, safe to start from, or in need of a rebuild from its peers.
//! Every command that opens or creates a directory fills in a [`Survey`], and calls [`Survey::condition`].
//!
//! A node that has lost a file may have forgotten a vote or an acknowledged entry. So its directory must not
//! be mistaken for a new one, or for one from an older release that never had that file. Each verdict
//! therefore rests on files that are present:
//!
//! - The file `origin` is written last when a directory is created, and lists the other metadata files.
//! - An intact `origin` without that list was written by release 0.4.0 or earlier.
//! - In every release, some files imply others. For example, `layout` implies a log and a store.
//!
//! Two files are easy to confuse:
//!
//! - `origin` (`Part::Origin`) records its own inode and creation time, which reveals a copied directory.
//! - `founding` (`Part::Bootstrap`) records the node's part in the cluster's bootstrap.
//!   Despite its name, the type `Origin` is the content of this file.

use crate::bootstrap::Origin;
use std::collections::BTreeSet;

/// A file or subdirectory of a data directory. If several are missing, the first in this order is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// The write-ahead log.
    Log,
    /// The file that names the newest segment of the log.
    NewestSegment,
    /// The tables of the storage engine.
    Store,
    /// The file `founding`: what the node knows about its cluster's bootstrap, stored as an [`Origin`].
    Bootstrap,
    /// The file with the node's copy of the layout: the cluster's nodes, and the partitions that each holds.
    Layout,
    /// The file with the node's [`UpgradeState`](crate::upgrade::UpgradeState).
    Version,
    /// The marker file that makes the bootstrap wait for all nodes, with no timeout for unreachable ones.
    WaitsForAll,
    /// The file `origin`, which reveals whether the directory is a copy, and lists the other metadata files.
    Origin,
}

/// What the caller has found in a directory.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// Whether the directory exists, and holds anything.
    pub has_content: bool,
    /// Whether the marker file `unfinished` exists. A command keeps it there while creating the directory.
    pub is_unfinished: bool,
    /// The parts that are there, and can be read.
    pub intact: BTreeSet<Part>,
    /// The parts that are there, and cannot be read.
    pub damaged: BTreeSet<Part>,
    /// The parts that the file `origin` lists. `None` without such a list.
    pub listed: Option<BTreeSet<Part>>,
    /// Whether the file `origin` shows that the directory may be stale: either a copy, or the old data that a
    /// rebuild has moved out of the way.
    pub is_copy: bool,
    /// The content of the file `founding`: what the node knows about its cluster's bootstrap.
    pub bootstrap: Option<Origin>,
    /// Whether the file `version` rules out a downgrade below 0.3.0 (wire version 14).
    /// Every release from 0.3.0 on writes the file `founding`, so that file must exist.
    pub has_promised_bootstrap_file: bool,
    /// Whether the file `version` rules out a downgrade below 0.4.0 (wire version 15). Every release from
    /// 0.4.0 on rewrites the file `origin` at startup, so `origin` then shows which release ran last.
    pub has_promised_bootstraps: bool,
}

/// The verdict on a data directory: whether a node may start from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// No node has run in the directory. `init` and `restore` may fill it.
    Unused,
    /// Every part that is known to have existed and is still needed is intact, so the node may start.
    Whole,
    /// The directory may have lost a vote or an acknowledged entry, so the node must not start from it. The
    /// node has to rejoin as a learner, and get its data from its peers.
    NeedsRebuild(Flaw),
}

/// Why a directory needs a rebuild.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// This part is missing or damaged.
    Lacks(Part),
    /// The directory is a copy, and the node may have voted or acknowledged entries since the copy was made.
    /// Only an operator can rule that out.
    Copy,
}

impl Survey {
    /// Classifies the directory. If a copy also lacks a part, the missing part is reported.
    pub fn condition(&self) -> Condition {
        if !self.has_content || (self.is_unfinished && !self.may_have_run()) {
            return Condition::Unused;
        }
        match self.expected().difference(&self.intact).next() {
            Some(part) => Condition::NeedsRebuild(Flaw::Lacks(*part)),
            None if self.is_copy => Condition::NeedsRebuild(Flaw::Copy),
            None => Condition::Whole,
        }
    }

    /// Whether an empty log and store may be created in the directory. The store is created first, so a store
    /// alone may be left from a crash during creation. Any other part proves that both log and store have
    /// existed, and creating them again would hide their loss.
    pub fn may_be_new(&self) -> bool {
        self.intact.union(&self.damaged).all(|part| *part == Part::Store)
    }

    /// Whether the last release that ran in this directory is later than 0.5.0. Only those releases list
    /// `Part::NewestSegment` in the file `origin`.
    pub fn is_later_than_0_5_0(&self) -> bool {
        self.listed
            .as_ref()
            .is_some_and(|listed| listed.contains(&Part::NewestSegment))
    }

    /// Whether the last release that ran in this directory is known to be 0.5.0.
    ///
    /// 0.5.0 was the first to list files in `origin`, but the node may have been downgraded since. 0.4.0
    /// would have rewritten `origin` without the list. Still older releases would have left the list in
    /// place, so the list is proof only if the file `version` keeps those releases from starting.
    pub fn is_of_0_5_0(&self) -> bool {
        self.listed.is_some() && !self.is_later_than_0_5_0() && self.has_promised_bootstraps
    }

    fn has(&self, part: Part) -> bool {
        self.intact.contains(&part) || self.damaged.contains(&part)
    }

    /// Whether a node may have run in the directory: `origin` exists, or the node may have taken part in a
    /// bootstrap. The marker `unfinished` does not settle the question, because 0.4.0 could leave the marker
    /// behind in a finished directory.
    fn may_have_run(&self) -> bool {
        let has_taken_part = match &self.bootstrap {
            Some(Origin::Pending(pending)) => pending.is_bound(),
            Some(origin) => origin.is_decided(),
            None => self.has(Part::Bootstrap),
        };
        self.has(Part::Origin) || has_taken_part
    }

    /// The parts that are known to have existed, and so must be intact.
    fn expected(&self) -> BTreeSet<Part> {
        let mut expected = BTreeSet::from([Part::Origin]);
        expected.extend(&self.damaged);
        expected.extend(self.listed.iter().flatten());
        if [Part::Origin, Part::Bootstrap, Part::Layout, Part::Version]
            .into_iter()
            .any(|part| self.has(part))
        {
            expected.extend([Part::Log, Part::Store]);
        }
        if self.has_promised_bootstrap_file {
            expected.insert(Part::Bootstrap);
        }
        if let Some(Origin::Committed { .. }) = self.bootstrap {
            expected.insert(Part::Version);
        }
        // `WaitsForAll` only affects the bootstrap. Once the node knows the bootstrap's outcome, losing the
        // file is harmless.
        if self.bootstrap.as_ref().is_some_and(Origin::is_decided) {
            expected.remove(&Part::WaitsForAll);
        }
        expected
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bootstrap::Pending;
    use crate::bootstrap::tests::{committed, half_accepted};
    use crate::data_dir::Condition::*;

    const ALL: [Part; 8] = [
        Part::Log,
        Part::NewestSegment,
        Part::Store,
        Part::Bootstrap,
        Part::Layout,
        Part::Version,
        Part::WaitsForAll,
        Part::Origin,
    ];

    fn with(parts: &[Part]) -> Survey {
        Survey {
            has_content: true,
            intact: parts.iter().copied().collect(),
            ..Survey::default()
        }
    }

    fn lacks(part: Part) -> Condition {
        NeedsRebuild(Flaw::Lacks(part))
    }

    #[test]
    fn a_directory_needs_every_part_that_it_lists() {
        let whole = Survey {
            listed: Some(ALL.into()),
            ..with(&ALL)
        };
        assert_eq!(whole.condition(), Whole);
        for part in ALL {
            let mut survey = whole.clone();
            survey.is_copy = true;
            assert_eq!(survey.condition(), NeedsRebuild(Flaw::Copy));
            survey.intact.remove(&part);
            assert_eq!(survey.condition(), lacks(part));
        }
    }

    #[test]
    fn the_file_that_switches_the_bootstrap_timeout_off_is_needed_only_during_the_bootstrap() {
        let mut survey = with(&ALL);
        survey.listed = Some(ALL.into());
        survey.intact.remove(&Part::WaitsForAll);
        survey.bootstrap = Some(Origin::Pending(Pending::new(1, 7, false)));
        assert_eq!(survey.condition(), lacks(Part::WaitsForAll));
        survey.bootstrap = Some(committed());
        assert_eq!(survey.condition(), Whole);
    }

    #[test]
    fn any_part_but_the_store_shows_that_a_directory_is_not_new() {
        for part in ALL {
            assert_eq!(with(&[Part::Store, part]).may_be_new(), part == Part::Store);
        }
    }

    #[test]
    fn the_list_shows_which_release_has_run_last() {
        for (listed, has_promised_bootstraps, expected) in [
            (None, true, (false, false)),
            (Some(Part::Bootstrap), false, (false, false)),
            (Some(Part::Bootstrap), true, (true, false)),
            (Some(Part::NewestSegment), true, (false, true)),
        ] {
            let survey = Survey {
                listed: listed.map(|part| [part].into()),
                has_promised_bootstraps,
                ..with(&ALL)
            };
            assert_eq!((survey.is_of_0_5_0(), survey.is_later_than_0_5_0()), expected);
        }
    }

    #[test]
    fn an_older_directory_needs_what_its_other_parts_show_to_have_existed() {
        let first = || with(&[Part::Log, Part::Store, Part::Origin]);
        let promised = Survey {
            has_promised_bootstrap_file: true,
            ..first()
        };
        let bootstrapped = Survey {
            bootstrap: Some(committed()),
            ..first()
        };
        let damaged = Survey {
            damaged: [Part::Layout].into(),
            ..first()
        };
        for (survey, expected) in [
            (first(), Whole),
            (promised, lacks(Part::Bootstrap)),
            (bootstrapped, lacks(Part::Version)),
            (damaged, lacks(Part::Layout)),
            (with(&[Part::Store, Part::Origin]), lacks(Part::Log)),
            (with(&[Part::Log, Part::Bootstrap]), lacks(Part::Store)),
            (with(&[Part::Log]), lacks(Part::Origin)),
        ] {
            assert_eq!(survey.condition(), expected, "{survey:?}");
        }
    }

    #[test]
    fn an_unfinished_directory_is_unused_only_if_no_node_can_have_run_there() {
        assert_eq!(Survey::default().condition(), Unused);
        let [_, bound, _] = half_accepted();
        for (bootstrap, damaged, is_unused) in [
            (None, None, true),
            (Some(Origin::Joining), None, true),
            (Some(Origin::Pending(Pending::new(1, 7, false))), None, true),
            (Some(bound.origin().clone()), None, false),
            (Some(committed()), None, false),
            (None, Some(Part::Bootstrap), false),
            (None, Some(Part::Origin), false),
        ] {
            let survey = Survey {
                is_unfinished: true,
                bootstrap,
                damaged: damaged.into_iter().collect(),
                ..with(&[Part::Log])
            };
            assert_eq!(survey.condition() == Unused, is_unused, "{survey:?}");
        }
    }
}
