//! The vote counts before it is on disk. After a crash the replica votes again.

use crate::{CaughtBy, Mutant};
use katakv_core::{Correct, Message, Rules};

struct VoteSentBeforeSync;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "vote-sent-before-sync",
    description: "a replica sends its vote before syncing it to its disk, so after a crash it can vote again in the same epoch",
    source: "Raft §5, figure 2: persistent state is updated before responding",
    scope: "votes",
    rules: &VoteSentBeforeSync,
    caught_by: CaughtBy::Properties(&["election safety"]),
};

impl Rules for VoteSentBeforeSync {
    fn waits_for_sync(&self, message: &Message) -> bool {
        Correct.waits_for_sync(message) && !matches!(message, Message::Vote { .. } | Message::VoteFor { .. })
    }
}
