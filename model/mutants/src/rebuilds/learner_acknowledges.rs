//! A learner acknowledges the entries on its new disk. Before it lost its old disk, it may have promised a
//! later leader not to accept them.

use crate::mutation::{MemNode, Mutation, messages};
use crate::{CaughtBy, Mutant};
use katakv_core::{Effect, Input, Message};

struct LearnerAcknowledges;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "learner-acknowledges",
    description: "a replica that has lost its disk acknowledges entries",
    source: "Michael et al. 2017, §2: a recovering replica forgets the promises of its old self",
    scope: "rebuild-crash",
    rules: &LearnerAcknowledges,
    caught_by: CaughtBy::Properties(&["a learner is never counted"]),
};

impl Mutation for LearnerAcknowledges {
    fn edit_effects(&self, _: &Input, _: &MemNode, effects: &mut Vec<Effect>) {
        for message in messages(effects) {
            if let Message::LearnerAppended {
                epoch,
                reached: matched,
                ..
            } = *message
            {
                *message = Message::Appended { epoch, matched };
            }
        }
    }
}
