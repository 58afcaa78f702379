//! A replica is in a later epoch than its group, and so ignores the leader. The others ignore its pre-vote
//! requests instead of entering its epoch, so it stays locked out.

use crate::mutation::{MemNode, Mutation, NOTHING};
use crate::{CaughtBy, Mutant};
use katakv_core::{Input, Message};

struct PreVoteKeepsEpoch;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "pre-vote-keeps-epoch",
    description: "the leader ignores pre-vote requests from a later epoch, so a replica that has got ahead can never rejoin",
    source: "etcd exempts pre-votes from the rule of epochs, so it has to answer lower ones with its own epoch (remarks on CheckQuorum and PreVote in its `Step`)",
    scope: "pre-vote",
    rules: &PreVoteKeepsEpoch,
    caught_by: CaughtBy::Stuck,
};

impl Mutation for PreVoteKeepsEpoch {
    fn edit_input(&self, node: &MemNode, input: &mut Input) {
        if let Input::Receive {
            message: Message::PreVote { epoch, .. },
            ..
        } = input
            && *epoch > node.epoch()
        {
            *input = NOTHING;
        }
    }
}
