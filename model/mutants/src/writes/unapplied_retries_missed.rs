//! The leader takes a retry for a new write while the first attempt is in its log, but not yet applied.

use crate::{CaughtBy, Mutant};
use katakv_core::Rules;

struct UnappliedRetriesMissed;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "unapplied-retries-missed",
    description: "the leader looks for the first attempt of a retry only among applied entries, and not in the rest of its log",
    source: "a table of results that is only written when entries are applied; RIFL tracks writes in progress for this reason",
    scope: "retries",
    rules: &UnappliedRetriesMissed,
    caught_by: CaughtBy::Properties(&["exactly once"]),
};

impl Rules for UnappliedRetriesMissed {
    fn is_new_write(&self, client_is_known: bool, _: bool) -> bool {
        client_is_known
    }
}
