//! Answers on their way to the client.
//!
//! Many libraries send a whole pipeline before they read the first answer. So a connection goes on with the next
//! requests while the client does not read. What waits for the client takes memory from the budget of all connections.

use katakv_listener::bounds::{LINGER_SILENCE, WRITE_TIMEOUT};
use katakv_listener::capacity::budget::Share;
use katakv_listener::closing::linger;
use katakv_listener::error::ConnectionError;
use katakv_listener::exchange::Reader;
use katakv_platform::wait;
use katakv_wire::stream::WriteHalf;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

/// With more unsent bytes than this, the connection waits for the client, if that client reads.
const UNREAD_BYTES_MAX: usize = 1 << 20;

/// A client that has read nothing for this long may be busy sending.
const CLIENT_READ_WAIT: Duration = Duration::from_millis(10);

/// Some bytes of answers, and the memory that they take.
struct Part {
    bytes: Vec<u8>,
    memory: Option<Share>,
}

/// The queue of a connection's answers. Dropping it ends the writer once everything is written.
pub(super) struct Outbox {
    /// `None` tells the client that no more answers come.
    parts: mpsc::UnboundedSender<Option<Part>>,
    /// How many bytes the outbox has accepted, and how many of them are written. The end marker counts as one
    /// byte.
    taken: usize,
    written: watch::Receiver<usize>,
    /// The value of `written` when the client last read nothing for a while.
    stalled_at: Option<usize>,
    requests: Arc<AtomicU64>,
}

/// Returns an outbox for `writer`, and the future that writes its content.
pub(super) fn open(writer: WriteHalf) -> (Outbox, impl Future<Output = Result<(), ConnectionError>>) {
    let (parts, queue) = mpsc::unbounded_channel();
    let (progress, written) = watch::channel(0);
    let requests = Arc::<AtomicU64>::default();
    let outbox = Outbox {
        parts,
        taken: 0,
        written,
        stalled_at: None,
        requests: Arc::clone(&requests),
    };
    (outbox, write(writer, queue, progress, requests))
}

impl Outbox {
    /// Queues a part. It goes out at once if the client reads.
    pub(super) fn put(&mut self, bytes: Vec<u8>, memory: Option<Share>) {
        self.taken += bytes.len();
        // Sending fails only if the writer has ended, and the connection with it.
        let _ = self.parts.send(Some(Part { bytes, memory }));
    }

    /// Closes this end after the answers that are queued, and waits until the connection can be dropped
    /// without losing them. Further requests are discarded.
    pub(super) async fn close(mut self, requests: &mut Reader) {
        self.taken += 1;
        let _ = self.parts.send(None);
        let mut discarded = tokio::io::sink();
        tokio::select! {
            biased;
            _ = self.written.wait_for(|written| *written == self.taken) => {}
            _ = tokio::io::copy_buf(requests, &mut discarded) => return,
        }
        linger(requests, LINGER_SILENCE).await;
    }

    /// How many queued bytes have not been written yet.
    pub(super) fn unwritten_bytes(&self) -> usize {
        self.taken - *self.written.borrow()
    }

    /// Waits until more bytes are written, but no longer than `most`.
    pub(super) async fn wait_for_progress(&mut self, most: Duration) {
        if let Ok(Err(_)) = timeout(most, self.written.changed()).await {
            // The writer has ended, and the connection ends with it.
            sleep(most).await;
        }
    }

    /// Waits while the client has much left to read, unless it is still sending.
    pub(super) async fn wait_for_client(&mut self, requests: &mut Reader) {
        let mut may_send = true;
        while self.unwritten_bytes() > UNREAD_BYTES_MAX {
            let written = *self.written.borrow_and_update();
            let has_read = if self.stalled_at == Some(written) {
                tokio::select! {
                    biased;
                    more = requests.fill_buf(), if may_send => {
                        may_send = more.is_ok_and(|more| !more.is_empty());
                        if may_send {
                            return;
                        }
                        continue;
                    }
                    changed = self.written.changed() => changed,
                }
            } else if let Ok(changed) = timeout(CLIENT_READ_WAIT, self.written.changed()).await {
                changed
            } else {
                self.stalled_at = Some(written);
                continue;
            };
            if has_read.is_err() {
                // The writer has ended, and the connection ends with it.
                return;
            }
        }
    }

    /// Records that the client has sent a request, which keeps a blocked write from timing out.
    pub(super) fn client_has_sent(&self) {
        self.requests.fetch_add(1, Ordering::Relaxed);
    }
}

async fn write(
    mut writer: WriteHalf,
    mut queue: mpsc::UnboundedReceiver<Option<Part>>,
    progress: watch::Sender<usize>,
    requests: Arc<AtomicU64>,
) -> Result<(), ConnectionError> {
    while let Some(part) = queue.recv().await {
        let Some(Part { bytes, memory }) = part else {
            // The shutdown waits until the system has sent the answers, and fails if the client has left.
            let _ = writer.shutdown().await;
            progress.send_modify(|total| *total += 1);
            continue;
        };
        let mut rest = &bytes[..];
        while !rest.is_empty() {
            let before = requests.load(Ordering::Relaxed);
            match wait::timeout(WRITE_TIMEOUT, pin!(writer.write(rest))).await {
                Ok(written) => {
                    let written = written?;
                    if written == 0 {
                        return Err(io::Error::from(io::ErrorKind::WriteZero).into());
                    }
                    rest = &rest[written..];
                    // Only a client that reads counts as making progress.
                    memory.iter().for_each(Share::progress);
                    progress.send_modify(|total| *total += written);
                }
                // The client is still sending requests, so keep waiting.
                Err(_) if requests.load(Ordering::Relaxed) > before => {}
                Err(_) => return Err(ConnectionError::WriteTimeout),
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[tokio::test(start_paused = true)]
    async fn a_client_that_reads_nothing_has_time_for_as_long_as_it_sends() {
        let (_client, server) = tokio::io::duplex(10);
        let (mut outbox, writing) = open(Box::new(server));
        outbox.put(vec![0; 100], None);
        let sending = async {
            for _ in 0..10 {
                sleep(WRITE_TIMEOUT / 2).await;
                outbox.client_has_sent();
            }
        };
        tokio::pin!(writing);
        tokio::select! {
            ended = &mut writing => panic!("{ended:?}"),
            () = sending => {}
        }
        let ended = timeout(3 * WRITE_TIMEOUT, writing).await;
        assert_matches!(ended, Ok(Err(ConnectionError::WriteTimeout)));
    }
}
