//! A learner that hears no leader campaigns, with a log that has lost entries.

use crate::{CaughtBy, Mutant};
use katakv_core::{Membership, Rules};

struct LearnerCampaigns;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "learner-campaigns",
    description: "a replica that has lost its disk takes part in elections at once",
    source: "Ongaro's thesis, §4.2.1: non-voting members do not start elections",
    scope: "rebuild-crash",
    rules: &LearnerCampaigns,
    caught_by: CaughtBy::Properties(&["a learner never campaigns"]),
};

impl Rules for LearnerCampaigns {
    fn is_voter(&self, _: Membership) -> bool {
        true
    }
}
