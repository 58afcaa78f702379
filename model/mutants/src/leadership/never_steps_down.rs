//! A leader that is cut off leads for ever, and its clients wait for ever.

use crate::{CaughtBy, Mutant};
use katakv_core::{Counter, Rules};

struct NeverStepsDown;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "never-steps-down",
    description: "a leader that no follower answers goes on leading",
    source: "Ongaro's thesis, §6.2",
    scope: "quorum",
    rules: &NeverStepsDown,
    caught_by: CaughtBy::Witness("a leader that hears nobody steps down"),
};

impl Rules for NeverStepsDown {
    fn limit_reached(&self, _: Counter, _: u64, _: u64) -> bool {
        false
    }
}
