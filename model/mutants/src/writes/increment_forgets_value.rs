//! An increment ignores the key's old value.

use crate::{CaughtBy, Mutant};
use katakv_core::{Bytes, Rules};

struct IncrementForgetsValue;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "increment-forgets-value",
    description: "incrementing a key, or appending to its value, ignores the value that the key has",
    source: "the lost update: P4 in Berenson et al., A Critique of ANSI SQL Isolation Levels, 1995",
    scope: "increments",
    rules: &IncrementForgetsValue,
    caught_by: CaughtBy::Properties(&["applied as specified", "transaction outcomes are final"]),
};

impl Rules for IncrementForgetsValue {
    fn added_to(&self, _: Option<Bytes>) -> Option<Bytes> {
        None
    }
}
