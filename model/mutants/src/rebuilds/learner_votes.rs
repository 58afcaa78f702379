//! A learner votes because its new disk has no vote in this epoch. But its old disk may have had one.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Effect, Input, Log, Message};

struct LearnerVotes;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "learner-votes",
    description: "a replica that has lost its disk votes at once",
    source: "Michael et al. 2017, §2: a recovering replica forgets the promises of its old self",
    scope: "rebuild-crash",
    rules: &LearnerVotes,
    caught_by: CaughtBy::Properties(&["a learner never votes", "election safety"]),
};

impl Mutation for LearnerVotes {
    fn edit_effects(&self, input: &Input, node: &MemNode, effects: &mut Vec<Effect>) {
        if let Input::Receive {
            from,
            message: Message::RequestVote { epoch, last },
        } = input
            && !node.membership().is_voter()
            && *epoch == node.epoch()
            && *last >= node.log().last()
        {
            effects.push(Effect::Send {
                to: *from,
                message: Message::Vote { epoch: *epoch },
            });
        }
    }
}
