//! The candidate is elected by its two peers before its new epoch is on its disk. It crashes, campaigns in the same epoch
//! again, and leads it a second time, with another log. A follower then acknowledges an entry of the first leadership.

use crate::{CaughtBy, Mutant};
use katakv_core::{Correct, Message, Rules};

struct EarlyVoteRequest;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "early-vote-request",
    description: "a candidate asks for votes before its own vote is on its disk, so after a crash it can win the same \
                  epoch again with a shorter log",
    source: "found by this model",
    scope: "main",
    rules: &EarlyVoteRequest,
    caught_by: CaughtBy::Properties(&["no valid message is refused"]),
};

impl Rules for EarlyVoteRequest {
    fn waits_for_sync(&self, message: &Message) -> bool {
        Correct.waits_for_sync(message) && !matches!(message, Message::RequestVote { .. })
    }
}
