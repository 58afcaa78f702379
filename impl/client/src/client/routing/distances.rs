//! Tracks the nodes that are so far away that a first attempt times out before their reply arrives.
//!
//! A distant node and a dead one are equally silent at first. So after a timeout, the client measures the
//! round trip in the background, with a longer timeout than a request has. Later attempts at that node add
//! the round trip to their timeout.

use super::cluster::Cluster;
use katakv_core::NodeId;
use katakv_wire::timeout::Timeout;
use katakv_wire::wire::ClientRequest;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

/// The timeout of a measurement. A node that is silent for longer counts as dead.
const ROUND_TRIP_MAX: Duration = Duration::from_secs(3);

/// How many round trips a request to a leader may take: it may need a new connection, a redirect and a
/// confirmation.
const ROUND_TRIPS_PER_QUESTION: u32 = 4;

/// The measured round trip to each node. Every request to a leader reads this, so it uses atomics instead of
/// a lock.
#[derive(Debug)]
pub(super) struct Distances {
    /// Indexed by node id.
    nodes: [Distance; 1 << u8::BITS],
    has_had_reply: AtomicBool,
}

#[derive(Debug, Default)]
struct Distance {
    /// The measured round trip, or 0 unless a measurement has succeeded.
    round_trip_ms: AtomicU32,
    is_being_measured: AtomicBool,
}

impl Distance {
    fn get(&self) -> Duration {
        Duration::from_millis(self.round_trip_ms.load(Ordering::Relaxed).into())
    }

    fn set(&self, round_trip: Duration) {
        self.round_trip_ms
            .store(round_trip.as_millis() as u32, Ordering::Relaxed);
    }
}

impl Default for Distances {
    fn default() -> Distances {
        Distances {
            nodes: std::array::from_fn(|_| Distance::default()),
            has_had_reply: AtomicBool::new(false),
        }
    }
}

impl Distances {
    /// How much longer than usual `node` may be silent.
    pub(super) fn measured_round_trip(&self, node: NodeId) -> Duration {
        self.node(node).get()
    }

    /// Records how long a reply of `node` took. A faster reply lowers the distance. A slower one may have
    /// been delayed by a disk, so it counts as the distance only until the measurement in progress ends.
    pub(super) fn note_reply(&self, node: NodeId, took: Duration) {
        let distance = self.node(node);
        if took < distance.get() || distance.is_being_measured.load(Ordering::Relaxed) {
            distance.set(took);
        }
        if !self.has_had_reply.load(Ordering::Relaxed) {
            self.has_had_reply.store(true, Ordering::Relaxed);
        }
    }

    /// See [`Client::time_for_question`](crate::client::Client::time_for_question).
    fn time_for_question(&self, nearby: Duration, timeout: Duration) -> Duration {
        if !self.has_had_reply.load(Ordering::Relaxed) {
            return timeout.max(nearby);
        }
        let farthest = self.nodes.iter().map(Distance::get).max().unwrap_or_default();
        nearby + timeout.min(farthest * ROUND_TRIPS_PER_QUESTION)
    }

    fn node(&self, node: NodeId) -> &Distance {
        &self.nodes[usize::from(node.0)]
    }
}

impl Cluster {
    pub(crate) fn time_for_question(&self, nearby: Duration) -> Duration {
        self.distances.time_for_question(nearby, self.options.timeout)
    }

    /// Begins to measure the round trip to `node`, unless that is under way.
    pub(super) fn measure_distance(&self, node: NodeId) {
        let Ok(endpoint) = self.endpoint(node) else { return };
        if self
            .distances
            .node(node)
            .is_being_measured
            .swap(true, Ordering::Relaxed)
        {
            return;
        }
        // Use a separate connection, so that requests do not wait for it.
        let endpoint = endpoint.again();
        let cluster = self.id();
        let distances = Arc::clone(&self.distances);
        tokio::spawn(async move {
            let time_reply = async || {
                let within = Timeout::of(Duration::MAX).or_silence(ROUND_TRIP_MAX);
                let reply = endpoint.call(cluster, None, ClientRequest::Status, within).await;
                reply.ok().map(|_| within.elapsed())
            };
            // Time the second reply. The first one also waits for the connection to open, and for a paused
            // node to resume.
            let round_trip = match time_reply().await {
                Some(_) => time_reply().await,
                None => None,
            };
            let distance = distances.node(node);
            distance.set(round_trip.unwrap_or_default());
            distance.is_being_measured.store(false, Ordering::Relaxed);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_question_gets_time_for_the_farthest_node_until_that_replies_sooner() {
        let (distances, ms) = (Distances::default(), Duration::from_millis);
        let time = || distances.time_for_question(ms(1000), ms(5000));
        assert_eq!(time(), ms(5000), "no node has replied");
        distances.node(NodeId(255)).set(ms(2000));
        for (took, expected) in [(3000, 6000), (800, 4200), (3000, 4200), (0, 1000)] {
            distances.note_reply(NodeId(255), ms(took));
            assert_eq!(time(), ms(expected), "after {took} ms");
            assert_eq!(distances.measured_round_trip(NodeId(0)), Duration::ZERO);
        }
    }
}
