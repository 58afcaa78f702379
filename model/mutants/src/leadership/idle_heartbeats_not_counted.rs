//! The leader counts only replies that acknowledge something new. So a healthy leader steps down while nobody
//! writes.

use crate::mutation::{MemNode, Mutation, NOTHING};
use crate::{CaughtBy, Mutant};
use katakv_core::{Input, Message, Role};

struct IdleHeartbeatsNotCounted;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "idle-heartbeats-not-counted",
    description: "the leader does not count the answer to a mere heartbeat as a sign of life",
    source: "Ongaro's thesis, §6.2: a round of heartbeats is what counts",
    scope: "quorum",
    rules: &IdleHeartbeatsNotCounted,
    caught_by: CaughtBy::Witness("an idle leader with connected followers keeps leading"),
};

impl Mutation for IdleHeartbeatsNotCounted {
    fn edit_input(&self, node: &MemNode, input: &mut Input) {
        if let Input::Receive { from, message } = input
            && let Role::Leader(leadership) = node.role()
            && let Some(progress) = node.progress_of(*from)
            && match message {
                Message::Appended { matched, .. } => progress.matched >= *matched,
                Message::Confirmed { .. } => leadership.reads.waiting.is_empty(),
                _ => false,
            }
        {
            *input = NOTHING;
        }
    }
}
