//! An off-by-one: the client may still ask about this write.

use crate::protocol::{MemNode, Protocol, without_results};
use crate::{Killer, Mutant};
use katakv_core::MemStore;

struct ResultsForgottenEarly;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "results-forgotten-early",
    description: "a replica forgets the result of a write that the client may still retry",
    source: "RIFL, Lee et al. 2015: the first number that is *not* acknowledged stays",
    scope: "retries",
    rules: &ResultsForgottenEarly,
    killed_by: Killer::Properties(&["applied as specified", "exactly once"]),
};

impl Protocol for ResultsForgottenEarly {
    fn edit_store(&self, _: &MemNode, after: &MemNode) -> Option<MemStore> {
        Some(without_results(after.store(), |client, seq, _| {
            seq == client.done + 1
        }))
    }
}
