//! A new leader reports a write as lost because it has another, uncommitted entry at that index. A later
//! leader can bring the write back.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{AckLevel, EntryId, Fate, Log, LostRange, Reply};

struct LevelStatusLostFromLog;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "level-status-lost-from-log",
    description: "a leader reports a write as lost as soon as its log has another entry there, committed or not",
    source: "Raft §5.4.2, figure 8",
    scope: "fate",
    rules: &LevelStatusLostFromLog,
    caught_by: CaughtBy::Properties(&["level status is correct"]),
};

impl Mutation for LevelStatusLostFromLog {
    fn level_status(&self, node: &MemNode, at: EntryId, level: AckLevel) -> Reply {
        match katakv_core::fate(node.log(), node.log().last(), at) {
            Fate::Truncated => Reply::Lost(LostRange {
                epoch: at.epoch,
                first: at.index,
                last: at.index,
            }),
            _ => katakv_core::level_status(node, at, level),
        }
    }
}
