//! Measures how long the writes of a log or a store take. Another thread can see from this that a write
//! hangs.

use katakv_policy::health::WriteTimes;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

/// The typical write time is computed from this many recent writes. Each of them counts for
/// [`RECENT_WRITE_WINDOW`].
const RECENT_WRITES: usize = 8;
const RECENT_WRITE_WINDOW: Duration = Duration::from_secs(30);
/// For how long the longest write is remembered.
const LONGEST_WRITE_WINDOW: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub struct Stopwatch(Mutex<State>);

/// When a write ended, and how long it took.
type TimedWrite = (Instant, Duration);

#[derive(Debug, Default)]
struct State {
    /// When the current write began.
    began: Option<Instant>,
    recent: VecDeque<TimedWrite>,
    /// The candidates for the longest recent write: each write that took longer than all later ones.
    longest: VecDeque<TimedWrite>,
}

impl Stopwatch {
    /// Starts timing a write, unless one is being timed already.
    pub(crate) fn start(&self) {
        self.0.lock().began.get_or_insert_with(Instant::now);
    }

    /// Simulates a write that hangs.
    #[cfg(feature = "test-support")]
    pub fn hang(&self) {
        self.start();
    }

    /// Ends the write that [`Stopwatch::hang`] has begun.
    #[cfg(feature = "test-support")]
    pub fn end_hang(&self) {
        self.stop();
    }

    /// Stops timing the current write, and returns how long it took.
    pub(crate) fn stop(&self) -> Duration {
        let (state, now) = (&mut *self.0.lock(), Instant::now());
        let took = state.began.take().map_or(Duration::ZERO, |began| now - began);
        if state.recent.len() == RECENT_WRITES {
            state.recent.pop_front();
        }
        state.recent.push_back((now, took));
        let may_be_longest =
            |(ended, other): &TimedWrite| *other > took && now - *ended < LONGEST_WRITE_WINDOW;
        state.longest.retain(may_be_longest);
        state.longest.push_back((now, took));
        took
    }

    /// Returns how long the last write took, or how long the current write has been running if that is
    /// longer.
    pub fn latest(&self) -> Duration {
        let state = self.0.lock();
        let last = state.recent.back().map(|(_, took)| *took);
        last.max(state.began.map(|began| began.elapsed()))
            .unwrap_or_default()
    }

    pub fn times(&self) -> WriteTimes {
        let (state, now) = (self.0.lock(), Instant::now());
        let us = |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        let within = |laps: &VecDeque<TimedWrite>, age: Duration| -> Vec<u64> {
            let laps = laps.iter().filter(|(ended, _)| now - *ended < age);
            laps.map(|(_, took)| us(*took)).collect()
        };
        let waiting_us = state.began.map_or(0, |began| us(now - began));
        let mut recent = within(&state.recent, RECENT_WRITE_WINDOW);
        recent.sort_unstable();
        WriteTimes {
            waiting_us,
            longest_us: within(&state.longest, LONGEST_WRITE_WINDOW)
                .into_iter()
                .fold(waiting_us, u64::max),
            // Ignore outliers: one fast write must not hide a slow disk, and two slow writes must not make a
            // disk look slow.
            typical_us: (recent.len() == RECENT_WRITES).then(|| (recent[1], recent[RECENT_WRITES - 3])),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn it_knows_the_present_write_and_forgets_old_ones() {
        let stopwatch = Stopwatch::default();
        for ms in [900, 5, 1, 2, 3, 4, 6, 7] {
            assert_eq!(stopwatch.times().typical_us, None);
            stopwatch.start();
            advance(Duration::from_millis(ms)).await;
            assert_eq!(stopwatch.times().waiting_us, ms * 1000);
            stopwatch.stop();
        }
        let times = stopwatch.times();
        assert_eq!((times.waiting_us, times.longest_us), (0, 900_000));
        assert_eq!(times.typical_us, Some((2000, 6000)));
        advance(LONGEST_WRITE_WINDOW - Duration::from_millis(10)).await;
        assert_eq!(stopwatch.times().longest_us, 7000);
        advance(RECENT_WRITE_WINDOW).await;
        assert_eq!(stopwatch.times(), WriteTimes::default());
    }
}
