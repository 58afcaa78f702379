//! The log drops committed entries before the store has them.

use crate::{CaughtBy, Mutant};
use katakv_core::{Index, Rules};

struct CompactsUnapplied;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "compacts-unapplied",
    description: "a replica compacts log entries that it has not applied yet",
    source: "Raft §7: a snapshot covers what the state machine has applied",
    scope: "compaction",
    rules: &CompactsUnapplied,
    caught_by: CaughtBy::Properties(&["no valid message is refused"]),
};

impl Rules for CompactsUnapplied {
    fn compacted_to(&self, asked: Index, _: Index) -> Index {
        asked
    }
}
