//! The calls of one connection: the requests that wait to be sent, and those that wait for a reply.

use super::IN_FLIGHT_MAX;
use crate::stream::inflow::Inflow;
use crate::timeout::Timeout;
use crate::wire::frame::FRAME_BYTES_MAX;
use crate::wire::{BootstrapId, ClientReply, ServerFrame, progress};
use katakv_platform::wait::Waiter;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::mem;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

/// Why a request got no reply.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// There is no connection. The request was not executed: ask another node, or later.
    #[error("cannot connect: {0}")]
    Unreachable(String),
    /// As [`CallError::Unreachable`], because the host name was not resolved.
    #[error("cannot connect: {0}")]
    Unresolved(String),
    /// The request is larger than a frame may be.
    #[error("a frame of {bytes} bytes is too large; {FRAME_BYTES_MAX} are allowed")]
    TooLarge {
        /// The size of the request's frame.
        bytes: usize,
    },
    /// The connection broke or carried an invalid frame. Unless `sent`, ask another node.
    #[error("the connection broke: {why}")]
    Broken {
        /// Whether the request may have been executed.
        sent: bool,
        /// What happened to the connection.
        why: String,
    },
    /// No reply came in time. Unless `sent`, ask another node.
    #[error("no reply within {} ms", within.as_millis())]
    TimedOut {
        /// Whether the request may have been executed.
        sent: bool,
        /// The timeout.
        within: Duration,
    },
}

impl CallError {
    /// Whether the request may have been executed.
    pub fn maybe_applied(&self) -> bool {
        match self {
            CallError::Unreachable(_) | CallError::Unresolved(_) | CallError::TooLarge { .. } => false,
            CallError::Broken { sent, .. } | CallError::TimedOut { sent, .. } => *sent,
        }
    }
}

/// The channel that passes a reply to its call.
type ReplySender = oneshot::Sender<Result<ClientReply, CallError>>;

/// The calls of one connection that wait for their replies.
#[derive(Debug, Default)]
pub(crate) struct PendingCalls {
    state: Mutex<State>,
    pub(crate) inflow: Inflow,
}

#[derive(Debug, Default)]
struct State {
    next: u64,
    /// How many [`Call`]s there are.
    calls: usize,
    /// The frames that wait for the writer.
    unsent: BTreeMap<u64, (Vec<u8>, ReplySender)>,
    /// The requests that the writer has begun to write: at most [`IN_FLIGHT_MAX`].
    sent: BTreeMap<u64, ReplySender>,
    writer: Waiter,
    broken: Option<String>,
    /// Whether the other end has shown that it speaks this version, or is being asked about that.
    is_version_checked: bool,
    /// When the last sign of progress arrived.
    sign_at: Option<Instant>,
    /// The bootstrap that the other end named last. The outer option is `None` until it sends such a frame.
    bootstrap: Option<Option<BootstrapId>>,
}

impl State {
    fn can_send(&self) -> bool {
        !self.unsent.is_empty() && self.sent.len() < IN_FLIGHT_MAX
    }

    fn wake_writer(&mut self) {
        if self.can_send() {
            self.writer.wake();
        }
    }

    /// Forgets a request that was sent.
    fn finish(&mut self, id: u64) -> Option<ReplySender> {
        let sender = self.sent.remove(&id);
        self.wake_writer();
        sender
    }
}

impl PendingCalls {
    /// Creates the empty set of calls for a connection whose first request has this `id`.
    pub(crate) fn beginning_at(id: u64) -> PendingCalls {
        let calls = PendingCalls::default();
        calls.state.lock().next = id;
        calls
    }

    /// Whether the other end has sent a sign of progress.
    pub(crate) fn has_had_sign(&self) -> bool {
        self.state.lock().sign_at.is_some()
    }

    /// Whether the other end has shown that it is newer than 0.9.0, which names no bootstrap.
    pub(crate) fn is_after_0_9_0(&self) -> bool {
        self.state.lock().bootstrap.is_some()
    }

    /// When the calls last made progress: the other end sent a sign of progress, or replies were arriving
    /// over a slow link.
    fn progress_at(&self) -> Option<Instant> {
        self.inflow.backlog_at().max(self.state.lock().sign_at)
    }

    /// Begins a call. If there are too many, its request waits for earlier ones.
    pub(crate) fn begin(self: &Arc<Self>) -> Call {
        self.begin_locked(&mut self.state.lock())
    }

    /// Begins a call, if its request can be sent at once.
    pub(crate) fn try_begin(self: &Arc<Self>) -> Option<Call> {
        let mut state = self.state.lock();
        (state.calls < IN_FLIGHT_MAX).then(|| self.begin_locked(&mut state))
    }

