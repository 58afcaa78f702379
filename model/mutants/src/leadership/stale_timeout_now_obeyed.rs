//! A replica obeys a `TimeoutNow` from a leader that has been replaced.

use crate::{CaughtBy, Mutant};
use katakv_core::{Epoch, Message, Rules};

struct StaleTimeoutNowObeyed;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "stale-timeout-now-obeyed",
    description: "a replica campaigns when the leader of an earlier epoch tells it to",
    source: "Raft §5.1",
    scope: "transfers-and-elections",
    rules: &StaleTimeoutNowObeyed,
    caught_by: CaughtBy::Properties(&["only the leader transfers leadership"]),
};

impl Rules for StaleTimeoutNowObeyed {
    fn ignores_stale_epoch(&self, message: &Message, own: Epoch) -> bool {
        message.epoch() < own && !matches!(message, Message::TimeoutNow { .. })
    }
}
