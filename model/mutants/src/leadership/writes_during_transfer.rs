//! The leader accepts writes during a transfer, so the target never reaches the end of the log.

use crate::{CaughtBy, Mutant};
use katakv_core::Rules;

struct WritesDuringTransfer;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "writes-during-transfer",
    description: "a leader accepts writes while it transfers its leadership",
    source: "Ongaro's thesis, §3.10, step 1",
    scope: "transfer",
    rules: &WritesDuringTransfer,
    caught_by: CaughtBy::Properties(&["no write during a transfer"]),
};

impl Rules for WritesDuringTransfer {
    fn accepts_during_transfer(&self) -> bool {
        true
    }
}
