//! When a script's time is up.
//!
//! Each command of a script wakes two processes, and on a busy machine each of them may wait milliseconds for
//! a processor. A script with some hundred commands must not fail because of that. So whenever the
//! interpreter sends something, the script gets back the time in which neither process has computed. An
//! interpreter that stays silent gets nothing back.

use std::time::Duration;
use tokio::time::Instant;

/// How often the system is asked for the processor time.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);

pub(super) struct Timer {
    /// The deadline by the runtime's clock, which in a simulation stands still while a script runs.
    deadline: Instant,
    child: Option<u32>,
    sampled_at: Instant,
    /// The processor time of the child and of this thread as of `sampled_at`, if the system reports it.
    computed: Option<Duration>,
}

impl Timer {
    pub(super) fn new(time: Duration) -> Timer {
        Timer {
            deadline: Instant::now() + time,
            child: None,
            sampled_at: Instant::now(),
            computed: None,
        }
    }

    pub(super) fn watch(&mut self, child: u32) {
        self.child = Some(child);
        self.sample();
    }

    /// Sets the deadline of the next request to `time` from now.
    pub(super) fn set(&mut self, time: Duration) {
        if self.sampled_at.elapsed() >= SAMPLE_INTERVAL {
            self.sample();
        }
        self.deadline = Instant::now() + time;
    }

    pub(super) fn left(&self) -> Duration {
        self.deadline - Instant::now()
    }

    /// Extends the deadline by the time in which neither process has computed. Call this when the interpreter
    /// has sent something.
    pub(super) fn note_progress(&mut self) {
        let passed = self.sampled_at.elapsed();
        let before = self.computed;
        if passed < SAMPLE_INTERVAL {
            return;
        }
        self.sample();
        if let Some((before, after)) = before.zip(self.computed) {
            self.deadline += passed.saturating_sub(after.saturating_sub(before));
        }
    }

    fn sample(&mut self) {
        let of_child = self.child.and_then(|child| processor_time(&child.to_string()));
        let both = of_child.zip(processor_time("thread-self"));
        self.computed = both.map(|(child, own)| child + own);
        self.sampled_at = Instant::now();
    }
}

fn processor_time(task: &str) -> Option<Duration> {
    let figures = std::fs::read_to_string(format!("/proc/{task}/schedstat")).ok()?;
    let nanoseconds = figures.split(' ').next()?.parse().ok()?;
    // A kernel that does not count processor time reports zero.
    (nanoseconds > 0).then(|| Duration::from_nanos(nanoseconds))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use tokio::time::advance;

    /// An hour passes on the clock, in which nobody computes.
    #[tokio::test(start_paused = true)]
    async fn time_without_a_processor_is_given_back_only_for_progress_within_a_request() {
        let hour = Duration::from_secs(3600);
        let mut timer = Timer::new(hour);
        std::thread::sleep(SAMPLE_INTERVAL);
        timer.watch(std::process::id());
        advance(hour).await;
        timer.set(2 * hour);
        timer.note_progress();
        advance(hour).await;
        assert_eq!(timer.left(), hour);
        timer.note_progress();
        assert!((hour * 3 / 2..=2 * hour).contains(&timer.left()));
    }
}
