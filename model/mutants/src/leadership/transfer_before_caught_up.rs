//! The leader tells the target of a transfer to campaign at once. The target may lack entries, and then it
//! cannot win.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Effect, Input, Message};

struct TransferBeforeCaughtUp;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "transfer-before-caught-up",
    description: "a leader that hands over tells its successor to campaign before the successor has the whole log",
    source: "Ongaro's thesis, §3.10, step 2",
    scope: "transfer",
    rules: &TransferBeforeCaughtUp,
    caught_by: CaughtBy::Properties(&["a transfer target is caught up"]),
};

impl Mutation for TransferBeforeCaughtUp {
    fn edit_effects(&self, input: &Input, node: &MemNode, effects: &mut Vec<Effect>) {
        if let Input::Transfer { to: Some(to) } = input
            && node.transfer_target() == Some(*to)
        {
            let epoch = node.epoch();
            effects.push(Effect::Send {
                to: *to,
                message: Message::TimeoutNow { epoch },
            });
        }
    }
}
