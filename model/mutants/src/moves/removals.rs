//! Mutants in the handling of a removed replica.

use crate::{CaughtBy, Mutant};
use katakv_core::{EntryId, Index, Rules};

struct DismissedEarly;

pub(crate) const DISMISSED_EARLY: Mutant = Mutant {
    name: "dismissed-early",
    description: "the leader tells a replica that it is removed before that removal is committed",
    source: "Ongaro's thesis, §4.1: the removed server can be shut down once the change is committed",
    scope: "move-failover",
    rules: &DismissedEarly,
    caught_by: CaughtBy::Properties(&["a dismissed replica neither wins nor disturbs"]),
};

impl Rules for DismissedEarly {
    fn reports_removal(&self, _: Index, _: Index) -> bool {
        true
    }
}

struct DismissedIsHeard;

pub(crate) const DISMISSED_IS_HEARD: Mutant = Mutant {
    name: "dismissed-is-heard",
    description: "the leader steps down when a removed replica asks for votes in a later epoch",
    source: "Ongaro's thesis, §4.2.3: disruptive servers",
    scope: "move-failover",
    rules: &DismissedIsHeard,
    caught_by: CaughtBy::Properties(&["a dismissed replica neither wins nor disturbs"]),
};

impl Rules for DismissedIsHeard {
    fn ignores_outsiders(&self) -> bool {
        false
    }
}

struct LateDismissalObeyed;

pub(crate) const LATE_DISMISSAL_OBEYED: Mutant = Mutant {
    name: "late-dismissal-obeyed",
    description: "a replica that was removed and then added again obeys a delayed message about its removal",
    source: "a message may be late for any time",
    scope: "move-back",
    rules: &LateDismissalObeyed,
    caught_by: CaughtBy::Properties(&["a dismissed replica neither wins nor disturbs"]),
};

impl Rules for LateDismissalObeyed {
    fn obeys_removal(&self, _: EntryId, _: EntryId) -> bool {
        true
    }
}
