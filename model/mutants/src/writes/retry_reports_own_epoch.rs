//! The reply to a retry has the current leader's epoch. So an earlier leader's entry is reported with an id
//! that no entry has.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Effect, Input, Reply};

struct RetryReportsOwnEpoch;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "retry-reports-own-epoch",
    description: "the answer to a retry names the epoch of the leader that answers, not that of the entry",
    source: "an entry id that is made up from the index, as if the current leader had written every entry",
    scope: "retries",
    rules: &RetryReportsOwnEpoch,
    caught_by: CaughtBy::Properties(&["no false duplicate"]),
};

impl Mutation for RetryReportsOwnEpoch {
    fn edit_effects(&self, _: &Input, node: &MemNode, effects: &mut Vec<Effect>) {
        for effect in effects {
            if let Effect::Reply {
                reply: Reply::Written { at, .. },
                ..
            } = effect
            {
                at.epoch = node.epoch();
            }
        }
    }
}
