//! A replica reports a write as lost once its log has another entry at that index. But that entry may itself
//! be truncated.

use crate::mutation::Mutation;
use crate::{CaughtBy, Mutant};
use katakv_core::{EntryId, Fate, Log, MemLog};

struct FateTruncatedFromLog;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "fate-truncated-from-log",
    description: "a replica calls an entry lost as soon as its own log has another one at that index, even an uncommitted one",
    source: "Raft §5.4.2, figure 8",
    scope: "fate",
    rules: &FateTruncatedFromLog,
    caught_by: CaughtBy::Properties(&["reported fates are correct"]),
};

impl Mutation for FateTruncatedFromLog {
    fn fate(&self, log: &MemLog, applied: EntryId, at: EntryId) -> Fate {
        match katakv_core::fate(log, log.last(), at) {
            Fate::Truncated => Fate::Truncated,
            _ => katakv_core::fate(log, applied, at),
        }
    }
}
