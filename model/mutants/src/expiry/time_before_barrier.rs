//! A new leader expires keys before its barrier is committed, when it does not know yet what time its log has
//! reached.

use crate::{CaughtBy, Mutant};
use katakv_core::{Index, Rules};

struct TimeBeforeBarrier;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "time-before-barrier",
    description: "a new leader expires keys by its own clock before it has applied the earlier leader's entries",
    source: "Ongaro's thesis, §6.4, step 1, applied to time",
    scope: "clocks",
    rules: &TimeBeforeBarrier,
    caught_by: CaughtBy::Properties(&["log time is monotonic"]),
};

impl Rules for TimeBeforeBarrier {
    fn serves(&self, _: Index, _: Index) -> bool {
        true
    }
}
