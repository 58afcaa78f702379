//! The loop that serves a Redis client's connection.
//!
//! A client that gives up may write the same keys anew through another connection. So the rest of its
//! pipeline must not be executed later: it fails at once after a timeout, and is dropped when the client
//! turns out to have left. On a connection that users share, `commands/timeouts.rs` decides whose requests
//! that affects.

mod dispatch;
mod with_token;

use super::Gateway;
use super::outbox::{self, Outbox};
use super::request::{self, ReadError, Request};
use crate::answer::Answer;
use crate::commands::info::GaugeGuard;
use crate::commands::keyspace::CLIENT_PROBE_INTERVAL;
use crate::commands::sessions::split_token;
use crate::commands::state::Connection;
use futures_util::FutureExt;
use katakv_core::Bytes;
use katakv_listener::bounds::{
    FRAME_PART_BYTES, HELLO_TIMEOUT, ROOM_CHECK_INTERVAL, STOP_PATIENCE, WRITE_TIMEOUT,
};
use katakv_listener::capacity::Place;
use katakv_listener::capacity::budget::Share;
use katakv_listener::error::ConnectionError;
use katakv_listener::exchange::{READ_BYTES, Reader, WRITE_BYTES};
use katakv_listener::handle::ConnectionHandle;
use katakv_platform::wait;
use katakv_wire::stream::{self, ReadHalf, Socket};
use std::collections::VecDeque;
use std::future::pending;
use std::mem;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{self, AsyncBufReadExt, AsyncReadExt, AsyncWriteExt};
use tokio::task::{unconstrained, yield_now};
use tokio::time::{Instant, sleep, timeout};

/// How many requests of a connection are executed together.
const BATCH_REQUESTS_MAX: usize = 64;

/// The memory that a part of the output takes besides its bytes.
const PART_OVERHEAD_BYTES: usize = 128;

/// How many bytes are still read and discarded after a protocol error.
const DISCARDED_BYTES_MAX: u64 = 64 << 20;

/// How long a probe waits for the TCP reset from a client that has left. The short time applies in a pipeline
/// that is merely long. The long time applies if the client may well have given up: commands have taken long,
/// or it has closed its end.
const TCP_RESET_WAIT: Duration = Duration::from_millis(10);
const TCP_RESET_WAIT_AFTER_STALL: Duration = Duration::from_millis(200);

/// How long a stopping server goes on with a pipeline. Libraries resend an interrupted pipeline as a whole,
/// so finishing it is better. The time is limited because a client may never pause.
const PIPELINE_GRACE: Duration = Duration::from_secs(1);

impl Gateway {
    /// Whether the server has been stopping for so long that no command may begin.
    pub(crate) fn is_grace_over(&self) -> bool {
        self.closing.elapsed().is_some_and(|it| it >= PIPELINE_GRACE)
    }
}

/// Serves a client until it closes the connection, or sends something that ends it.
pub(super) async fn serve(
    socket: Socket,
    handle: Arc<ConnectionHandle>,
    place: Place,
    gateway: Arc<Gateway>,
) -> Result<(), ConnectionError> {
    let own_address = socket.local_addr()?;
    let accepting = stream::accept_anyone(socket, gateway.credentials.as_ref());
    let accepted = tokio::select! {
        biased;
        accepted = timeout(HELLO_TIMEOUT, accepting) => accepted,
        closed = handle.closing() => return Err(closed),
        () = gateway.closing.begun() => return Ok(()),
    };
    let ((reader, mut writer), own_name) = accepted.map_err(|_| ConnectionError::HelloTimeout)??;
    let Place::Taken(place) = place else {
        writer
            .write_all(b"-ERR max number of clients reached\r\n")
            .await?;
        return Err(ConnectionError::TooManyConnections);
    };
    gateway.statistics.connections.fetch_add(1, Ordering::Relaxed);
    let _client = GaugeGuard::of(&gateway.statistics.clients);
    let mut connection = Connection::new(
        Arc::clone(&gateway),
        Arc::clone(&handle),
        own_address,
        Arc::new(place),
    );
    connection.own_name = own_name;
    let activity = Arc::clone(&connection.activity);
    let mut patience = pin!(wait::seldom(until_client_delays_shutdown(&gateway, &activity)));
    let (outbox, writing) = outbox::open(writer);
    tokio::pin!(writing);
    let served = tokio::select! {
        biased;
        written = &mut writing => return written,
        served = connection.run(reader, outbox) => served,
        closed = wait::seldom(handle.closing()) => return Err(closed),
        () = &mut patience => return Ok(()),
    };
    tokio::select! {
        biased;
        written = writing => served.and(written),
        closed = handle.closing() => Err(closed),
        () = patience => served,
    }
}

/// Resolves when the server is stopping and the connection has executed no command for a while. The client is
/// then either not reading its answers, or not sending the rest of a request.
async fn until_client_delays_shutdown(gateway: &Gateway, activity: &AtomicU64) {
    gateway.closing.begun().await;
    loop {
        let before = activity.load(Ordering::Relaxed);
        sleep(STOP_PATIENCE).await;
        if before.is_multiple_of(2) && activity.load(Ordering::Relaxed) == before {
            return;
        }
    }
}

