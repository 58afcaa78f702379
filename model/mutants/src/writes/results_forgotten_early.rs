//! A replica forgets the result of a write that the client may still retry: an off-by-one error.

use crate::mutation::{MemNode, Mutation, without_results};
use crate::{CaughtBy, Mutant};
use katakv_core::MemStore;

struct ResultsForgottenEarly;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "results-forgotten-early",
    description: "a replica forgets the result of a write that the client may still retry",
    source: "RIFL, Lee et al. 2015: the first number that is *not* acknowledged stays",
    scope: "retries",
    rules: &ResultsForgottenEarly,
    caught_by: CaughtBy::Properties(&["applied as specified", "exactly once"]),
};

impl Mutation for ResultsForgottenEarly {
    fn edit_store(&self, _: &MemNode, after: &MemNode) -> Option<MemStore> {
        Some(without_results(after.store(), |client, seq, _| {
            seq == client.done + 1
        }))
    }
}
