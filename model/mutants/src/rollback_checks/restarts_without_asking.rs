use crate::{CaughtBy, Mutant};
use katakv_core::Rules;

struct RestartsWithoutAsking;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "restarts-without-asking",
    description: "a restarted replica votes at once, without asking its peers whether its disk has lost anything",
    source: "Raft §5, figure 2: a server trusts its persistent state",
    scope: "restored-later",
    rules: &RestartsWithoutAsking,
    caught_by: CaughtBy::Properties(&[
        "forgotten promises never count",
        "quorum acknowledgements durable",
    ]),
};

impl Rules for RestartsWithoutAsking {
    fn has_checked_rollback(&self, _unanswered: usize) -> bool {
        true
    }
}
