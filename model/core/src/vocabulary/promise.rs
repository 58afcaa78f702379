//! What a replica has promised to a peer, as the peer remembers it.

use crate::{EntryId, Epoch};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The last promises of a replica to one peer. The replica had each of them on its disk before it sent it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Promise {
    /// The epoch in which the replica made the promises.
    pub epoch: Epoch,
    /// Whether the replica voted in that epoch, as far as the peer knows.
    pub voted: bool,
    /// The highest entry that the replica's disk had, in that epoch or an earlier one.
    pub durable: EntryId,
}

impl Promise {
    /// Merges a promise of the same epoch or a later one into this one.
    pub(crate) fn add(&mut self, later: Promise) {
        *self = Promise {
            voted: later.voted || (self.voted && self.epoch == later.epoch),
            durable: self.durable.max(later.durable),
            ..later
        };
    }
}

/// `in e2 a vote, durable up to e2:7`.
impl fmt::Display for Promise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let vote = if self.voted { "a vote, " } else { "" };
        write!(f, "in {} {vote}durable up to {}", self.epoch, self.durable)
    }
}
