//! The signal that connections have to end.

use std::sync::Arc;
use tokio::sync::Semaphore;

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
