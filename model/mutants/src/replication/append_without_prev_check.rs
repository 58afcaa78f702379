//! A follower checks only that it has an entry at the index of `prev`. So two logs can agree in length, but
//! differ in their entries.

use crate::{CaughtBy, Mutant};
use katakv_core::{Epoch, Rules};

struct AppendWithoutPrevCheck;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "append-without-prev-check",
    description: "a follower accepts new entries without checking the epoch of the entry before them",
    source: "Raft §5.3",
    scope: "epochs",
    rules: &AppendWithoutPrevCheck,
    caught_by: CaughtBy::Properties(&["log matching"]),
};

impl Rules for AppendWithoutPrevCheck {
    fn matches_prev(&self, own: Option<Epoch>, _: Epoch) -> bool {
        own.is_some()
    }
}
