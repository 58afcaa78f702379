//! The leader treats a window of one as always full, so it never sends an entry. That violates no property,
//! but makes no progress.

use crate::{CaughtBy, Mutant};
use katakv_core::{Counter, Rules};

struct WindowBlocksProbe;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "window-blocks-probe",
    description: "the leader takes its empty window of appends for full, and so sends no entry",
    source: "an off-by-one that violates no property",
    scope: "tiny",
    rules: &WindowBlocksProbe,
    caught_by: CaughtBy::Witness("a leader serves"),
};

impl Rules for WindowBlocksProbe {
    fn limit_reached(&self, _: Counter, count: u64, max: u64) -> bool {
        count + 1 >= max
    }
}
