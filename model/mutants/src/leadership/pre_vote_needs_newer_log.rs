//! Replicas with equal logs never grant each other a pre-vote. No property is violated, and nobody is
//! elected.

use crate::protocol::{MemNode, Protocol};
use crate::{Killer, Mutant};
use katakv_core::{Effect, Input, Log, Message};

struct PreVoteNeedsNewerLog;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "pre-vote-needs-newer-log",
    description: "a replica denies a pre-vote if the logs are equal",
    source: "an off-by-one that violates no property",
    scope: "pre-vote",
    rules: &PreVoteNeedsNewerLog,
    killed_by: Killer::Witness("a pre-vote leads to a campaign"),
};

impl Protocol for PreVoteNeedsNewerLog {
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
