//! A replica reports a write in its log as committed, although it may still be truncated. The mutant answers
//! correctly for barriers, because no client asks about one.

use crate::mutation::Mutation;
use crate::{CaughtBy, Mutant};
use katakv_core::{EntryId, Fate, Log, MemLog};

struct FateCommittedFromLog;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "fate-committed-from-log",
    description: "a replica calls a write committed as soon as it is in its log",
    source: "reading uncommitted state, Raft §8; the dirty reads of Jepsen: etcd and Consul, 2014",
    scope: "fate",
    rules: &FateCommittedFromLog,
    caught_by: CaughtBy::Properties(&["reported fates are correct"]),
};

impl Mutation for FateCommittedFromLog {
    fn fate(&self, log: &MemLog, applied: EntryId, at: EntryId) -> Fate {
        let entry = log.entry(at.index);
        if entry.is_some_and(|entry| entry.id == at && !entry.payload.ops().is_empty()) {
            Fate::Committed
        } else {
            katakv_core::fate(log, applied, at)
        }
    }
}
