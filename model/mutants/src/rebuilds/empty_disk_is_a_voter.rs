//! The operator mounts a new disk and starts the server as usual, and the empty replica counts as a voter.

use crate::mutation::Mutation;
use crate::{CaughtBy, Mutant};
use katakv_core::{HardState, MemLog, Membership, Record, Recovery};

struct EmptyDiskIsAVoter;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "empty-disk-is-a-voter",
    description: "a replica that has lost its disk restarts as a voter",
    source: "Chandra et al. 2007, Paxos Made Live, §5.1: a replica whose disk is empty must not be taken for a new one",
    scope: "rebuild-crash",
    rules: &EmptyDiskIsAVoter,
    caught_by: CaughtBy::Properties(&[
        "a learner never campaigns",
        "a learner never votes",
        "leader completeness",
    ]),
};

impl Mutation for EmptyDiskIsAVoter {
    fn edit_recovery(&self, found: &mut Recovery<MemLog>) {
        let (hard, _) = found.state();
        let hard = Some(HardState {
            membership: Membership::Original,
            ..hard
        });
        found
            .push(Record {
                hard,
                ..Record::default()
            })
            .expect("the epoch is the same");
    }
}
