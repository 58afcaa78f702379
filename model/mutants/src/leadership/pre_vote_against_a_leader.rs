//! A replica that was cut off comes back, and the others grant its pre-vote. It campaigns, and deposes a
//! healthy leader.

use crate::{CaughtBy, Mutant};
use katakv_core::{NodeId, Rules};

struct PreVoteAgainstALeader;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "pre-vote-against-a-leader",
    description: "a replica grants a pre-vote although it knows a live leader",
    source: "Ongaro's thesis, §9.6; the disruption that pre-vote is there to prevent",
    scope: "pre-vote",
    rules: &PreVoteAgainstALeader,
    caught_by: CaughtBy::Properties(&["a connected leader stays"]),
};

impl Rules for PreVoteAgainstALeader {
    fn may_pre_vote(&self, _: Option<NodeId>, _: NodeId) -> bool {
        true
    }
}
