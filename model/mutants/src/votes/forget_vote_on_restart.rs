//! The vote is on disk, but a restarting replica does not read it.

use crate::mutation::Mutation;
use crate::{CaughtBy, Mutant};
use katakv_core::{HardState, MemLog, Record, Recovery};

struct ForgetVoteOnRestart;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "forget-vote-on-restart",
    description: "a replica forgets its vote when it restarts, and votes again in the same epoch",
    source: "Raft §5.2",
    scope: "votes",
    rules: &ForgetVoteOnRestart,
    caught_by: CaughtBy::Properties(&["election safety"]),
};

impl Mutation for ForgetVoteOnRestart {
    fn edit_recovery(&self, found: &mut Recovery<MemLog>) {
        let (hard, _) = found.state();
        let hard = Some(HardState { vote: None, ..hard });
        found
            .push(Record {
                hard,
                ..Record::default()
            })
            .expect("the epoch is the same");
    }
}
