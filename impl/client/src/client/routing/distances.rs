//! Which nodes are so far away that a first attempt gives up before their reply comes.
//!
//! A distant node and a dead one are equally silent at first. Only an earlier reply tells them apart.

use katakv_core::NodeId;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

/// Every request to a leader reads this, so it takes no lock.
#[derive(Debug)]
pub(super) struct Distances {
    /// In milliseconds, by node id. 0 for a node that has never needed a second attempt.
    round_trips: [AtomicU32; 1 << u8::BITS],
    has_had_reply: AtomicBool,
}

impl Default for Distances {
    fn default() -> Distances {
        Distances {
            round_trips: [const { AtomicU32::new(0) }; _],
            has_had_reply: AtomicBool::new(false),
        }
    }
}

impl Distances {
    /// How much longer than usual `node` may be silent.
    pub(super) fn of(&self, node: NodeId) -> Duration {
        duration(&self.round_trips[usize::from(node.0)])
    }

    /// The largest distance. `None` before any node has replied.
    pub(super) fn farthest(&self) -> Option<Duration> {
        let farthest = self.round_trips.iter().map(duration).max();
        farthest.filter(|_| self.has_had_reply.load(Ordering::Relaxed))
    }

    /// Notes that a reply of `node` `took` so long. Only a reply that has followed a timeout makes the node more distant, so a
    /// slow disk does not delay the next failover.
    pub(super) fn note(&self, node: NodeId, took: Duration, follows_timeout: bool) {
        let round_trip = &self.round_trips[usize::from(node.0)];
        let ms = u32::try_from(took.as_millis()).unwrap_or(u32::MAX);
        if follows_timeout || ms < round_trip.load(Ordering::Relaxed) {
            round_trip.store(ms, Ordering::Relaxed);
        }
        if !self.has_had_reply.load(Ordering::Relaxed) {
            self.has_had_reply.store(true, Ordering::Relaxed);
        }
    }
}

fn duration(ms: &AtomicU32) -> Duration {
    Duration::from_millis(ms.load(Ordering::Relaxed).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_reply_after_a_timeout_adds_distance_and_any_faster_one_takes_it_away() {
        let distances = Distances::default();
        assert_eq!(distances.farthest(), None);
        for (took, follows_timeout, expected) in [
            (2000, false, 0),
            (1600, true, 1600),
            (800, false, 800),
            (3000, false, 800),
            (1, false, 1),
        ] {
            distances.note(NodeId(255), Duration::from_millis(took), follows_timeout);
            assert_eq!(distances.farthest(), Some(Duration::from_millis(expected)));
            assert_eq!(distances.of(NodeId(0)), Duration::ZERO);
        }
    }
}
