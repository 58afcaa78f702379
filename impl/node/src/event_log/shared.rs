//! What the recorders of one node share: the events of all workers in one order, and the file.
//!
//! A worker adds an iteration as a whole before its messages leave. So if a peer reacts to a message, both
//! the peer's reaction and what follows from it are added later. Therefore `validate` can read the files of
//! all nodes side by side, and never has to wait for an event that is behind the one which waits.

use super::event::{End, Event};
use super::file::EventLogWriter;
use katakv_codec as codec;
use katakv_platform::{Outlet, sizes};
use katakv_storage::blocks;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{io, mem};
use tokio::time::Instant;

/// The size at which a block is written.
const BLOCK_BYTES: usize = 128 << 10;
/// How many bytes may be queued for the file. Beyond this, recording ends, so that no worker has to wait.
const WAITING_BYTES_MAX: usize = 64 << 20;
/// How long a node that ends waits for the file.
const LAST_BLOCKS_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(crate) struct SharedLog(Mutex<State>);

#[derive(Debug)]
struct State {
    /// How many more bytes the files may take.
    left: u64,
    /// The next block.
    block: Vec<u8>,
    flushed_at: Instant,
    /// No more events are accepted.
    ended: bool,
    file: Outlet,
    /// A write has failed.
    has_failed: Arc<AtomicBool>,
}

impl SharedLog {
    /// Creates a log that may write `left` more bytes.
    pub(crate) fn new(mut writer: EventLogWriter, left: u64) -> io::Result<SharedLog> {
        let has_failed = Arc::<AtomicBool>::default();
        let failed = Arc::clone(&has_failed);
        let write = move |block: &[u8]| {
            if !failed.load(Ordering::Relaxed)
                && let Err(error) = writer.block(block)
            {
                tracing::error!(%error, "recording ends: cannot write to the file");
                failed.store(true, Ordering::Relaxed);
            }
        };
        Ok(SharedLog(Mutex::new(State {
            left,
            block: Vec::new(),
            flushed_at: Instant::now(),
            ended: false,
            file: Outlet::new("recorder", WAITING_BYTES_MAX, write)?,
            has_failed,
        })))
    }

    /// Adds a whole iteration. Returns `false` if recording has ended, now or before.
    pub(super) fn push(&self, iteration: &[u8]) -> bool {
        let mut state = self.0.lock();
        state.push(iteration);
        !state.ended
    }

    /// All recorders have stopped in good order.
    pub(super) fn stop(self) {
        self.0.lock().end(End::Stopped);
    }

    /// Adds the events that led to a failure. Nothing follows them, so the file looks as if the node had been
    /// killed.
    pub(super) fn fail(&self, last: &[u8]) {
        let mut state = self.0.lock();
        state.push(last);
        state.ended = true;
    }
}

impl State {
    fn push(&mut self, iteration: &[u8]) {
        if self.ended || iteration.is_empty() {
            return;
        }
        // Counts a block for each iteration, although several share one.
        let bytes = blocks::HEADER_BYTES + iteration.len() as u64;
        let Some(left) = self.left.checked_sub(bytes) else {
            return self.end(End::Limit);
        };
        self.left = left;
        self.block.extend_from_slice(iteration);
        if self.block.len() >= BLOCK_BYTES || self.flushed_at.elapsed() >= sizes().events_unwritten_max {
            self.flush();
        }
    }

    /// Adds the last event of the file.
    fn end(&mut self, end: End) {
        if self.ended {
            return;
        }
        if end != End::Stopped {
            tracing::warn!(reason = %end, "recording ends");
        }
        codec::encode_into(&mut self.block, &Event::Ended(end));
        self.flush();
        self.ended = true;
    }

    fn flush(&mut self) {
        self.flushed_at = Instant::now();
        if !self.file.push(mem::take(&mut self.block)) {
            tracing::error!("recording ends: the file does not keep up");
            self.ended = true;
        }
        self.ended |= self.has_failed.load(Ordering::Relaxed);
    }
}

/// Writes what the last recorder has left.
impl Drop for SharedLog {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        if !state.block.is_empty() {
            state.flush();
        }
        state.file.drain(LAST_BLOCKS_TIMEOUT);
    }
}
