//! Limits how fast a partition is copied to a joining replica, if the operator asks for that. The limit
//! covers what the partition had when the move began, as a snapshot or as entries. Later writes are sent at
//! once, or the replica might never catch up.

use katakv_core::{NodeId, Partition};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::time::Duration;
use tokio::time::Instant;

/// The longest pause. After a longer one, the receiver of a snapshot would give up.
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// The limits of a node's partitions. The workers and the sender of snapshots share them.
#[derive(Debug, Default)]
pub(crate) struct MoveRateLimits(Mutex<BTreeMap<Partition, MoveRateLimit>>);

#[derive(Debug)]
struct MoveRateLimit {
    joining: NodeId,
    bytes_per_second: NonZeroU64,
    /// When more may be sent.
    next: Instant,
}

impl MoveRateLimits {
    pub(crate) fn set(&self, partition: Partition, joining: NodeId, bytes_per_second: Option<NonZeroU64>) {
        let mut rates = self.0.lock();
        let next = rates
            .remove(&partition)
            .map_or_else(Instant::now, |rate| rate.next);
        let rate = |bytes_per_second| {
            (
                partition,
                MoveRateLimit {
                    joining,
                    bytes_per_second,
                    next,
                },
            )
        };
        rates.extend(bytes_per_second.map(rate));
    }

    /// Ends the limits of the partitions for which `has_ended` holds.
    pub(crate) fn remove_ended(&self, has_ended: impl Fn(Partition) -> bool) {
        self.0.lock().retain(|partition, _| !has_ended(*partition));
    }

    /// Until when nothing more of `partition` may be sent to `to`. `None` if it may be now.
    pub(crate) fn paused_until(&self, partition: Partition, to: NodeId) -> Option<Instant> {
        let rates = self.0.lock();
        let rate = rates.get(&partition).filter(|rate| rate.joining == to)?;
        (rate.next > Instant::now()).then_some(rate.next)
    }

    pub(crate) fn note_sent(&self, partition: Partition, to: NodeId, bytes: usize) {
        if let Some(rate) = self
            .0
            .lock()
            .get_mut(&partition)
            .filter(|rate| rate.joining == to)
        {
            let pause =
                Duration::from_secs_f64(bytes as f64 / rate.bytes_per_second.get() as f64).min(PAUSE_MAX);
            // A timer that fires late does not lower the rate, unless it is later than a whole pause.
            rate.next = (rate.next + pause).max(Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_what_goes_to_the_joining_replica_waits() {
        let (rates, partition, start) = (MoveRateLimits::default(), Partition(3), Instant::now());
        rates.set(partition, NodeId(4), NonZeroU64::new(1000));
        rates.note_sent(partition, NodeId(1), 700);
        rates.note_sent(partition, NodeId(4), 500);
        // The operator asks again and again.
        rates.set(partition, NodeId(4), NonZeroU64::new(1000));
        assert_eq!(
            rates.paused_until(partition, NodeId(4)),
            Some(start + Duration::from_millis(500))
        );
        assert_eq!(rates.paused_until(partition, NodeId(1)), None);
        assert_eq!(rates.paused_until(Partition(2), NodeId(4)), None);
        rates.remove_ended(|ended| ended == partition);
        assert_eq!(rates.paused_until(partition, NodeId(4)), None);
    }
}
