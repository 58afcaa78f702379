//! How long a node takes to reply, smoothed. The estimator is that of TCP's retransmission timer (RFC 6298,
//! section 2; Jacobson, *Congestion avoidance and control*, SIGCOMM 1988).

use std::time::Duration;

/// The smallest variation that a comparison assumes: the granularity *G* of the RFC.
const GRANULARITY: Duration = Duration::from_millis(1);

/// The estimated round trip to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LatencyEstimate {
    /// *SRTT*: the smoothed round trip.
    smoothed: Duration,
    /// *RTTVAR*: the mean deviation.
    variation: Duration,
}

impl LatencyEstimate {
    /// Creates the estimate from the first measurement (section 2.2 of the RFC).
    pub(crate) fn first(round_trip: Duration) -> LatencyEstimate {
        LatencyEstimate {
            smoothed: round_trip,
            variation: round_trip / 2,
        }
    }

    /// Adds a later measurement (section 2.3 of the RFC), with the RFC's gains of 1/8 and 1/4.
    pub(crate) fn update(self, round_trip: Duration) -> LatencyEstimate {
        LatencyEstimate {
            smoothed: self.smoothed * 7 / 8 + round_trip / 8,
            variation: self.variation * 3 / 4 + self.smoothed.abs_diff(round_trip) / 4,
        }
    }

    /// The smoothed round trip.
    pub(crate) fn round_trip(self) -> Duration {
        self.smoothed
    }

    /// Whether this estimate is below `other` by more than their two variations together, so that the next
    /// read should be faster, too.
    pub(crate) fn is_clearly_below(self, other: LatencyEstimate) -> bool {
        let spread = |estimate: LatencyEstimate| estimate.variation.max(GRANULARITY);
        self.smoothed + spread(self) < other.smoothed.saturating_sub(spread(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn after(first: Duration, later: impl IntoIterator<Item = Duration>) -> LatencyEstimate {
        later
            .into_iter()
            .fold(LatencyEstimate::first(first), LatencyEstimate::update)
    }

    #[test]
    fn estimates_follow_the_rfc() {
        let one = LatencyEstimate::first(ms(80));
        assert_eq!((one.smoothed, one.variation), (ms(80), ms(40)));
        let two = one.update(ms(160));
        assert_eq!((two.smoothed, two.variation), (ms(90), ms(50)));
    }

    #[test]
    fn one_slow_reply_does_not_make_a_node_slow_but_many_do() {
        let (near, far) = (after(ms(1), [ms(1); 20]), after(ms(40), [ms(40); 20]));
        assert!(near.is_clearly_below(far));
        assert!(!far.is_clearly_below(near.update(ms(100))));
        assert!(far.is_clearly_below(after(ms(1), [ms(100); 40])));
    }

    #[test]
    fn small_or_unsteady_differences_do_not_count() {
        let steady = after(ms(10), [ms(10); 40]);
        let erratic = after(ms(2), (0..40).map(|count| ms(count % 2 * 20)));
        assert!(!erratic.is_clearly_below(steady) && !steady.is_clearly_below(erratic));
        let a_little = after(ms(9), [ms(9); 40]);
        assert!(!a_little.is_clearly_below(steady));
    }
}
