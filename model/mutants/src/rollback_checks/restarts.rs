//! The rules by which 0.3.0 lost acknowledged writes, or got stuck.

use crate::{CaughtBy, Mutant};
use katakv_core::{Legacy, Rules};

struct OvertakenMessageCounts;

pub(crate) const OVERTAKEN_MESSAGE_COUNTS: Mutant = Mutant {
    name: "overtaken-message-counts",
    description: "a replica tells a restarted peer what it remembers of that peer's votes and entries, but still \
                  accepts a delayed message from before the restart, which the answer does not cover",
    source: "KataKV 0.3.0",
    scope: "restored",
    rules: &OvertakenMessageCounts,
    caught_by: CaughtBy::Properties(&["forgotten promises never count"]),
};

impl Rules for OvertakenMessageCounts {
    fn has_legacy(&self, fault: Legacy) -> bool {
        fault == Legacy::AdmitsOvertakenMessage
    }
}

struct StaleAnswerCounts;

pub(crate) const STALE_ANSWER_COUNTS: Mutant = Mutant {
    name: "stale-answer-counts",
    description: "a replica whose disk has lost data stays a voter, because it trusts a peer's outdated answer from \
                  before its last restart",
    source: "KataKV 0.3.0",
    scope: "restored-late",
    rules: &StaleAnswerCounts,
    caught_by: CaughtBy::Properties(&["quorum acknowledgements durable"]),
};

impl Rules for StaleAnswerCounts {
    fn has_legacy(&self, fault: Legacy) -> bool {
        fault == Legacy::AdmitsStaleAnswer
    }
}

struct FounderIsDoubted;

pub(crate) const FOUNDER_IS_DOUBTED: Mutant = Mutant {
    name: "founder-is-doubted",
    description: "in a new cluster, a node that restarts before its first write takes its empty disk for a lost one, \
                  and so stops voting",
    source: "KataKV 0.3.0",
    scope: "first-start-rebuild",
    rules: &FounderIsDoubted,
    caught_by: CaughtBy::Stuck,
};

impl Rules for FounderIsDoubted {
    fn has_legacy(&self, fault: Legacy) -> bool {
        fault == Legacy::DistrustsBootstrapMember
    }
}
