//! A follower acknowledges entries as soon as they are in its log. So the leader counts a copy that a power
//! failure can erase.

use crate::{CaughtBy, Mutant};
use katakv_core::{Correct, Message, Rules};

struct AppendAcknowledgedBeforeSync;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "append-acknowledged-before-sync",
    description: "a follower acknowledges an entry before syncing it to its disk",
    source: "Raft §5, figure 2: persistent state is updated before responding",
    scope: "crash-and-failover",
    rules: &AppendAcknowledgedBeforeSync,
    caught_by: CaughtBy::Properties(&["quorum acknowledgements durable"]),
};

impl Rules for AppendAcknowledgedBeforeSync {
    fn waits_for_sync(&self, message: &Message) -> bool {
        Correct.waits_for_sync(message) && !matches!(message, Message::Appended { .. })
    }
}
