//! The rules by which 0.3.0 lost acknowledged writes, or could not go on.

use crate::{Killer, Mutant};
use katakv_core::Rules;

struct OvertakenMessageCounts;

pub(crate) const OVERTAKEN_MESSAGE_COUNTS: Mutant = Mutant {
    name: "overtaken-message-counts",
    description: "a replica takes a late message from a peer's earlier start, after it has told the next start what it remembers",
    source: "KataKV 0.3.0",
    scope: "restored",
    rules: &OvertakenMessageCounts,
    killed_by: Killer::Properties(&["forgotten promises never count"]),
};

impl Rules for OvertakenMessageCounts {
    fn admits_overtaken_message(&self) -> bool {
        true
    }
}

struct StaleAnswerCounts;

pub(crate) const STALE_ANSWER_COUNTS: Mutant = Mutant {
    name: "stale-answer-counts",
    description: "a restarted replica believes an answer that a peer has given to its earlier start",
    source: "KataKV 0.3.0",
    scope: "restored-late",
    rules: &StaleAnswerCounts,
    killed_by: Killer::Properties(&["quorum acknowledgements durable"]),
};

impl Rules for StaleAnswerCounts {
    fn admits_stale_answer(&self) -> bool {
        true
    }
}

struct FounderIsDoubted;

pub(crate) const FOUNDER_IS_DOUBTED: Mutant = Mutant {
    name: "founder-is-doubted",
    description: "a founder that restarts before its first record takes its empty disk for a lost one",
    source: "KataKV 0.3.0",
    scope: "first-start-rebuild",
    rules: &FounderIsDoubted,
    killed_by: Killer::Stuck,
};

impl Rules for FounderIsDoubted {
    fn trusts_founder(&self) -> bool {
        false
    }
}
