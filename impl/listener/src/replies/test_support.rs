//! Queues without a connection, for tests here and in the crates above.

use super::*;
use crate::capacity::counters::{Bound, BoundCounters};
use std::time::Duration;

/// Creates a queue with `places` slots and a memory budget of `bytes_max`.
pub(super) fn queue_of(places: usize, bytes_max: usize) -> (Permits, Replies) {
    let connection = Arc::new(ConnectionHandle::new(([127, 0, 0, 1], 1).into()));
    let max = (bytes_max, bytes_max);
    let counters = BoundCounters::default();
    let budget = Budget::new(Bound::UnreadReplies, max, Duration::MAX, counters);
    queue(places, &connection, &budget)
}

impl ReplyPermit {
    /// Returns a permit for a new queue with one slot and a memory budget of `bytes_max`, and a function that
    /// takes the reply out of that queue.
    pub fn alone(bytes_max: usize) -> (ReplyPermit, impl FnMut() -> Option<ClientReply>) {
        let (mut permits, mut replies) = queue_of(1, bytes_max);
        (permits.take(1), move || Some(replies.try_next()?.frame.reply))
    }
}
