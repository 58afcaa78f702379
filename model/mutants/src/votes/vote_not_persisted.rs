//! The epoch is on disk, the vote is not. After a restart the replica votes again.

use crate::mutation::{MemNode, Mutation, records};
use crate::{CaughtBy, Mutant};
use katakv_core::{Effect, Input};

struct VoteNotPersisted;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "vote-not-persisted",
    description: "a replica does not write its vote to its disk, so after a restart it can vote again in the same epoch",
    source: "Raft §5.2, figure 2: votedFor is persistent state",
    scope: "votes",
    rules: &VoteNotPersisted,
    caught_by: CaughtBy::Properties(&["election safety", "no valid message is refused"]),
};

impl Mutation for VoteNotPersisted {
    fn edit_effects(&self, _: &Input, _: &MemNode, effects: &mut Vec<Effect>) {
        for hard in records(effects).filter_map(|record| record.hard.as_mut()) {
            hard.vote = None;
        }
    }
}
