//! A leader that is asked about the level `all` silently answers for the level `quorum`.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{AckLevel, EntryId, Reply};

struct LevelStatusDowngraded;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "level-status-downgraded",
    description: "a leader reports that a write is on all replicas when it is only on a majority",
    source: "Kafka's acks=all with min.insync.replicas=1: all replicas that are in sync, however few",
    scope: "fate",
    rules: &LevelStatusDowngraded,
    caught_by: CaughtBy::Properties(&["level status is correct"]),
};

impl Mutation for LevelStatusDowngraded {
    fn level_status(&self, node: &MemNode, at: EntryId, level: AckLevel) -> Reply {
        katakv_core::level_status(node, at, level.min(AckLevel::Quorum))
    }
}
