//! The quarantine drops deletes, because a delete has no value to keep.

use crate::mutation::{MemNode, Mutation, with_quarantine};
use crate::{CaughtBy, Mutant};
use katakv_core::{Entry, MemStore, Op};

struct QuarantineWithoutDeletes;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "quarantine-without-deletes",
    description: "a replica keeps rolled-back puts, but not rolled-back deletes",
    source: "MongoDB's rollback files, which hold documents",
    scope: "quarantine",
    rules: &QuarantineWithoutDeletes,
    caught_by: CaughtBy::Properties(&["lost writes are in quarantine"]),
};

impl Mutation for QuarantineWithoutDeletes {
    fn edit_store(&self, _: &MemNode, after: &MemNode) -> Option<MemStore> {
        let is_put = |entry: &&Entry| entry.payload.ops().iter().any(|op| matches!(op, Op::Put { .. }));
        let kept = after.store().in_quarantine().iter().filter(is_put).cloned();
        Some(with_quarantine(after.store(), kept.collect()))
    }
}
