//! The replica has not voted in the epoch yet, so why write it down? Then it persists entries of that epoch.
//! After a restart, its log is ahead of its own epoch.

use crate::protocol::{MemNode, Protocol, records};
use crate::{Killer, Mutant};
use katakv_core::{Effect, Input};

struct EpochNotPersisted;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "epoch-not-persisted",
    description: "a replica enters a new epoch without writing that epoch to its disk",
    source: "Raft §5.2, figure 2: currentTerm is persistent state",
    scope: "votes",
    rules: &EpochNotPersisted,
    killed_by: Killer::Properties(&["no valid message is refused"]),
};

impl Protocol for EpochNotPersisted {
    fn edit_effects(&self, _: &Input, _: &MemNode, effects: &mut Vec<Effect>) {
        for record in records(effects) {
            record.hard = record.hard.filter(|hard| hard.vote.is_some());
        }
    }
}
