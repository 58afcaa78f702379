//! A compaction keeps only the epoch of its last entry, which is enough for elections and appends. But a
//! session that has seen an entry of an earlier epoch is then told that the entry is lost.

use crate::mutation::{MemNode, Mutation, records};
use crate::{CaughtBy, Mutant};
use katakv_core::{Base, Effect, EntryId, EpochHistory, Index, Input};

struct EpochHistoryForgotten;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "epoch-history-forgotten",
    description: "a compaction saves only the epoch of its last entry, so after a restart the replica believes that \
                  all compacted entries are of that epoch",
    source: "Raft §7 keeps the last included index and term; a session token may be of any",
    scope: "compaction-crash",
    rules: &EpochHistoryForgotten,
    caught_by: CaughtBy::Properties(&[
        "state machine safety",
        "compaction keeps the epoch history",
        "leader completeness",
    ]),
};

impl Mutation for EpochHistoryForgotten {
    fn edit_effects(&self, _: &Input, _: &MemNode, effects: &mut Vec<Effect>) {
        for record in records(effects) {
            if let Some(Base::Compacted(epoch_history)) = &mut record.base {
                let last = epoch_history.last();
                *epoch_history = EpochHistory::default();
                for index in 1..=last.index.0 {
                    epoch_history.append(EntryId::new(last.epoch, Index(index)));
                }
            }
        }
    }
}
