//! A replica misses that an entry is lost if an earlier epoch's entry is committed at its index. A leader can
//! skip epochs whose entries got no quorum, so their fates stay unknown for ever.

use crate::mutation::Mutation;
use crate::{CaughtBy, Mutant};
use katakv_core::{EntryId, Fate, Log, MemLog};

struct FateOnlyHigherTruncates;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "fate-only-higher-truncates",
    description: "a replica does not see that an entry is lost if the entry committed at its index is of an earlier epoch",
    source: "Raft §5.3, figure 7",
    scope: "fate",
    rules: &FateOnlyHigherTruncates,
    caught_by: CaughtBy::Properties(&["reported fates are correct"]),
};

impl Mutation for FateOnlyHigherTruncates {
    fn fate(&self, log: &MemLog, applied: EntryId, at: EntryId) -> Fate {
        match katakv_core::fate(log, applied, at) {
            Fate::Truncated if log.epoch_at(at.index).is_some_and(|epoch| epoch < at.epoch) => Fate::Unknown,
            fate => fate,
        }
    }
}
