//! The leader commits an entry that is on one disk, which is not a quorum.

use crate::{CaughtBy, Mutant};
use katakv_core::Rules;

struct CommitOnOneCopy;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "commit-on-one-copy",
    description: "the leader commits an entry as soon as one disk has it, without waiting for a majority",
    source: "Raft §5.3",
    scope: "crash-and-failover",
    rules: &CommitOnOneCopy,
    caught_by: CaughtBy::Properties(&["quorum acknowledgements durable", "state machine safety"]),
};

impl Rules for CommitOnOneCopy {
    fn commit_quorum(&self) -> usize {
        1
    }
}
