//! A window of one is always full, so nothing is ever sent. No property is violated, and nothing happens.

use crate::{Killer, Mutant};
use katakv_core::Rules;

struct WindowBlocksProbe;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "window-blocks-probe",
    description: "a window of one append counts as full while it is empty, so a leader sends no entry",
    source: "an off-by-one that violates no property",
    scope: "tiny",
    rules: &WindowBlocksProbe,
    killed_by: Killer::Witness("a leader serves"),
};

impl Rules for WindowBlocksProbe {
    fn limit_reached(&self, count: u64, max: u64) -> bool {
        count + 1 >= max
    }
}
