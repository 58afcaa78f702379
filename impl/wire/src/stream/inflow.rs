//! Notices when bytes queue up on a slow link.
//!
//! On a fast link, a reader soon gets to the end of a frame and finds no further byte. If that has not happened for a while
//! although bytes keep coming, the link has a *backlog*: whatever the other end has sent since is waiting behind these
//! bytes. Nodes, routers and clients all take the bytes of a backlog as a sign of life, in place of the heartbeats and replies
//! that are late because of it.

use super::ReadHalf;
use parking_lot::Mutex;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncRead, BufReader, ReadBuf};
use tokio::sync::Notify;
use tokio::time::Instant;

/// A reader that has been behind for this long has a backlog. The backlog is noted again after each such
/// interval.
pub const BACKLOG_AFTER: Duration = Duration::from_millis(50);

/// Tracks when bytes arrive on one connection. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct Inflow(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    times: Mutex<InflowTimes>,
    backlog: Notify,
}

#[derive(Clone, Copy, Debug, Default)]
struct InflowTimes {
    heard: Option<Instant>,
    /// Since when the reader has been behind, or when the backlog was last noted.
    behind: Option<Instant>,
    backlog: Option<Instant>,
}

impl Inflow {
    /// Wraps `reader`, so that this `Inflow` sees the bytes that arrive.
    pub fn watch(&self, reader: ReadHalf) -> ReadHalf {
        let inflow = self.clone();
        Box::new(WatchedReader { reader, inflow })
    }

    /// Waits for the first byte of the next frame. Returns `false` if the connection has ended instead.
    pub async fn next_frame(&self, reader: &mut BufReader<ReadHalf>) -> io::Result<bool> {
        if reader.buffer().is_empty() {
            self.0.times.lock().behind = None;
        }
        Ok(!reader.fill_buf().await?.is_empty())
    }

    /// When the last byte arrived.
    pub fn heard_at(&self) -> Option<Instant> {
        self.0.times.lock().heard
    }

    /// When bytes of a backlog last arrived.
    pub fn backlog_at(&self) -> Option<Instant> {
        self.0.times.lock().backlog
    }

    /// Resolves when more bytes of a backlog have arrived. Only one task may wait for that.
    pub async fn backlog(&self) {
        self.0.backlog.notified().await;
    }

    fn note_bytes(&self) {
        let (now, mut times) = (Instant::now(), self.0.times.lock());
        times.heard = Some(now);
        if now - *times.behind.get_or_insert(now) >= BACKLOG_AFTER {
            times.behind = Some(now);
            times.backlog = Some(now);
            self.0.backlog.notify_one();
        }
    }
}

struct WatchedReader {
    reader: ReadHalf,
    inflow: Inflow,
}

impl AsyncRead for WatchedReader {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        ready!(Pin::new(&mut self.reader).poll_read(cx, buf))?;
        if buf.filled().len() != before {
            self.inflow.note_bytes();
        }
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
    use tokio::time::{advance, timeout};

    #[tokio::test(start_paused = true)]
    async fn only_bytes_that_keep_the_reader_within_a_frame_for_long_are_a_backlog() {
        for (are_whole_frames, pause, is_backlog) in [
            (true, BACKLOG_AFTER, false),
            (false, BACKLOG_AFTER / 4, false),
            (false, BACKLOG_AFTER / 2, true),
        ] {
            let (inflow, (mut sender, receiver)) = (Inflow::default(), duplex(9));
            let mut reader = BufReader::new(inflow.watch(Box::new(receiver)));
            for _ in 0..3 {
                advance(pause).await;
                sender.write_u8(7).await.unwrap();
                assert!(!are_whole_frames || inflow.next_frame(&mut reader).await.unwrap());
                assert_eq!(reader.read_u8().await.unwrap(), 7);
            }
            let last = Instant::now();
            assert_eq!(inflow.backlog_at(), is_backlog.then_some(last));
            assert_eq!(timeout(pause, inflow.backlog()).await.is_ok(), is_backlog);
            drop(sender);
            assert!(!inflow.next_frame(&mut reader).await.unwrap());
            assert_eq!(inflow.heard_at(), Some(last), "the end is no byte");
        }
    }
}
