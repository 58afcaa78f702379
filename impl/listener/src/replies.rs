//! The queue of replies of one connection.
//!
//! A request reserves a slot in the queue when it is read. So a reply never waits for room, and a client that
//! does not read its replies is not read from. Replies with values also take memory from a budget that all
//! connections share, except a small reply that finds the writer idle.
//!
//! The queue also holds at most one [sign of progress](progress), which needs no slot. Neither does the frame
//! that names the bootstrap of the next response.

use super::bounds::SMALL_REPLY_BYTES_MAX;
use super::capacity::budget::{Budget, Share};
use super::handle::ConnectionHandle;
use katakv_platform::wait::Waiter;
use katakv_wire::wire::{BootstrapId, ClientReply, ServerFrame, progress};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;

/// The capacity that an empty queue keeps, in replies. It is small, because many connections may be idle.
const EMPTY_QUEUE_CAPACITY: usize = 16;

/// A reply in the queue. It holds its memory until it is sent.
pub(super) struct QueuedReply {
    pub(super) frame: ServerFrame,
    pub(super) memory: Option<Share>,
}

struct Queue {
    connection: Arc<ConnectionHandle>,
    budget: Arc<Budget>,
    places: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    replies: VecDeque<QueuedReply>,
    /// How many requests have a slot, but no reply yet.
    unanswered: usize,
    reader: Waiter,
    writer: Waiter,
    /// Whether a reply was queued since the writer last had nothing to do.
    is_writer_busy: bool,
    /// Whether the client has asked for signs of progress, and whether one is to be sent.
    wants_signs: bool,
    is_sign_due: bool,
    /// The bootstrap id that was last sent to the client. The outer `None` means that nothing was sent yet.
    bootstrap: Option<Option<BootstrapId>>,
    has_reader_ended: bool,
    has_writer_ended: bool,
}

/// Creates a queue with `places` slots. Returns its ends for the request reader and for the reply writer.
pub(super) fn queue(
    places: usize,
    connection: &Arc<ConnectionHandle>,
    budget: &Arc<Budget>,
) -> (Permits, Replies) {
    let queue = Arc::new(Queue {
        connection: Arc::clone(connection),
        budget: Arc::clone(budget),
        places,
        state: Mutex::default(),
    });
    (Permits(Arc::clone(&queue)), Replies(queue))
}

/// Reserves a slot in the queue for each request. Drop it when no more requests are read.
pub(super) struct Permits(Arc<Queue>);

impl Permits {
    /// Waits until a slot is free.
    pub(super) async fn wait_for_room(&mut self) {
        poll_fn(|context| {
            let mut state = self.0.state.lock();
            match state.unanswered + state.replies.len() < self.0.places {
                true => Poll::Ready(()),
                false => state.reader.wait(context),
            }
        })
        .await;
    }

    /// A request with this `id` is arriving. If the id asks for signs of progress, the first sign tells the client that it
    /// will get them.
    pub(super) fn note_id(&mut self, id: u64) {
        self.0.state.lock().note_id(id);
    }

    /// Returns a sender of signs of progress for this connection.
    pub(super) fn progress_sender(&self) -> ProgressSender {
        ProgressSender(Arc::clone(&self.0))
    }

    /// Reserves a free slot for the reply to the request `id`.
    pub(super) fn take(&mut self, id: u64) -> ReplyPermit {
        let mut state = self.0.state.lock();
        state.note_id(id);
        state.unanswered += 1;
        let queue = Some(Arc::clone(&self.0));
        ReplyPermit { id, queue }
    }
}

impl Drop for Permits {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        state.has_reader_ended = true;
        state.writer.wake();
    }
}

/// Sends signs of progress, if the client has asked for them.
pub(super) struct ProgressSender(Arc<Queue>);

impl ProgressSender {
    /// Sends a sign of progress, because the bytes of a request are arriving.
    pub(super) fn send(&self) {
        self.0.state.lock().sign();
    }

    /// Sends a sign of progress if any request is waiting for its reply.
    pub(super) fn send_if_awaited(&self) {
        let mut state = self.0.state.lock();
        if state.unanswered > 0 {
            state.sign();
        }
    }
}

