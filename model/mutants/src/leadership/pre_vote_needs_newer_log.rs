//! Replicas with equal logs never grant each other a pre-vote. No property is violated, and nobody is
//! elected.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Effect, Input, Log, Message};

struct PreVoteNeedsNewerLog;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "pre-vote-needs-newer-log",
    description: "a replica denies a pre-vote if the logs are equal",
    source: "an off-by-one that violates no property",
    scope: "pre-vote",
    rules: &PreVoteNeedsNewerLog,
    caught_by: CaughtBy::Witness("a pre-vote leads to a campaign"),
};

impl Mutation for PreVoteNeedsNewerLog {
    fn edit_effects(&self, input: &Input, node: &MemNode, effects: &mut Vec<Effect>) {
        if let Input::Receive {
            message: Message::PreVote { last, .. },
            ..
        } = input
            && *last == node.log().last()
        {
            effects.retain(|effect| {
                !matches!(
                    effect,
                    Effect::Send {
                        message: Message::PreVoted { .. },
                        ..
                    }
                )
            });
        }
    }
}
