//! The leader counts its own copy before it is synced. Writing to disk and replicating in parallel is safe
//! only if that copy counts after the sync.

use crate::mutation::{MemNode, Mutation, acknowledge};
use crate::{CaughtBy, Mutant};
use katakv_core::{AckLevel, Effect, Input};

struct OwnCopyUnsynced;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "own-copy-unsynced",
    description: "the leader counts its own copy of a write towards the majority before syncing it to its disk",
    source: "Ongaro, thesis, §10.2.1",
    scope: "crash-and-failover",
    rules: &OwnCopyUnsynced,
    caught_by: CaughtBy::Properties(&["quorum acknowledgements durable"]),
};

impl Mutation for OwnCopyUnsynced {
    fn edit_effects(&self, _: &Input, node: &MemNode, effects: &mut Vec<Effect>) {
        acknowledge(node, effects, AckLevel::Quorum, |leadership, index| {
            leadership
                .progress
                .values()
                .any(|follower| follower.matched >= index)
        });
    }
}
