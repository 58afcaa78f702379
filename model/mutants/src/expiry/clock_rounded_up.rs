//! The leader rounds its clock up. The rounded time is already past the new deadline of a rewritten key, so
//! the key expires early.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::Input;

struct ClockRoundedUp;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "clock-rounded-up",
    description: "the leader rounds its clock up when it decides which keys have expired",
    source: "a conversion between units that rounds up",
    scope: "expiry",
    rules: &ClockRoundedUp,
    caught_by: CaughtBy::Properties(&["no key expires early"]),
};

impl Mutation for ClockRoundedUp {
    fn edit_input(&self, _: &MemNode, input: &mut Input) {
        if let Input::Clock { now_ms } = input {
            *now_ms += 1;
        }
    }
}
