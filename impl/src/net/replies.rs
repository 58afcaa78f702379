//! The queue of replies of one connection.
//!
//! A request reserves a place in the queue when it is read. So a reply never waits for room, and a client
//! that does not read its replies is not read from. Replies with values also take memory from a budget that
//! all connections share.

use super::capacity::budget::{Budget, Share};
use super::handle::ConnectionHandle;
use crate::wire::{ClientReply, ServerFrame};
use std::sync::Arc;
use tokio::sync::mpsc::OwnedPermit;

/// A reply in the queue. It holds its memory until it is sent.
pub(crate) struct QueuedReply {
    pub(super) frame: ServerFrame,
    pub(super) memory: Option<Share>,
}

/// The place of the one reply that a request gets.
pub(crate) struct ReplyPermit {
    pub(super) id: u64,
    pub(super) place: OwnedPermit<QueuedReply>,
    pub(super) connection: Arc<ConnectionHandle>,
    pub(super) budget: Arc<Budget>,
}

impl ReplyPermit {
    /// Whether there is memory for a reply with a value.
    pub(crate) fn has_room(&self) -> bool {
        self.budget.has_room(&self.connection)
    }

    /// Queues the reply, or `busy` if there is no memory for it.
    pub(crate) fn send(self, reply: ClientReply, busy: impl FnOnce() -> ClientReply) {
        let (reply, memory) = match reply.bytes() {
            // The number of places bounds these.
            0 => (reply, None),
            bytes => match self.budget.take(&self.connection, bytes) {
                Some(memory) => (reply, Some(memory)),
                None => (busy(), None),
            },
        };
        let frame = ServerFrame { id: self.id, reply };
        self.place.send(QueuedReply { frame, memory });
    }
}

#[cfg(test)]
impl ReplyPermit {
    /// A place of its own with memory for so many bytes, and what takes the reply out of it.
    pub(crate) fn alone(bytes_max: usize) -> (ReplyPermit, impl FnMut() -> Option<ClientReply>) {
        use super::capacity::counters::{Bound, BoundCounters};
        use std::time::Duration;
        let (sender, mut replies) = tokio::sync::mpsc::channel(1);
        let max = (bytes_max, bytes_max);
        let permit = ReplyPermit {
            id: 1,
            place: sender.try_reserve_owned().expect("the queue is empty"),
            connection: Arc::new(ConnectionHandle::new(([127, 0, 0, 1], 1).into())),
            budget: Budget::new(
                Bound::UnreadReplies,
                max,
                Duration::ZERO,
                BoundCounters::default(),
            ),
        };
        let reply = move || {
            let queued: QueuedReply = replies.try_recv().ok()?;
            Some(queued.frame.reply)
        };
        (permit, reply)
    }
}
