//! The leader acknowledges a write that is in its log but not synced. A power failure then loses the write.

use crate::mutation::{MemNode, Mutation, acknowledge};
use crate::{CaughtBy, Mutant};
use katakv_core::{AckLevel, Effect, Input};

struct AcknowledgeBeforeSync;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "acknowledge-before-sync",
    description: "the leader acknowledges a write before syncing it to its disk",
    source: "Pillai et al., All File Systems Are Not Created Equal, OSDI 2014",
    scope: "crash-and-failover",
    rules: &AcknowledgeBeforeSync,
    caught_by: CaughtBy::Properties(&["leader acknowledgements durable"]),
};

impl Mutation for AcknowledgeBeforeSync {
    fn edit_effects(&self, _: &Input, node: &MemNode, effects: &mut Vec<Effect>) {
        acknowledge(node, effects, AckLevel::Leader, |_, _| true);
    }
}
