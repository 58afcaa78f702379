//! Tracks whether the workers make progress.
//!
//! Each worker notes when it waits for events. So the node can say at once that it is alive, however many
//! requests wait for the workers.

use super::bounds;
use super::config::WORKERS_MAX;
use parking_lot::Mutex;
use std::mem;
use std::time::Duration;
use tokio::time::Instant;

/// The iterations of each worker.
#[derive(Debug, Default)]
pub struct WorkerProgress([Mutex<Iterations>; WORKERS_MAX.get()]);

#[derive(Debug, Default)]
struct Iterations {
    /// `None` while the worker waits for events.
    busy_since: Option<Instant>,
    /// The longest iteration that has ended since [`WorkerProgress::take_longest`].
    longest: Duration,
}

impl Iterations {
    fn current(&self) -> Duration {
        self.busy_since.map_or(Duration::ZERO, |since| since.elapsed())
    }
}

impl WorkerProgress {
    /// Awaits `events` for `worker`, which counts as busy from then until its next wait.
    pub async fn wait<T>(&self, worker: usize, events: impl Future<Output = T>) -> T {
        self.set(worker, None);
        let events = events.await;
        self.set(worker, Some(Instant::now()));
        events
    }

    fn set(&self, worker: usize, busy_since: Option<Instant>) {
        let mut iterations = self.0[worker].lock();
        iterations.longest = iterations.longest.max(iterations.current());
        iterations.busy_since = busy_since;
    }

    /// The longest iteration since the last call. Ended ones count too, because a caller that shares a worker's thread runs only
    /// between two of them.
    pub(crate) fn take_longest(&self) -> Duration {
        let take = |worker: &Mutex<Iterations>| {
            let mut iterations = worker.lock();
            mem::take(&mut iterations.longest).max(iterations.current())
        };
        self.0.iter().map(take).max().unwrap_or_default()
    }

    /// Whether no iteration takes too long. A node that is still starting is alive.
    pub fn is_alive(&self) -> bool {
        (self.0.iter()).all(|worker| worker.lock().current() < bounds::ITERATION_TIMEOUT)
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

    #[tokio::test(start_paused = true)]
    async fn an_iteration_counts_while_it_lasts_and_once_after_its_end() {
        let (progress, second) = (WorkerProgress::default(), Duration::from_secs(1));
        progress.wait(0, async {}).await;
        advance(second).await;
        assert_eq!(progress.take_longest(), second);
        advance(second).await;
        for _ in 0..2 {
            progress.wait(0, async {}).await;
        }
        assert_eq!(
            [(); 2].map(|()| progress.take_longest()),
            [2 * second, Duration::ZERO]
        );
    }
}
