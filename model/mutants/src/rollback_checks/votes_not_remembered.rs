use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Input, Message, PeerClaim};

struct VotesNotRemembered;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "votes-not-remembered",
    description: "a restarted replica checks with its peers that its disk has lost no entry, but not that it has lost no vote",
    source: "a leader knows what its followers have acknowledged; a vote is in no log",
    scope: "restored-later",
    rules: &VotesNotRemembered,
    caught_by: CaughtBy::Properties(&["forgotten promises never count"]),
};

impl Mutation for VotesNotRemembered {
    fn edit_input(&self, _: &MemNode, input: &mut Input) {
        if let Input::Receive {
            message: Message::Promised { claim, .. },
            ..
        } = input
            && claim.durable.epoch < claim.epoch
        {
            *claim = PeerClaim::default();
        }
    }
}
