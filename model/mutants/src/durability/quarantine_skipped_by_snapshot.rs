//! A snapshot replaces the log, and the replica does not put the removed writes into quarantine.

use crate::mutation::{MemNode, Mutation, with_quarantine};
use crate::{CaughtBy, Mutant};
use katakv_core::MemStore;

struct QuarantineSkippedBySnapshot;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "quarantine-skipped-by-snapshot",
    description: "when a snapshot replaces a replica's log, the rolled-back writes are not kept",
    source: "the other way to lose an entry: Raft §7, InstallSnapshot step 7, \"discard the entire log\"",
    scope: "quarantine-snapshot",
    rules: &QuarantineSkippedBySnapshot,
    caught_by: CaughtBy::Properties(&["lost writes are in quarantine"]),
};

impl Mutation for QuarantineSkippedBySnapshot {
    fn edit_store(&self, before: &MemNode, after: &MemNode) -> Option<MemStore> {
        let takes_snapshot = before.staged().is_none() && after.staged().is_some();
        takes_snapshot.then(|| with_quarantine(after.store(), before.store().in_quarantine().to_vec()))
    }
}
