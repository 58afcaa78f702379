//! The time of a cluster: the median of its clocks. So one wrong clock changes nothing.
//!
//! A process asks the others what their clocks show. It measures when it asked and when the answer came by
//! its steady (monotonic) clock. From that it knows an interval in which each other clock is now (Marzullo
//! 1984, as in NTP). The process keeps its own time unless most clocks are *certainly* elsewhere. A slow
//! network or a pause only makes the intervals wider, and never moves the time of a correct clock.
//!
//! The log and backups keep a wrong time that the cluster once had. Nodes ignore such a time if it is more
//! than two seconds ahead of their clocks.

/// A reading of another process's clock, taken at some moment between a question and its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockReading {
    /// When the question left, by the steady clock, in milliseconds.
    pub asked_ms: u64,
    /// When the answer came, by the same clock.
    pub answered_ms: u64,
    /// The time that the other clock showed, in milliseconds since the Unix epoch.
    pub unix_ms: u64,
}

/// Two correct clocks drift apart by at most the elapsed time divided by this number.
const DRIFT_DIVISOR: u64 = 1000;
/// The largest error that rounding to milliseconds can cause.
const ROUNDING_MS: u64 = 2;

impl ClockReading {
    /// The earliest and the latest time that the other clock can show when the steady clock shows
    /// `steady_ms`.
    fn possible_time_range(&self, steady_ms: u64) -> (u64, u64) {
        let [least, most] = [self.answered_ms, self.asked_ms].map(|then| steady_ms.saturating_sub(then));
        let error = most / DRIFT_DIVISOR + ROUNDING_MS;
        let after = |passed| self.unix_ms.saturating_add(passed);
        (
            after(least).saturating_sub(error),
            after(most).saturating_add(error),
        )
    }
}

/// The time of the cluster, in milliseconds since the Unix epoch. The two fields differ only if half of the
/// clocks disagree with the other half.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AgreedTime {
    /// Keys expire by this time.
    pub earliest_ms: u64,
    /// A TTL counts from this time. So no key expires early, whichever half of the clocks is right.
    pub latest_ms: u64,
}

impl AgreedTime {
    /// The median of this process's clock and the `others`, at the moment when its own clock shows `own_ms`
    /// and its steady clock `steady_ms`.
    pub fn of(own_ms: u64, steady_ms: u64, others: &[ClockReading]) -> AgreedTime {
        let intervals = || others.iter().map(|other| other.possible_time_range(steady_ms));
        let behind = intervals().filter(|(_, most)| *most < own_ms).count();
        let ahead = intervals().filter(|(least, _)| *least > own_ms).count();
        let sorted = |end: fn((u64, u64)) -> u64| {
            let mut ends: Vec<u64> = intervals().map(end).collect();
            ends.sort_unstable();
            ends
        };
        // The time of the clock at position `before` when all are sorted. A clock whose interval contains
        // `own_ms` counts as showing `own_ms`.
        let clock = |before: usize| match () {
            () if behind > before => sorted(|(_, most)| most)[before],
            () if ahead > others.len() - before => sorted(|(least, _)| least)[before - 1],
            () => own_ms,
        };
        AgreedTime {
            earliest_ms: clock(others.len() / 2),
            latest_ms: clock(others.len().div_ceil(2)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Earliest and latest time among clocks that were read just now, without delay.
    fn agreed(own_ms: u64, others: &[u64]) -> (u64, u64) {
        let reading = |unix_ms: &u64| ClockReading {
            asked_ms: 7,
            answered_ms: 7,
            unix_ms: *unix_ms,
        };
        let time = AgreedTime::of(own_ms, 7, &others.iter().map(reading).collect::<Vec<_>>());
        (time.earliest_ms, time.latest_ms)
    }

    #[test]
    fn one_wrong_clock_is_outvoted() {
        for wrong in [0, 100, 9000, u64::MAX] {
            assert_eq!(agreed(500, &[wrong, 500]), (500, 500));
            assert_eq!(agreed(500, &[500, wrong, 500]), (500, 500));
        }
        assert_eq!(agreed(9000, &[500, 510]), (512, 512));
        assert_eq!(agreed(100, &[500, 510]), (498, 498));
        assert_eq!(agreed(9000, &[500, 510, 520, 530]), (522, 522));
        assert_eq!(agreed(502, &[500, 500]), (502, 502), "it may be rounding");
        assert_eq!(agreed(498, &[500, 500]), (498, 498));
    }

    #[test]
    fn of_two_clocks_that_disagree_neither_ends_a_key_early() {
        assert_eq!(agreed(9000, &[500]), (502, 9000));
        assert_eq!(agreed(500, &[9000]), (500, 8998));
        assert_eq!(agreed(500, &[]), (500, 500));
    }

    #[test]
    fn a_late_or_old_answer_says_less() {
        let reading = ClockReading {
            asked_ms: 1000,
            answered_ms: 4000,
            unix_ms: 50_000,
        };
        assert_eq!(reading.possible_time_range(4000), (49_995, 53_005));
        assert_eq!(reading.possible_time_range(101_000), (146_898, 150_102));
    }
}
