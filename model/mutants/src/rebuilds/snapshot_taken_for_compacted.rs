//! A learner whose snapshot has skipped its promotion entry needs another one. The leader assumes that a
//! snapshot skips only compacted entries, but a snapshot covers all that the leader has applied.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Input, Log, Message};

struct SnapshotTakenForCompacted;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "snapshot-taken-for-compacted",
    description: "a snapshot skips the promotion entry, which would make a rebuilt replica a voter again, and the \
                  leader appends no other",
    source: "found on real nodes: in an idle cluster, a rebuilt node stayed a learner",
    scope: "rebuild-snapshot",
    rules: &SnapshotTakenForCompacted,
    caught_by: CaughtBy::Properties(&["a learner is promoted"]),
};

impl Mutation for SnapshotTakenForCompacted {
    fn edit_input(&self, node: &MemNode, input: &mut Input) {
        if let Input::Receive {
            message: Message::LearnerAppended { reached, .. },
            ..
        } = input
        {
            *reached = (*reached).min(node.log().compacted().index);
        }
    }
}
