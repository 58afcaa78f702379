//! The signal that connections have to end, and how one ends without losing its last replies.

use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::io::{AsyncBufRead, AsyncBufReadExt};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

/// A signal that is given once. A clone is the same one.
///
/// It is a semaphore without permits. That wakes those who wait in their order, so a simulation repeats; the watch
/// channel of tokio wakes them in a random one.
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
    /// Connections have to end from now on.
    pub fn begin(&self) {
        self.began.get_or_init(Instant::now);
        self.signal.close();
    }

    /// Resolves when they have to.
    pub async fn begun(&self) {
        let _ = self.signal.acquire().await;
    }

    /// For how long they have had to, if they have.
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
