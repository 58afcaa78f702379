//! What a replica has claimed to have on its disk, as a peer has recorded it.

use crate::{EntryId, Epoch};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A replica's last vote and acknowledgement to one peer. Each was on the replica's disk before it was sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PeerClaim {
    /// The epoch in which the replica made the claim.
    pub epoch: Epoch,
    /// Whether the replica voted in that epoch, as far as the peer knows.
    pub voted: bool,
    /// The highest entry that the replica's disk had, in that epoch or an earlier one.
    pub durable: EntryId,
}

impl PeerClaim {
    /// Merges a claim of the same epoch or a later one into this one.
    pub(crate) fn add(&mut self, later: PeerClaim) {
        *self = PeerClaim {
            voted: later.voted || (self.voted && self.epoch == later.epoch),
            durable: self.durable.max(later.durable),
            ..later
        };
    }
}

/// `in e2 a vote, durable up to e2:7`.
impl fmt::Display for PeerClaim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let vote = if self.voted { "a vote, " } else { "" };
        write!(f, "in {} {vote}durable up to {}", self.epoch, self.durable)
    }
}
