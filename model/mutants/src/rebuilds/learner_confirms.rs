//! A learner confirms a leader. Before it lost its disk, it may have elected another one.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Effect, Input, Message};

struct LearnerConfirms;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "learner-confirms",
    description: "a replica that has lost its disk confirms to a leader that it still leads",
    source: "Ongaro's thesis, §6.4 and §4.2.1: only members confirm",
    scope: "rebuild-reads",
    rules: &LearnerConfirms,
    caught_by: CaughtBy::Properties(&["a learner is never counted", "linearizable"]),
};

impl Mutation for LearnerConfirms {
    fn edit_effects(&self, input: &Input, node: &MemNode, effects: &mut Vec<Effect>) {
        if let Input::Receive {
            from,
            message: Message::Confirm { epoch, round },
        } = input
            && !node.membership().is_voter()
            && *epoch == node.epoch()
        {
            let epoch = *epoch;
            let round = *round;
            effects.push(Effect::Send {
                to: *from,
                message: Message::Confirmed { epoch, round },
            });
        }
    }
}
