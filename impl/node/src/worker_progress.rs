//! Whether the workers get on with their work.
//!
//! Each worker notes when it waits for events. So the node can say at once that it is alive, however many
//! requests wait for the workers.

use super::bounds;
use super::config::WORKERS_MAX;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// Since when each worker is busy with one iteration; `None` while it waits for events.
#[derive(Debug, Default)]
pub struct WorkerProgress([Mutex<Option<Instant>>; WORKERS_MAX.get()]);

impl WorkerProgress {
    /// A worker waits for `events`. It is busy from then on, until it waits again.
    pub async fn wait<T>(&self, worker: usize, events: impl Future<Output = T>) -> T {
        self.set(worker, None);
        let events = events.await;
        self.set(worker, Some(Instant::now()));
        events
    }

    fn set(&self, worker: usize, busy_since: Option<Instant>) {
        *self.0[worker].lock() = busy_since;
    }

    /// How long the longest of the current iterations has taken so far.
    pub(crate) fn busy_for(&self) -> Duration {
        let busy = self.0.iter().filter_map(|worker| *worker.lock());
        busy.map(|since| since.elapsed()).max().unwrap_or_default()
    }

    /// Whether no iteration takes too long. A node that is still starting is alive.
    pub fn is_alive(&self) -> bool {
        self.busy_for() < bounds::ITERATION_TIMEOUT
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::ready;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn a_node_is_alive_unless_a_worker_hangs() {
        let progress = WorkerProgress::default();
        assert!(progress.is_alive());
        let quiet = async {
            advance(2 * bounds::ITERATION_TIMEOUT).await;
            assert!(progress.is_alive(), "it waits");
        };
        progress.wait(1, quiet).await;
        assert!(progress.is_alive());
        advance(bounds::ITERATION_TIMEOUT).await;
        assert!(!progress.is_alive());
        progress.wait(1, ready(())).await;
        assert!(progress.is_alive());
    }
}
