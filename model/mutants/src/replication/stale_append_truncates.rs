//! A delayed append makes the follower truncate the entries of the later appends that have overtaken it.

use crate::{CaughtBy, Mutant};
use katakv_core::{Epoch, Rules};

struct StaleAppendTruncates;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "stale-append-truncates",
    description: "a delayed append makes a follower truncate later entries that it has already acknowledged",
    source: "Raft, figure 2, step 3 of AppendEntries; Gjengset, Students' Guide to Raft, 2016",
    scope: "overtaken",
    rules: &StaleAppendTruncates,
    caught_by: CaughtBy::Properties(&["quorum acknowledgements durable"]),
};

impl Rules for StaleAppendTruncates {
    fn has_entry(&self, _: Option<Epoch>, _: Epoch) -> bool {
        false
    }
}
