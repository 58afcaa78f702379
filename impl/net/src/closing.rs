//! The signal that connections have to end, and how one ends without losing its last replies.

use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufRead, AsyncBufReadExt};
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// A signal that is given once. A clone is the same one.
///
/// It is a semaphore without permits. That wakes those who wait in their order, so a simulation repeats; the watch
/// channel of tokio wakes them in a random one.
#[derive(Clone, Debug)]
pub struct Closing(Arc<Semaphore>);

impl Default for Closing {
    fn default() -> Closing {
        Closing(Arc::new(Semaphore::new(0)))
    }
}

impl Closing {
    /// Connections have to end from now on.
    pub fn begin(&self) {
        self.0.close();
    }

    /// Resolves when they have to.
    pub async fn begun(&self) {
        let _ = self.0.acquire().await;
    }
}

/// Discards what a client sends, until it closes its end or is silent for `silence`. Returns whether it has
/// closed.
///
/// If a server closes a socket while the client still sends, the system resets the connection, and drops the
/// replies that it has not delivered.
pub async fn linger(requests: &mut (impl AsyncBufRead + Unpin), silence: Duration) -> bool {
    loop {
        let bytes = match timeout(silence, requests.fill_buf()).await {
            Ok(Ok([]) | Err(_)) => return true,
            Ok(Ok(bytes)) => bytes.len(),
            Err(_) => return false,
        };
        requests.consume(bytes);
    }
}
