//! A leader that is cut off goes on acknowledging writes that a failover will truncate.

use crate::mutation::{MemNode, Mutation, acknowledge};
use crate::{CaughtBy, Mutant};
use katakv_core::{AckLevel, Effect, Input};

struct LeaderAcksUnbounded;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "leader-acks-unbounded",
    description: "the leader goes on acknowledging writes that only it has, however far the followers are behind",
    source: "Redis without `min-replicas-to-write`: a master that is cut off takes writes until it is told",
    scope: "bounded",
    rules: &LeaderAcksUnbounded,
    caught_by: CaughtBy::Properties(&["leader acknowledgements bounded"]),
};

impl Mutation for LeaderAcksUnbounded {
    fn edit_effects(&self, _: &Input, node: &MemNode, effects: &mut Vec<Effect>) {
        acknowledge(node, effects, AckLevel::Leader, |_, index| {
            index <= node.durable()
        });
    }
}
