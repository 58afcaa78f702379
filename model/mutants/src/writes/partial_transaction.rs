//! A transaction makes its first change although one of its conditions fails.

use crate::{CaughtBy, Mutant};
use katakv_core::Rules;

struct PartialTransaction;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "partial-transaction",
    description: "a transaction whose condition fails still makes its first change",
    source: "a condition that guards only the change beside it, as in pipelined commands of Redis",
    scope: "transactions",
    rules: &PartialTransaction,
    caught_by: CaughtBy::Properties(&["applied as specified"]),
};

impl Rules for PartialTransaction {
    fn applied_ops(&self, conditions_hold: bool, ops: usize) -> usize {
        if conditions_hold { ops } else { ops.min(1) }
    }
}
