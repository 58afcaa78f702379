//! The clock of a node or a router: its own, unless the clocks of the nodes outvote it. See [`AgreedTime`].

use katakv_core::{AgreedTime, ClockReading, NodeId};
use katakv_platform::unix_ms;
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

impl Clock {
    /// A clock that nobody sets, in milliseconds.
    pub fn steady_ms(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    /// `node` was asked for the time at `asked_ms` of the steady clock, and has just answered.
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

    /// How far the machine's clock is ahead of the cluster's time, or behind it.
    pub fn error_ms(&self) -> i64 {
        let (own_ms, steady_ms) = (unix_ms(), self.steady_ms());
        let time = AgreedTime::of(own_ms, steady_ms, &self.others.read().1);
        let agreed_ms = own_ms.clamp(time.earliest_ms, time.latest_ms);
        own_ms.wrapping_sub(agreed_ms).cast_signed()
    }
}