impl Connection {
    async fn run(&mut self, reader: ReadHalf, mut outbox: Outbox) -> Result<(), ConnectionError> {
        let gateway = Arc::clone(&self.gateway);
        let mut reader = Reader::with_capacity(READ_BYTES, reader);
        let mut output = Vec::new();
        // How many requests may be executed together. Large answers come one by one, or they would take much
        // memory.
        let mut together = 1;
        let mut silent_since = Instant::now();
        let mut closing = pin!(wait::seldom(gateway.closing.begun()));
        let mut grace_is_over = pin!(wait::seldom(async {
            gateway.closing.begun().await;
            sleep(PIPELINE_GRACE.saturating_sub(gateway.closing.elapsed().unwrap_or_default())).await;
        }));
        loop {
            let has_more = !reader.buffer().is_empty();
            let must_authenticate = self.must_authenticate();
            let read = async {
                let first = async {
                    if !has_more && (must_authenticate || !self.has_client_state()) {
                        let begun = timeout(gateway.capacity.idle_timeout, reader.fill_buf()).await;
                        begun.map_err(|_| ConnectionError::Idle)??;
                    }
                    request::read(&mut reader, must_authenticate, &self.handle, &gateway.capacity).await
                };
                let first = first.await;
                let most = if must_authenticate { 1 } else { together };
                request::read_together(first, most, &mut reader, &self.handle, &gateway.capacity).await
            };
            let (mut requests, end) = tokio::select! {
                biased;
                () = &mut closing, if !has_more => break,
                () = &mut grace_is_over => break,
                read = read => read,
            };
            if output.is_empty() {
                silent_since = Instant::now();
            }
            // While the requests of other users are executed, new ones arrive. So look for the pipeline's end now, too.
            if let Some(timeouts) = &mut self.timeouts {
                timeouts.is_drained = is_drained(&mut reader);
            }
            outbox.client_has_sent();
            gateway
                .statistics
                .commands
                .fetch_add(requests.len() as u64, Ordering::Relaxed);
            let is_large = self
                .answer_all(
                    &mut requests,
                    &mut outbox,
                    &mut output,
                    &mut reader,
                    &mut silent_since,
                )
                .await;
            if !requests.is_empty() && !self.quits {
                // The grace period is over.
                break;
            }
            // The pipeline ends once no further request has arrived.
            if self
                .timeouts
                .as_ref()
                .is_some_and(|it| it.is_drained || is_drained(&mut reader))
            {
                self.forget_timeouts();
            }
            if let Some(Err(ReadError::Protocol(why))) = &end {
                output.extend(format!("-ERR Protocol error: {why}\r\n").into_bytes());
                self.flush(&mut outbox, &mut output, &mut reader).await;
                // Discard the remaining input first. A client that is still sending reads the error
                // afterwards, and closing now would lose it.
                let rest = &mut (&mut reader).take(DISCARDED_BYTES_MAX);
                let mut discarded = io::sink();
                tokio::select! {
                    biased;
                    () = &mut closing => break,
                    _ = timeout(WRITE_TIMEOUT, io::copy(rest, &mut discarded)) => {}
                }
            }
            together = if is_large {
                1
            } else {
                BATCH_REQUESTS_MAX.min(2 * together)
            };
            let is_last = self.quits || end.is_some();
            // Send the replies to requests that have arrived together in one flush.
            if is_last || is_large || reader.buffer().is_empty() {
                self.flush(&mut outbox, &mut output, &mut reader).await;
            }
            if is_last {
                return match end {
                    Some(Err(ReadError::Connection(error))) => Err(error),
                    _ => Ok(()),
                };
            }
        }
        // The server stops. Each request that was executed gets its answer.
        self.flush(&mut outbox, &mut output, &mut reader).await;
        outbox.close(&mut reader).await;
        Ok(())
    }

    /// Answers requests until the client ends the connection, or the grace period of a stopping server is
    /// over. Returns whether the answers were large, in which case their first part has already been flushed.
    async fn answer_all(
        &mut self,
        requests: &mut VecDeque<Request>,
        outbox: &mut Outbox,
        output: &mut Vec<u8>,
        reader: &mut Reader,
        silent_since: &mut Instant,
    ) -> bool {
        // While this process works for a client, the client is not idle. Before it has authenticated, it counts as idle
        // whatever it sends, so that it cannot keep out others.
        let counts_as_idle = self.must_authenticate();
        let mut is_large = false;
        while !requests.is_empty() && !self.quits {
            if !counts_as_idle {
                self.place.keep();
            }
            self.has_unread = outbox.unwritten_bytes() > 0;
            let may_begin = tokens(requests).any(|token| self.may_be_other_user(token));
            if may_begin && self.timeouts.is_some() {
                Box::pin(self.survey_partitions()).await;
            }
            if may_begin && silent_since.elapsed() >= CLIENT_PROBE_INTERVAL {
                self.probe(outbox, output, reader).await;
                *silent_since = Instant::now();
            }
            if self.gateway.closing.elapsed().is_some() {
                // Flush now, because the process may end before the next command does.
                self.flush(outbox, output, reader).await;
            }
            if self.gateway.is_grace_over() {
                break;
            }
            self.activity.fetch_add(1, Ordering::Relaxed);
            let answers = self.answer_and_watch(requests, reader).await;
            self.end_if_revoked(&answers).await;
            self.end_if_of_earlier_cluster(&answers);
            self.activity.fetch_add(1, Ordering::Relaxed);
            if !counts_as_idle {
                self.place.progress();
            }
            for answer in answers {
                let mut parts = answer.parts();
                while parts.encode_next(self.protocol, output) {
                    if output.len() >= WRITE_BYTES {
                        is_large = true;
                        self.flush(outbox, output, reader).await;
                    }
                }
            }
            // Release the memory, since the output has copies of the values. Drop the list too, which may be
            // long.
            self.reply_memory = Vec::new();
        }
        is_large
    }

