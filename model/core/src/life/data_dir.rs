//! What a data directory is. Every command that reads or makes one asks [`Survey::condition`].
//!
//! A directory that has lost a file must not pass for a new one, nor for one of a release that never had that file. So each
//! answer rests on something that is there:
//!
//! - The file `origin` comes last when a directory is made, and lists the other small files.
//! - An intact `origin` without that list is what shows an older release.
//! - Some files show that others have existed, in every release.

use crate::Origin;
use std::collections::BTreeSet;

/// A part of a data directory. If several are lacking, the first in this order is named.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// The write-ahead log.
    Log,
    /// The file that names the newest segment of the log.
    NewestSegment,
    /// The tables of the storage engine.
    Store,
    /// The file with the node's [`Origin`].
    Founding,
    /// The file with the node's copy of the layout.
    Layout,
    /// The file with the node's [`UpgradeState`](crate::UpgradeState).
    Version,
    /// The file that switches the bootstrap timeout off.
    WaitsForAll,
    /// The file that tells the directory from a copy.
    Origin,
}

/// What the caller has found in a directory.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// Whether the directory exists, and holds anything.
    pub has_content: bool,
    /// Whether a command has begun to make the directory.
    pub is_unfinished: bool,
    /// The parts that are there, and can be read.
    pub intact: BTreeSet<Part>,
    /// The parts that are there, and cannot be read.
    pub damaged: BTreeSet<Part>,
    /// The parts that the file `origin` lists. `None` without such a list.
    pub listed: Option<BTreeSet<Part>>,
    /// Whether the file `origin` shows that the directory is a copy, or was set aside.
    pub is_copy: bool,
    /// The content of the file `founding`.
    pub founding: Option<Origin>,
    /// Whether the node has promised a version whose programs all write the file `founding`.
    pub has_promised_foundings: bool,
    /// Whether the node has promised a version whose programs all replace the file `origin` when they start.
    pub has_promised_bootstraps: bool,
}

/// What a data directory is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// No node has run there. `init` and `restore` may fill it.
    Vacant,
    /// The directory lacks nothing that can be shown to have existed.
    Whole,
    /// The directory may lack a promise, so its node must not start from it.
    NeedsRebuild(Flaw),
}

/// Why a directory may lack a promise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// This part is missing or damaged.
    Lacks(Part),
    /// The node may have run elsewhere since. Only an operator can rule that out.
    Copy,
}

impl Survey {
    /// What the directory is.
    pub fn condition(&self) -> Condition {
        if !self.has_content || (self.is_unfinished && !self.may_have_run()) {
            return Condition::Vacant;
        }
        match self.expected().difference(&self.intact).next() {
            Some(part) => Condition::NeedsRebuild(Flaw::Lacks(*part)),
            None if self.is_copy => Condition::NeedsRebuild(Flaw::Copy),
            None => Condition::Whole,
        }
    }

    /// Whether a log and a store may be created in the directory. The store is created first, so a crash may have
    /// left that. Any other part shows that both have existed.
    pub fn may_be_new(&self) -> bool {
        self.intact.union(&self.damaged).all(|part| *part == Part::Store)
    }

    /// Whether the last program that has run here is later than 0.5.0. Only such programs list the file that names
    /// the newest segment.
    pub fn is_later_than_0_5_0(&self) -> bool {
        self.listed
            .as_ref()
            .is_some_and(|listed| listed.contains(&Part::NewestSegment))
    }

    /// Whether the last program that has run here is known to be 0.5.0, the first one to write a list. After a
    /// downgrade, 0.4.0 drops the list. Older programs would leave it, unless a promise keeps them out.
    pub fn is_of_0_5_0(&self) -> bool {
        self.listed.is_some() && !self.is_later_than_0_5_0() && self.has_promised_bootstraps
    }

    fn has(&self, part: Part) -> bool {
        self.intact.contains(&part) || self.damaged.contains(&part)
    }

    /// 0.4.0 could leave its mark of an unfinished directory in one that it had finished.
    fn may_have_run(&self) -> bool {
        let has_taken_part = match &self.founding {
            Some(Origin::Pending(pending)) => pending.is_bound(),
            Some(origin) => origin.is_decided(),
            None => self.has(Part::Founding),
        };
        self.has(Part::Origin) || has_taken_part
    }

    /// The parts that the directory has had.
    fn expected(&self) -> BTreeSet<Part> {
        let mut expected = BTreeSet::from([Part::Origin]);
        expected.extend(&self.damaged);
        expected.extend(self.listed.iter().flatten());
        if [Part::Origin, Part::Founding, Part::Layout, Part::Version]
            .into_iter()
            .any(|part| self.has(part))
        {
            expected.extend([Part::Log, Part::Store]);
        }
        if self.has_promised_foundings {
            expected.insert(Part::Founding);
        }
        if let Some(Origin::Committed { .. }) = self.founding {
            expected.insert(Part::Version);
        }
        // The bootstrap timeout matters only until the node knows its founding.
        if self.founding.as_ref().is_some_and(Origin::is_decided) {
            expected.remove(&Part::WaitsForAll);
        }
        expected
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::life::founding::tests::{committed, half_accepted};
    use crate::{Pending, life::data_dir::Condition::*};

    const ALL: [Part; 8] = [
        Part::Log,
        Part::NewestSegment,
        Part::Store,
        Part::Founding,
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
        survey.founding = Some(Origin::Pending(Pending::new(1, 7, false)));
        assert_eq!(survey.condition(), lacks(Part::WaitsForAll));
        survey.founding = Some(committed());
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
            (Some(Part::Founding), false, (false, false)),
            (Some(Part::Founding), true, (true, false)),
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
            has_promised_foundings: true,
            ..first()
        };
        let founded = Survey {
            founding: Some(committed()),
            ..first()
        };
        let damaged = Survey {
            damaged: [Part::Layout].into(),
            ..first()
        };
        for (survey, expected) in [
            (first(), Whole),
            (promised, lacks(Part::Founding)),
            (founded, lacks(Part::Version)),
            (damaged, lacks(Part::Layout)),
            (with(&[Part::Store, Part::Origin]), lacks(Part::Log)),
            (with(&[Part::Log, Part::Founding]), lacks(Part::Store)),
            (with(&[Part::Log]), lacks(Part::Origin)),
        ] {
            assert_eq!(survey.condition(), expected, "{survey:?}");
        }
    }

    #[test]
    fn an_unfinished_directory_is_vacant_only_if_no_node_can_have_run_there() {
        assert_eq!(Survey::default().condition(), Vacant);
        let [_, bound, _] = half_accepted();
        for (founding, damaged, is_vacant) in [
            (None, None, true),
            (Some(Origin::Joining), None, true),
            (Some(Origin::Pending(Pending::new(1, 7, false))), None, true),
            (Some(bound.origin().clone()), None, false),
            (Some(committed()), None, false),
            (None, Some(Part::Founding), false),
            (None, Some(Part::Origin), false),
        ] {
            let survey = Survey {
                is_unfinished: true,
                founding,
                damaged: damaged.into_iter().collect(),
                ..with(&[Part::Log])
            };
            assert_eq!(survey.condition() == Vacant, is_vacant, "{survey:?}");
        }
    }
}
