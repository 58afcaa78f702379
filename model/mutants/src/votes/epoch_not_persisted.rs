//! A replica does not persist an epoch in which it has not voted. But it persists entries of that epoch, so
//! after a restart its log is ahead of its own epoch.

use crate::mutation::{MemNode, Mutation, records};
use crate::{CaughtBy, Mutant};
use katakv_core::{Effect, Input};

struct EpochNotPersisted;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "epoch-not-persisted",
    description: "a replica enters a new epoch without writing that epoch to its disk",
    source: "Raft §5.2, figure 2: currentTerm is persistent state",
    scope: "votes",
    rules: &EpochNotPersisted,
    caught_by: CaughtBy::Properties(&["no valid message is refused"]),
};

impl Mutation for EpochNotPersisted {
    fn edit_effects(&self, _: &Input, _: &MemNode, effects: &mut Vec<Effect>) {
        for record in records(effects) {
            record.hard = record.hard.filter(|hard| hard.vote.is_some());
        }
    }
}
