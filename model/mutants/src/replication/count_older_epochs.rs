//! The leader commits an older epoch's entry because a quorum has it. A later leader may still lack that
//! entry.

use crate::{CaughtBy, Mutant};
use katakv_core::{Epoch, Rules};

struct CountOlderEpochs;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "count-older-epochs",
    description: "a leader commits an entry of an earlier epoch by counting its copies, as in figure 8 of the Raft paper",
    source: "Raft §5.4.2, figure 8",
    scope: "epochs",
    rules: &CountOlderEpochs,
    caught_by: CaughtBy::Properties(&["reported fates are correct", "leader completeness"]),
};

impl Rules for CountOlderEpochs {
    fn may_commit(&self, _: Epoch, _: Epoch) -> bool {
        true
    }
}
