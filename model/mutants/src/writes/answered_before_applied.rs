//! The leader answers a conditional write before applying it, when nobody knows yet whether its conditions
//! hold.

use crate::{CaughtBy, Mutant};
use katakv_core::{Payload, Rules};

struct AnsweredBeforeApplied;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "answered-before-applied",
    description: "the leader reports success for a conditional write before it has evaluated the condition",
    source: "Redis: the master alone decides WATCH, and a failover takes back what EXEC has answered",
    scope: "transactions",
    rules: &AnsweredBeforeApplied,
    caught_by: CaughtBy::Properties(&["transaction outcomes are final"]),
};

impl Rules for AnsweredBeforeApplied {
    fn awaits_outcome(&self, _: &Payload) -> bool {
        false
    }
}
