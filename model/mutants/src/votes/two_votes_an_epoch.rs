//! A replica also votes for a second candidate in the same epoch.

use crate::{CaughtBy, Mutant};
use katakv_core::{NodeId, Rules};

struct TwoVotesAnEpoch;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "two-votes-an-epoch",
    description: "a replica votes for a second candidate in the same epoch",
    source: "Raft §5.2",
    scope: "votes",
    rules: &TwoVotesAnEpoch,
    caught_by: CaughtBy::Properties(&["election safety"]),
};

impl Rules for TwoVotesAnEpoch {
    fn may_vote(&self, _: Option<NodeId>, _: NodeId) -> bool {
        true
    }
}
