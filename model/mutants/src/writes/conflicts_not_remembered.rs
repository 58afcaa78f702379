//! A replica drops the result of a write that had a conflict, because that write has changed nothing. A retry
//! is then executed again, and may succeed.

use crate::mutation::{MemNode, Mutation, without_results};
use crate::{CaughtBy, Mutant};
use katakv_core::MemStore;

struct ConflictsNotRemembered;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "conflicts-not-remembered",
    description: "a replica does not remember the result of a conditional write that has failed",
    source: "RIFL, Lee et al. 2015: every result has a completion record",
    scope: "retried-conflict",
    rules: &ConflictsNotRemembered,
    caught_by: CaughtBy::Properties(&["applied as specified", "exactly once"]),
};

impl Mutation for ConflictsNotRemembered {
    fn edit_store(&self, _: &MemNode, after: &MemNode) -> Option<MemStore> {
        Some(without_results(after.store(), |_, _, result| {
            !result.outcome.is_done()
        }))
    }
}
