//! A new leader accepts retries before its barrier is committed. It has not applied all its entries yet, so
//! the client table lacks their results.

use crate::{CaughtBy, Mutant};
use katakv_core::{Index, Rules};

struct RetriesBeforeBarrier;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "retries-before-barrier",
    description: "a new leader accepts a retry before it has applied the earlier leader's entries, and so takes it for \
                  a new write",
    source: "Ongaro's thesis, §6.3 and §6.4: who has not committed an entry of its own epoch does not know what is committed",
    scope: "retries",
    rules: &RetriesBeforeBarrier,
    caught_by: CaughtBy::Properties(&["exactly once"]),
};

impl Rules for RetriesBeforeBarrier {
    fn serves(&self, _: Index, _: Index) -> bool {
        true
    }
}
