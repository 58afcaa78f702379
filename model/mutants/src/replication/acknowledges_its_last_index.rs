//! A follower acknowledges its last index, although its last entry may be from an older leader.

use crate::mutation::{MemNode, Mutation, messages};
use crate::{CaughtBy, Mutant};
use katakv_core::{Effect, Input, Log, Message};

struct AcknowledgesItsLastIndex;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "acknowledges-its-last-index",
    description: "a follower acknowledges its whole log, even entries that differ from the leader's, so the leader \
                  commits without a majority",
    source: "Raft, figure 2: matchIndex is what is known to be replicated",
    scope: "heartbeats",
    rules: &AcknowledgesItsLastIndex,
    caught_by: CaughtBy::Properties(&["reported fates are correct", "leader completeness"]),
};

impl Mutation for AcknowledgesItsLastIndex {
    fn edit_effects(&self, _: &Input, node: &MemNode, effects: &mut Vec<Effect>) {
        for message in messages(effects) {
            if let Message::Appended { matched, .. } = message {
                *matched = node.log().last().index;
            }
        }
    }
}
