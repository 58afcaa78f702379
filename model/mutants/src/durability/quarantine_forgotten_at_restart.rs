//! A restarted replica does not recover its quarantine from its log. It must, because the store's own disk
//! may be older than the truncation.

use crate::mutation::Mutation;
use crate::{CaughtBy, Mutant};
use katakv_core::{Base, Log, MemLog, Record, Recovery};

struct QuarantineForgottenAtRestart;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "quarantine-forgotten-at-restart",
    description: "a restarted replica does not recover its quarantine from its log",
    source: "the store lags behind the log, here as everywhere",
    scope: "quarantine",
    rules: &QuarantineForgottenAtRestart,
    caught_by: CaughtBy::Properties(&["lost writes are in quarantine"]),
};

impl Mutation for QuarantineForgottenAtRestart {
    fn edit_recovery(&self, found: &mut Recovery<MemLog>) {
        let (_, log) = found.state();
        let epoch_history = log.epoch_history(log.compacted().index);
        // This record says that the store's own disk has the quarantine.
        let base = Some(Base::Compacted(epoch_history));
        found
            .push(Record {
                base,
                ..Record::default()
            })
            .expect("it drops nothing");
    }
}
