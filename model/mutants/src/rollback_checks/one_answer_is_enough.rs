use crate::{CaughtBy, Mutant};
use katakv_core::Rules;

struct OneAnswerIsEnough;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "one-answer-is-enough",
    description: "a restarted replica asks its peers whether its disk has lost anything, but votes again after only one answer",
    source: "a quorum of two would be enough to commit, but the claim may be known to the other one alone",
    scope: "restored-later",
    rules: &OneAnswerIsEnough,
    caught_by: CaughtBy::Properties(&[
        "forgotten promises never count",
        "quorum acknowledgements durable",
    ]),
};

impl Rules for OneAnswerIsEnough {
    fn has_checked_rollback(&self, unanswered: usize) -> bool {
        unanswered <= 1
    }
}
