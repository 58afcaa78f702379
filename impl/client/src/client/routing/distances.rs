//! Which nodes are so far away that a first attempt gives up before their reply comes.
//!
//! A distant node and a dead one are equally silent at first. So after a timeout, the client measures the round trip in the
//! background, with more patience than a request has. Later attempts at that node get so much more time.

use super::cluster::Cluster;
use katakv_core::NodeId;
use katakv_wire::timeout::Timeout;
use katakv_wire::wire::ClientRequest;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

/// A node that is silent for longer counts as dead.
const ROUND_TRIP_MAX: Duration = Duration::from_secs(3);

/// A question to a leader may need a new connection, a redirect and a confirmation.
const ROUND_TRIPS_PER_QUESTION: u32 = 4;

/// Every request to a leader reads this, so it takes no lock.
#[derive(Debug)]
pub(super) struct Distances {
    /// By node id.
    nodes: [Distance; 1 << u8::BITS],
    has_had_reply: AtomicBool,
}

#[derive(Debug, Default)]
struct Distance {
    /// 0 unless a measurement has succeeded.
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
    pub(super) fn of(&self, node: NodeId) -> Duration {
        self.node(node).get()
    }

    /// Notes that a reply of `node` `took` so long. A disk may have delayed it, so a slow reply stands for the distance only until the
    /// measurement that is under way ends.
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
        // Requests must not wait for this connection.
        let (endpoint, cluster, distances) = (endpoint.again(), self.id(), Arc::clone(&self.distances));
        tokio::spawn(async move {
            let time_reply = async || {
                let within = Timeout::of(Duration::MAX).or_silence(ROUND_TRIP_MAX);
                let reply = endpoint.call(cluster, None, ClientRequest::Status, within).await;
                reply.ok().map(|_| within.elapsed())
            };
            // The first reply also waits for the connection, and for a node that has paused.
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
            assert_eq!(distances.of(NodeId(0)), Duration::ZERO);
        }
    }
}
