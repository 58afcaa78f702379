//! A follower accepts an append from a leader that has been replaced. It then follows two leaders, and the
//! old one counts its reply as a copy.

use crate::{CaughtBy, Mutant};
use katakv_core::{Epoch, Message, Rules};

struct StaleEpochHeard;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "stale-epoch-heard",
    description: "a replica accepts an append from the leader of an earlier epoch, and takes it for the leader of its own",
    source: "Raft §5.1; figure 2, step 1 of AppendEntries",
    scope: "takeover",
    rules: &StaleEpochHeard,
    caught_by: CaughtBy::Properties(&[
        "no valid message is refused",
        "leader completeness",
        "quorum acknowledgements durable",
    ]),
};

impl Rules for StaleEpochHeard {
    fn ignores_stale_epoch(&self, message: &Message, own: Epoch) -> bool {
        message.epoch() < own && !matches!(message, Message::Append { .. })
    }
}
