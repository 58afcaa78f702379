//! The signal that connections have to end, and how one ends without losing its last replies.

use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::io::{AsyncBufRead, AsyncBufReadExt};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

/// The signal that connections have to end. It is given once, and clones share it.
///
/// The signal is a semaphore without permits, which wakes its waiters in order, so a simulation is
/// repeatable. Tokio's watch channel would wake them in random order.
#[derive(Clone, Debug)]
pub struct Closing {
    signal: Arc<Semaphore>,
    began: Arc<OnceLock<Instant>>,
}

impl Default for Closing {
    fn default() -> Closing {
        Closing {
            signal: Arc::new(Semaphore::new(0)),
            began: Arc::default(),
        }
    }
}

impl Closing {
    /// Signals that connections have to end.
    pub fn begin(&self) {
        self.began.get_or_init(Instant::now);
        self.signal.close();
    }

    /// Resolves once [`Closing::begin`] has been called.
    pub async fn begun(&self) {
        let _ = self.signal.acquire().await;
    }

    /// The time since the first call of [`Closing::begin`], if there was one.
    pub fn elapsed(&self) -> Option<Duration> {
        self.began.get().map(Instant::elapsed)
    }
}

/// Discards what a client sends, until it closes its end or is silent for `silence`.
///
/// If a server closes a socket while the client still sends, the system resets the connection, and drops the
/// replies that it has not delivered.
pub async fn linger(requests: &mut (impl AsyncBufRead + Unpin), silence: Duration) {
    while let Ok(Ok(bytes @ [_, ..])) = timeout(silence, requests.fill_buf()).await {
        let length = bytes.len();
        requests.consume(length);
    }
}
