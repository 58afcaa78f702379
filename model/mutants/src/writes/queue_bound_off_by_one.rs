//! Each queue can hold one more item than its limit allows.

use crate::{CaughtBy, Mutant};
use katakv_core::{Counter, Rules};

struct QueueBoundOffByOne;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "queue-bound-off-by-one",
    description: "a leader whose queue of waiting writes is full accepts one more",
    source: "an off-by-one; the limits bound memory and the time of a recovery",
    scope: "refusals",
    rules: &QueueBoundOffByOne,
    caught_by: CaughtBy::Properties(&["refusals change nothing"]),
};

impl Rules for QueueBoundOffByOne {
    fn limit_reached(&self, _: Counter, count: u64, max: u64) -> bool {
        count > max
    }
}
