//! The request names the end of a log that is not synced. A replica votes for it. The candidate crashes,
//! loses this end, and campaigns again in the same epoch. The vote, which is still in the network, elects it.

use crate::{Killer, Mutant};
use katakv_core::{Message, Rules, Sound};

struct EarlyVoteRequest;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "early-vote-request",
    description: "vote requests are sent before the candidate's own vote is synced",
    source: "found by this model",
    scope: "main",
    rules: &EarlyVoteRequest,
    killed_by: Killer::Properties(&["leader completeness"]),
};

impl Rules for EarlyVoteRequest {
    fn waits_for_sync(&self, message: &Message) -> bool {
        Sound.waits_for_sync(message) && !matches!(message, Message::RequestVote { .. })
    }
}
