//! A learner that has skipped its promotion needs another one. The leader thinks that only dropped entries
//! can be skipped. But a snapshot has everything that it has applied.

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
