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
}

/// What a data directory is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// No node has run there. `init` and `restore` may fill it.
    Vacant,
    /// The directory has all its parts.
    Whole,
    /// An older release has written it, and it lacks nothing that can be shown to have existed.
    Older,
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
            None if self.listed.is_none() => Condition::Older,
            None => Condition::Whole,
        }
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
        if self.has(Part::Origin) || self.has(Part::Founding) {
            expected.extend([Part::Log, Part::Store]);
        }
        if self.has_promised_foundings {
            expected.insert(Part::Founding);
        }
        if let Some(Origin::Committed { .. }) = self.founding {
            expected.insert(Part::Version);
        }
        expected
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::life::founding::tests::{committed, half_accepted};
    use crate::{Pending, life::data_dir::Condition::*};

    const ALL: [Part; 7] = [
        Part::Log,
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
            (first(), Older),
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
