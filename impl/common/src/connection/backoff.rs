//! An operation's deadline, and its pauses between two rounds of attempts.

use katakv_platform as platform;
use rand::Rng;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const BACKOFF_MIN: Duration = Duration::from_millis(10);
const BACKOFF_MAX: Duration = Duration::from_millis(250);

/// No operation takes longer. A caller may mean "for ever" by any larger number.
const BUDGET_MAX: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// One operation's deadline and pauses. Each pause is about twice as long as the one before, up to a bound.
/// Jitter keeps clients from retrying all at once after the same failure.
#[derive(Debug)]
pub struct Backoff {
    deadline: Instant,
    delay: Duration,
}

impl Backoff {
    pub fn new(budget: Duration) -> Backoff {
        Backoff {
            deadline: Instant::now() + budget.min(BUDGET_MAX),
            delay: BACKOFF_MIN,
        }
    }

    /// The time that is left, if any.
    pub fn remaining(&self) -> Option<Duration> {
        Some(self.deadline.saturating_duration_since(Instant::now())).filter(|left| !left.is_zero())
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
}
