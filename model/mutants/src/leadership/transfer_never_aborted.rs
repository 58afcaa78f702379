//! A transfer has no time limit. If its target is down, the leader waits for ever, and accepts no writes.

use crate::{CaughtBy, Mutant};
use katakv_core::{Counter, Rules};

struct TransferNeverAborted;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "transfer-never-aborted",
    description: "a leadership transfer has no time limit",
    source: "Ongaro's thesis, §3.10: the prior leader resumes after an election timeout",
    scope: "transfer",
    rules: &TransferNeverAborted,
    caught_by: CaughtBy::Witness("a leader appends after an aborted transfer"),
};

impl Rules for TransferNeverAborted {
    fn limit_reached(&self, _: Counter, _: u64, _: u64) -> bool {
        false
    }
}
