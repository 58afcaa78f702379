//! A snapshot lacks the deadlines, so its keys never expire.

use crate::mutation::{MemNode, Mutation, snapshots};
use crate::{CaughtBy, Mutant};
use katakv_core::{Deadlines, Effect, Input};

struct SnapshotWithoutDeadlines;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "snapshot-without-deadlines",
    description: "a snapshot leaves out when its keys expire",
    source: "a field that was added later, and that the snapshot's format does not know",
    scope: "expiry-snapshot",
    rules: &SnapshotWithoutDeadlines,
    caught_by: CaughtBy::Properties(&["applied as specified"]),
};

impl Mutation for SnapshotWithoutDeadlines {
    fn edit_effects(&self, _: &Input, _: &MemNode, effects: &mut Vec<Effect>) {
        for data in snapshots(effects) {
            data.deadlines = Deadlines::default();
        }
    }
}
