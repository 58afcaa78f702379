//! The clock of a node or a router. It shows the machine's own time, unless the clocks of the nodes outvote
//! that. See [`AgreedTime`].

use katakv_core::NodeId;
use katakv_platform::unix_ms;
use katakv_policy::clocks::{AgreedTime, ClockReading};
use parking_lot::RwLock;
use tokio::time::Instant;

#[derive(Debug)]
pub struct Clock {
    /// The zero of the steady clock.
    started: Instant,
    /// The nodes that have answered, and the last answer of each.
    others: RwLock<(Vec<NodeId>, Vec<ClockReading>)>,
}

impl Default for Clock {
    fn default() -> Clock {
        Clock {
            started: Instant::now(),
            others: RwLock::default(),
        }
    }
}

/// A guard: when it is dropped, the node's clock reading no longer counts towards the agreed time.
#[derive(Debug)]
pub struct Vote<'a>(&'a Clock, NodeId);

impl Drop for Vote<'_> {
    fn drop(&mut self) {
        let (nodes, readings) = &mut *self.0.others.write();
        if let Some(place) = nodes.iter().position(|other| *other == self.1) {
            nodes.remove(place);
            readings.remove(place);
        }
    }
}

impl Clock {
    /// Returns the guard for the clock reading of `node`. The task that asks `node` for the time holds it,
    /// and ends when that node is removed.
    pub fn vote_of(&self, node: NodeId) -> Vote<'_> {
        Vote(self, node)
    }

    /// Returns the time of a monotonic clock, in milliseconds.
    pub fn steady_ms(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    /// Records that `node` has just answered with the time `unix_ms`. It was asked at `asked_ms` of the
    /// steady clock.
    pub fn hear(&self, node: NodeId, asked_ms: u64, unix_ms: u64) {
        let answered_ms = self.steady_ms();
        let reading = ClockReading {
            asked_ms: asked_ms.min(answered_ms),
            answered_ms,
            unix_ms,
        };
        let (nodes, readings) = &mut *self.others.write();
        match nodes.iter().position(|other| *other == node) {
            Some(place) => readings[place] = reading,
            None => {
                nodes.push(node);
                readings.push(reading);
            }
        }
    }

    pub fn now(&self) -> AgreedTime {
        AgreedTime::of(unix_ms(), self.steady_ms(), &self.others.read().1)
    }

    /// How far the machine's clock is ahead of the cluster's time. The result is negative if the clock is
    /// behind.
    pub fn error_ms(&self) -> i64 {
        let own_ms = unix_ms();
        let steady_ms = self.steady_ms();
        let time = AgreedTime::of(own_ms, steady_ms, &self.others.read().1);
        let agreed_ms = own_ms.clamp(time.earliest_ms, time.latest_ms);
        own_ms.wrapping_sub(agreed_ms).cast_signed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn each_node_has_one_vote_and_its_last_answer_counts() {
        const DAY_MS: i64 = 86_400_000;
        let clock = Clock::default();
        let days = |ms: i64| (ms + DAY_MS / 2).div_euclid(DAY_MS);
        let ahead = |ms: u64| days(ms as i64 - unix_ms() as i64);
        tokio::time::advance(std::time::Duration::from_millis(70)).await;
        assert_eq!(clock.steady_ms(), 70);
        for (node, shows, earliest, latest, error) in [
            (1, 3, 0, 3, 0),
            (1, 3, 0, 3, 0),
            (2, 3, 3, 3, -3),
            (1, 0, 0, 0, 0),
        ] {
            clock.hear(NodeId(node), 70, unix_ms() + shows * DAY_MS as u64);
            let now = clock.now();
            assert_eq!(
                [
                    ahead(now.earliest_ms),
                    ahead(now.latest_ms),
                    days(clock.error_ms())
                ],
                [earliest, latest, error]
            );
        }
        for (removed, latest) in [(1, 3), (2, 0)] {
            drop(clock.vote_of(NodeId(removed)));
            assert_eq!(ahead(clock.now().latest_ms), latest);
        }
    }
}
