//! Stretches timers on slow disks and links, as the core's `Delays` says. It is asked when a timer is due,
//! not when it is armed: the sync that shows a disk to be slow may be the one that an election waits for.

use katakv_core::{Input, Timer};
use katakv_platform::Mechanism;
use std::time::Duration;
use tokio::time::Instant;

/// How far the timer of one replica is stretched.
#[derive(Clone, Copy, Debug)]
pub(super) struct TimerStretch {
    /// When the replica's election timer was armed, or when the replica last counted a heartbeat.
    pub(super) since: Instant,
}

impl TimerStretch {
    pub(super) fn new(since: Instant) -> TimerStretch {
        TimerStretch { since }
    }

    /// The replica's input for a due `timer` that must run for `needed`. `None` if the timer is extended.
    pub(super) fn input(&mut self, timer: Timer, needed: Duration, now: Instant) -> Option<Input> {
        if now >= self.since + needed {
            *self = TimerStretch::new(now);
            return Some(Input::Timeout(timer));
        }
        Mechanism::TimeoutStretched.reached();
        (timer == Timer::Heartbeat).then_some(Input::UncountedHeartbeat)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timer_counts_only_when_the_quorum_has_had_time_to_answer() {
        let (began, ms) = (Instant::now(), Duration::from_millis);
        let uncounted = Input::UncountedHeartbeat;
        for (timer, early) in [(Timer::Election, None), (Timer::Heartbeat, Some(uncounted))] {
            let mut stretch = TimerStretch::new(began);
            for (at, needed, counts) in [
                (300, 300, true),
                (600, 800, false),
                (1100, 800, true),
                (1800, 800, false),
                (1810, 1, true),
            ] {
                let expected = counts.then_some(Input::Timeout(timer)).or(early.clone());
                assert_eq!(stretch.input(timer, ms(needed), began + ms(at)), expected, "{at}");
            }
        }
    }
}
