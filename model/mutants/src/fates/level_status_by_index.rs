//! A leader looks up a write by its index alone. After a failover another entry has that index, and its
//! copies are reported as copies of the lost write.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{AckLevel, EntryId, Log, Reply};

struct LevelStatusByIndex;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "level-status-by-index",
    description: "a leader that is asked about a write looks only at its index, where it may have another epoch's entry",
    source: "Redis's WAIT, which compares offsets alone, and these survive a failover",
    scope: "fate",
    rules: &LevelStatusByIndex,
    caught_by: CaughtBy::Properties(&["level status is correct"]),
};

impl Mutation for LevelStatusByIndex {
    fn level_status(&self, node: &MemNode, at: EntryId, level: AckLevel) -> Reply {
        let epoch = node.log().epoch_at(at.index).unwrap_or(at.epoch);
        katakv_core::level_status(node, EntryId::new(epoch, at.index), level)
    }
}
