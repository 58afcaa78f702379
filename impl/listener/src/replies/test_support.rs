//! Queues without a connection, for tests here and in the crates above.

use super::*;
use crate::capacity::counters::{Bound, BoundCounters};
use std::time::Duration;

/// A queue with so many places, and with memory for so many bytes.
pub(super) fn queue_of(places: usize, bytes_max: usize) -> (Permits, Replies) {
    let connection = Arc::new(ConnectionHandle::new(([127, 0, 0, 1], 1).into()));
    let (max, counters) = ((bytes_max, bytes_max), BoundCounters::default());
    let budget = Budget::new(Bound::UnreadReplies, max, Duration::MAX, counters);
    queue(places, &connection, &budget)
}

impl ReplyPermit {
    /// A place of its own with memory for so many bytes, and what takes the reply out of it.
    pub fn alone(bytes_max: usize) -> (ReplyPermit, impl FnMut() -> Option<ClientReply>) {
        let (mut permits, mut replies) = queue_of(1, bytes_max);
        (permits.take(1), move || Some(replies.try_next()?.frame.reply))
    }
}