    /// Answers the first requests. If that takes long, this also watches for the end of the connection
    /// meanwhile.
    async fn answer_and_watch(
        &mut self,
        requests: &mut VecDeque<Request>,
        reader: &mut Reader,
    ) -> Vec<Answer> {
        let began = Instant::now();
        let may_have_left = Arc::clone(&self.may_have_left);
        may_have_left.store(false, Ordering::Relaxed);
        let tokens = Vec::from_iter(tokens(requests).map(Option::<&Bytes>::cloned));
        self.is_shared |= tokens.iter().any(Option::is_some);
        let watch = async {
            sleep(CLIENT_PROBE_INTERVAL).await;
            let _ = reader.fill_buf().await;
            may_have_left.store(true, Ordering::Relaxed);
            pending().await
        };
        let answers = tokio::select! {
            biased;
            answers = self.answer_first(requests) => answers,
            never = watch => never,
        };
        let took = began.elapsed();
        self.has_stalled = took >= CLIENT_PROBE_INTERVAL;
        self.note_timeouts(took, &tokens, &answers);
        answers
    }

    /// Checks that the client is still there, by sending the output in two parts. If the client has left, the
    /// first part causes a TCP reset, and writing the second ends the connection. Reading would not show
    /// that: a client may close its end and still wait for the answers.
    async fn probe(&self, outbox: &mut Outbox, output: &mut Vec<u8>, requests: &mut Reader) {
        let mut last = Vec::from_iter(output.pop());
        self.flush(outbox, output, requests).await;
        let has_closed = matches!(
            unconstrained(requests.fill_buf()).now_or_never(),
            Some(Ok([]) | Err(_))
        );
        sleep(if self.has_stalled || has_closed {
            TCP_RESET_WAIT_AFTER_STALL
        } else {
            TCP_RESET_WAIT
        })
        .await;
        self.flush(outbox, &mut last, requests).await;
        yield_now().await;
    }

    /// Sends the output, and waits if the client has much to read.
    ///
    /// Progress never depends on the memory budget, which this connection may hold itself. Without memory,
    /// the output goes in small parts, each once the previous part is written. So only the client can hold up
    /// a flush, and only until `WRITE_TIMEOUT`.
    async fn flush(&self, outbox: &mut Outbox, output: &mut Vec<u8>, requests: &mut Reader) {
        if output.is_empty() {
            return;
        }
        let mut sent = 0;
        while sent < output.len() {
            let rest = &output[sent..];
            let is_idle = outbox.unwritten_bytes() == 0;
            let is_free = is_idle && rest.len() <= FRAME_PART_BYTES;
            let budget = &self.gateway.capacity.unread_replies;
            let memory =
                (!is_free).then(|| budget.take_from_others(&self.handle, PART_OVERHEAD_BYTES + rest.len()));
            let memory = memory.flatten();
            if is_idle {
                // From here on this memory waits for the client to read, so it may be evicted.
                memory
                    .iter()
                    .chain(self.reply_memory.first())
                    .for_each(Share::progress);
            } else if memory.is_none() {
                outbox.wait_for_progress(ROOM_CHECK_INTERVAL).await;
                continue;
            }
            let length = if memory.is_some() {
                rest.len()
            } else {
                rest.len().min(FRAME_PART_BYTES)
            };
            let part = if length == output.len() {
                mem::take(output)
            } else {
                rest[..length].to_vec()
            };
            outbox.put(part, memory);
            sent += length;
        }
        *output = Vec::new();
        outbox.wait_for_client(requests).await;
    }
}

/// Whether every byte that has arrived is read.
fn is_drained(requests: &mut Reader) -> bool {
    unconstrained(requests.fill_buf()).now_or_never().is_none()
}

/// The token of each request that gets an answer, if it has one.
fn tokens(requests: &VecDeque<Request>) -> impl Iterator<Item = Option<&Bytes>> {
    let answered = requests.iter().filter(|request| !request.words.is_empty());
    answered.map(|request| split_token(&request.words).map(|(token, _)| token))
}

#[cfg(test)]
pub(crate) mod tests;
