//! A new leader answers reads before it knows what earlier leaders have committed.

use crate::{CaughtBy, Mutant};
use katakv_core::{Index, Rules};

struct ReadsBeforeBarrier;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "reads-before-barrier",
    description: "a new leader answers reads before it has committed an entry of its own epoch, so its commit index \
                  may be behind",
    source: "Ongaro, thesis §6.4, step 1",
    scope: "reads",
    rules: &ReadsBeforeBarrier,
    caught_by: CaughtBy::Properties(&["linearizable"]),
};

impl Rules for ReadsBeforeBarrier {
    fn serves(&self, _: Index, _: Index) -> bool {
        true
    }
}
