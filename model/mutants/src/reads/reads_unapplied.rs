//! The leader answers a read while its store lacks entries that were committed when the read arrived.

use crate::{CaughtBy, Mutant};
use katakv_core::{Index, Rules};

struct ReadsUnapplied;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "reads-unapplied",
    description: "the leader answers a read before it has applied all that was committed when the read arrived",
    source: "Ongaro, thesis §6.4, step 4",
    scope: "reads",
    rules: &ReadsUnapplied,
    caught_by: CaughtBy::Properties(&["linearizable"]),
};

impl Rules for ReadsUnapplied {
    fn reads_applied(&self, _: Index, _: Index) -> bool {
        true
    }
}
