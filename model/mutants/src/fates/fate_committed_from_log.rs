//! The entry is in the log, and may still be truncated.

use crate::protocol::Protocol;
use crate::{Killer, Mutant};
use katakv_core::{EntryId, Fate, Log, MemLog};

struct FateCommittedFromLog;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "fate-committed-from-log",
    description: "a replica reports a write as committed as soon as its log has it",
    source: "reading uncommitted state, Raft §8; the dirty reads of Jepsen: etcd and Consul, 2014",
    scope: "fate",
    rules: &FateCommittedFromLog,
    killed_by: Killer::Properties(&["reported fates are correct"]),
};

impl Protocol for FateCommittedFromLog {
    fn fate(&self, log: &MemLog, applied: EntryId, at: EntryId) -> Fate {
        let is_in_log = log.epoch_at(at.index) == Some(at.epoch);
        if is_in_log {
            Fate::Committed
        } else {
            katakv_core::fate(log, applied, at)
        }
    }
}
