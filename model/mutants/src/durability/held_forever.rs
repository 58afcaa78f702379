//! A replica never learns of its syncs, so it holds its messages for ever. That is safe, but makes no
//! progress.

use crate::mutation::{MemNode, Mutation, NOTHING};
use crate::{CaughtBy, Mutant};
use katakv_core::Input;

struct HeldForever;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "held-forever",
    description: "a replica never learns that its disk has synced",
    source: "a lost wake-up",
    scope: "tiny",
    rules: &HeldForever,
    caught_by: CaughtBy::Witness("a leader serves"),
};

impl Mutation for HeldForever {
    fn edit_input(&self, _: &MemNode, input: &mut Input) {
        if let Input::Synced(_) = input {
            *input = NOTHING;
        }
    }
}
