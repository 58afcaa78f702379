//! The target of a transfer asks for pre-votes. The others still hear their leader, and deny them.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Input, Message, Timer};

struct PreVoteOnTransfer;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "pre-vote-on-transfer",
    description: "the successor first asks for pre-votes, which its peers refuse while they know a leader",
    source: "Ongaro's thesis, §4.2.3: a transfer may disrupt a leader that is heard",
    scope: "transfer",
    rules: &PreVoteOnTransfer,
    caught_by: CaughtBy::Witness("a later epoch's leader serves"),
};

impl Mutation for PreVoteOnTransfer {
    fn edit_input(&self, node: &MemNode, input: &mut Input) {
        if let Input::Receive {
            message: Message::TimeoutNow { epoch },
            ..
        } = input
            && *epoch == node.epoch()
        {
            *input = Input::Timeout(Timer::Election);
        }
    }
}