/// The writer's end of the queue, which yields the oldest reply first. Dropping it drops the queued replies.
pub(super) struct Replies(Arc<Queue>);

impl Replies {
    /// Waits for a reply. `None` when every request is answered, and no more can come.
    pub(super) async fn next(&mut self) -> Option<QueuedReply> {
        poll_fn(|context| {
            let mut state = self.0.state.lock();
            match state.pop() {
                None if !state.has_reader_ended || state.unanswered > 0 => {
                    state.is_writer_busy = false;
                    state.writer.wait(context)
                }
                next => Poll::Ready(next),
            }
        })
        .await
    }

    /// The next reply, if one is queued.
    pub(super) fn try_next(&mut self) -> Option<QueuedReply> {
        self.0.state.lock().pop()
    }
}

impl Drop for Replies {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        state.has_writer_ended = true;
        state.replies = VecDeque::new();
    }
}

impl State {
    fn note_id(&mut self, id: u64) {
        if !self.wants_signs && progress::asks_for_signs(id) {
            self.wants_signs = true;
            self.sign();
        }
    }

    fn sign(&mut self) {
        if self.wants_signs {
            self.is_sign_due = true;
            self.writer.wake();
        }
    }

    fn pop(&mut self) -> Option<QueuedReply> {
        if std::mem::take(&mut self.is_sign_due) {
            let frame = progress::sign();
            let memory = None;
            return Some(QueuedReply { frame, memory });
        }
        if let ServerFrame {
            id,
            reply: ClientReply::Partition(response),
        } = &self.replies.front()?.frame
            && self.bootstrap != Some(response.bootstrap)
            && progress::asks_for_bootstrap(*id)
        {
            self.bootstrap = Some(response.bootstrap);
            let id = progress::SIGN;
            let reply = ClientReply::Bootstrap(response.bootstrap);
            let frame = ServerFrame { id, reply };
            let memory = None;
            return Some(QueuedReply { frame, memory });
        }
        let reply = self.replies.pop_front()?;
        if self.replies.is_empty() {
            // Clearing also makes the next reply use the first slot again, which is in the CPU cache.
            self.replies.clear();
            self.replies.shrink_to(EMPTY_QUEUE_CAPACITY);
        }
        self.reader.wake();
        Some(reply)
    }
}

/// The queue slot for the one reply that a request gets. Dropping the permit frees the slot.
pub struct ReplyPermit {
    id: u64,
    /// `None` once the reply has taken the slot.
    queue: Option<Arc<Queue>>,
}

impl ReplyPermit {
    /// Whether there is memory for a reply with a value.
    pub fn has_room(&self) -> bool {
        let has_room = |queue: &Arc<Queue>| queue.budget.has_room(&queue.connection);
        self.queue.as_ref().is_some_and(has_room)
    }

    /// Tells the client that its requests make progress.
    pub fn send_sign(&self) {
        self.queue.iter().for_each(|queue| queue.state.lock().sign());
    }

    /// Queues the reply, or `busy` if there is no memory for it.
    pub fn send(mut self, reply: ClientReply, busy: impl FnOnce() -> ClientReply) {
        let queue = self.queue.take().expect("a permit is used once");
        let mut state = queue.state.lock();
        let (reply, memory) = match reply.bytes() {
            // The number of slots bounds the replies without values.
            0 => (reply, None),
            // The number of connections bounds the small replies that find the writer idle.
            ..=SMALL_REPLY_BYTES_MAX if !state.is_writer_busy => (reply, None),
            bytes => match queue.budget.take(&queue.connection, bytes) {
                Some(memory) => (reply, Some(memory)),
                None => (busy(), None),
            },
        };
        state.unanswered -= 1;
        if !state.has_writer_ended {
            let frame = ServerFrame { id: self.id, reply };
            state.is_writer_busy = true;
            state.replies.push_back(QueuedReply { frame, memory });
            state.writer.wake();
        }
    }
}

impl Drop for ReplyPermit {
    fn drop(&mut self) {
        if let Some(queue) = &self.queue {
            let mut state = queue.state.lock();
            state.unanswered -= 1;
            state.reader.wake();
            state.writer.wake();
        }
    }
}

#[cfg(any(test, feature = "test-support"))]
mod test_support;
#[cfg(test)]
mod tests;
