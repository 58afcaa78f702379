//! An operation's deadline, and its pauses between two rounds of attempts.

use crate::timeout::{TIMEOUT_MAX, Timeout};
use katakv_core::NodeId;
use katakv_platform as platform;
use rand::RngExt;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const BACKOFF_MIN: Duration = Duration::from_millis(10);
const BACKOFF_MAX: Duration = Duration::from_millis(250);

/// For how long a node may be silent before an operation turns to another one, or to a new connection.
pub const SILENCE: Duration = Duration::from_millis(500);

/// One operation's deadline and pauses. Each pause is about twice as long as the one before, up to a bound.
/// Jitter keeps clients from retrying all at once after the same failure.
#[derive(Debug)]
pub struct Backoff {
    deadline: Instant,
    delay: Duration,
    /// The node of each failed attempt that [ran long](Timeout::has_run_long). A node may appear several
    /// times.
    slow: Vec<NodeId>,
}

impl Backoff {
    pub fn new(budget: Duration) -> Backoff {
        Backoff {
            deadline: Instant::now() + budget.min(TIMEOUT_MAX),
            delay: BACKOFF_MIN,
            slow: Vec::new(),
        }
    }

    /// The time that is left, if any.
    pub fn remaining(&self) -> Option<Duration> {
        Some(self.deadline.saturating_duration_since(Instant::now())).filter(|left| !left.is_zero())
    }

    /// How long `node` may be silent in the next attempt. A node may be slow rather than dead, so the time
    /// doubles with each attempt at it that has run long.
    pub fn silence_of(&self, node: NodeId) -> Duration {
        let slow = self.slow.iter().filter(|slow| **slow == node);
        slow.fold(SILENCE, |silence, _| silence.saturating_mul(2))
    }

    /// The timeout of the next attempt at `node`.
    pub fn attempt(&self, node: NodeId) -> Timeout {
        Timeout::of(self.remaining().unwrap_or_default()).or_silence(self.silence_of(node))
    }

    /// Records that the `attempt` at `node` got no answer.
    pub fn note_failure(&mut self, node: NodeId, attempt: Timeout) {
        self.slow.extend(attempt.has_run_long().then_some(node));
    }

    /// Waits before the next round, but not past the deadline.
    pub async fn wait(&mut self) {
        let jittered = self.delay.mul_f64(platform::rng().random_range(0.5..1.0));
        self.delay = (self.delay * 2).min(BACKOFF_MAX);
        sleep_until(self.deadline.min(Instant::now() + jittered)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn pauses_grow_and_end_with_the_time_that_is_left() {
        let began = Instant::now();
        let mut backoff = Backoff::new(Duration::from_secs(1));
        let mut pauses = 0;
        while backoff.remaining().is_some() {
            backoff.wait().await;
            pauses += 1;
            assert!(pauses < 20);
        }
        assert!(pauses > 5, "{pauses}");
        assert!(began.elapsed() < Duration::from_millis(1010));
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_node_that_was_silent_gets_more_time() {
        let mut backoff = Backoff::new(Duration::from_secs(60));
        for (node, silent_for) in [(0, 1), (1, 0), (0, 1), (2, 1), (0, 2)] {
            let attempt = backoff.attempt(NodeId(node));
            tokio::time::advance(silent_for * SILENCE).await;
            backoff.note_failure(NodeId(node), attempt);
        }
        let silences = [0, 1, 2].map(|node| backoff.silence_of(NodeId(node)));
        assert_eq!(silences, [4, 1, 2].map(|times| times * SILENCE));
    }
}