    fn begin_locked(self: &Arc<Self>, state: &mut State) -> Call {
        let calls = Arc::clone(self);
        let id = state.next;
        state.next += 1;
        state.calls += 1;
        Call { calls, id }
    }

    /// Waits until a request can be sent. Returns whether there are other calls, too.
    pub(crate) async fn wait_for_request(&self) -> bool {
        poll_fn(|context| {
            let mut state = self.state.lock();
            match state.can_send() {
                true => Poll::Ready(state.calls > 1),
                false => state.writer.wait(context),
            }
        })
        .await
    }

    /// Takes the frames that can be sent, oldest first, until they have at least `bytes` bytes. From then on
    /// they count as sent.
    pub(crate) fn take_frames(&self, bytes: usize) -> Vec<u8> {
        let (mut state, mut frames) = (self.state.lock(), Vec::new());
        while frames.len() < bytes
            && state.can_send()
            && let Some((id, (frame, sender))) = state.unsent.pop_first()
        {
            state.sent.insert(id, sender);
            match frames.is_empty() {
                true => frames = frame,
                false => frames.extend(frame),
            }
        }
        frames
    }

    /// Passes a reply to its call, or drops it if the call was given up. A reply to a request that was never
    /// made is an error.
    pub(crate) fn deliver_reply(&self, mut frame: ServerFrame) -> Result<(), String> {
        let mut state = self.state.lock();
        if frame.id >= state.next {
            return Err(format!("a reply to request {}, which was never made", frame.id));
        }
        state.is_version_checked = true;
        if frame.id == progress::SIGN {
            state.sign_at = Some(Instant::now());
        }
        match &mut frame.reply {
            ClientReply::Partition(response) => response.bootstrap = state.bootstrap.flatten(),
            ClientReply::Bootstrap(bootstrap) => state.bootstrap = Some(*bootstrap),
            _ => {}
        }
        let sender = state.finish(frame.id);
        drop(state);
        if let Some(sender) = sender {
            let _ = sender.send(Ok(frame.reply));
        }
        Ok(())
    }

    /// Fails every call because the connection broke. The first reason is kept.
    pub(crate) fn fail(&self, why: &str) {
        self.fail_calls(why, true);
    }

    /// Fails every call as not executed, because the other end has said that it executed none of them.
    pub(crate) fn reject_all(&self, why: &str) {
        self.fail_calls(why, false);
    }

    fn fail_calls(&self, why: &str, may_have_applied: bool) {
        let mut state = self.state.lock();
        let why = state.broken.get_or_insert_with(|| why.to_owned()).clone();
        let sent = mem::take(&mut state.sent).into_values();
        let unsent = mem::take(&mut state.unsent).into_values();
        let sent = sent.map(|sender| (sender, may_have_applied));
        for (sender, sent) in sent.chain(unsent.map(|(_, sender)| (sender, false))) {
            let why = why.clone();
            let _ = sender.send(Err(CallError::Broken { sent, why }));
        }
    }

    /// Whether the caller should probe the other end's version, because no reply has ever come. Returns
    /// `true` at most once.
    pub(crate) fn claim_version_probe(&self) -> bool {
        !mem::replace(&mut self.state.lock().is_version_checked, true)
    }

    /// Whether the connection still works.
    pub(crate) fn is_open(&self) -> bool {
        self.state.lock().broken.is_none()
    }
}

/// One request and its reply. Dropping the call abandons the request.
#[derive(Debug)]
pub(crate) struct Call {
    calls: Arc<PendingCalls>,
    /// The number of the request.
    pub(crate) id: u64,
}

impl Call {
    /// Queues `frame` for the writer, and waits for the reply.
    pub(crate) async fn send(self, frame: Vec<u8>, timeout: Timeout) -> Result<ClientReply, CallError> {
        let (sender, mut reply) = oneshot::channel();
        {
            let mut state = self.calls.state.lock();
            if let Some(why) = state.broken.clone() {
                return Err(CallError::Broken { sent: false, why });
            }
            state.unsent.insert(self.id, (frame, sender));
            state.wake_writer();
        }
        let (mut end, mut within) = timeout.reply_deadline(Instant::now());
        loop {
            if let Ok(reply) = timeout_at(end, &mut reply).await {
                return reply.expect("only the end of this call drops its sender");
            }
            match self.calls.progress_at().map(|at| timeout.reply_deadline(at)) {
                Some(later) if later.0 > end => (end, within) = later,
                _ => break,
            }
        }
        // A request that is still unsent here will never be sent, because the writer takes the same lock.
        let sent = self.calls.state.lock().unsent.remove(&self.id).is_none();
        Err(CallError::TimedOut { sent, within })
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        let mut state = self.calls.state.lock();
        state.calls -= 1;
        state.unsent.remove(&self.id);
        state.finish(self.id);
    }
}

#[cfg(test)]
mod tests;
