//! The leader ignores replies to its pings. Followers acknowledge entries only after a sync, so a healthy
//! leader steps down while their disks are busy.

use crate::mutation::{MemNode, Mutation, NOTHING};
use crate::{CaughtBy, Mutant};
use katakv_core::{Input, Message, Role};

struct BusyDisksNotHeard;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "busy-disks-not-heard",
    description: "the leader ignores a follower's sign of life unless a read waits for it",
    source: "an earlier version of this protocol, under large writes",
    scope: "quorum-disks",
    rules: &BusyDisksNotHeard,
    caught_by: CaughtBy::Witness("a leader hears a follower whose disk is busy"),
};

impl Mutation for BusyDisksNotHeard {
    fn edit_input(&self, node: &MemNode, input: &mut Input) {
        if let Input::Receive {
            message: Message::Confirmed { .. },
            ..
        } = input
            && let Role::Leader(leadership) = node.role()
            && leadership.reads.waiting.is_empty()
        {
            *input = NOTHING;
        }
    }
}
