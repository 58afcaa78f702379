//! The leader does not wait for its last expiry to be applied, so each tick of the clock appends an entry.

use crate::{CaughtBy, Mutant};
use katakv_core::Rules;

struct ExpiriesPileUp;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "expiries-pile-up",
    description: "the leader appends another entry to expire keys while the previous one is not applied yet",
    source: "a timer that does not wait for its last task",
    scope: "expiry",
    rules: &ExpiriesPileUp,
    caught_by: CaughtBy::Properties(&["one expiry at a time"]),
};

impl Rules for ExpiriesPileUp {
    fn appends_expiry(&self, _: bool) -> bool {
        true
    }
}
