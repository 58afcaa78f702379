//! The router ignores the leader that a reply names. If a published election result is lost, the router never
//! finds the leader.

use crate::mutation::Mutation;
use crate::{CaughtBy, Mutant};
use katakv_core::{Directory, NodeId};

struct RouterNeverCorrected;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "router-never-corrected",
    description: "a router ignores the leader that a replica names in its answer",
    source: "Raft §8: a server that does not lead names the leader it knows",
    scope: "router",
    rules: &RouterNeverCorrected,
    caught_by: CaughtBy::Witness("the router learns the leader from a reply"),
};

impl Mutation for RouterNeverCorrected {
    fn correct(&self, _: &mut Directory, _: Option<NodeId>) {}
}
