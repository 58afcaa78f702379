//! The default read preference: spreads session reads over the followers that answer about equally fast.
//!
//! The client times its own reads, so it notices a node that is far away, loses packets, or makes sessions
//! wait because it lags. A node's *latency* is the root mean square of its recent reads. Unlike the mean or
//! the median, that is dominated by the tail. A replica is *slow* if its latency is more than twice the best
//! one's. Slow replicas are asked last, and get another trial when their measurement expires.
//!
//! The other followers take *turns*. A turn spans many reads and all partitions, so that concurrent reads
//! share a packet and a step of the replica. Each client keeps its own turns: if all clients took them together,
//! one node would get most of the load at any moment.

use katakv_core::{NodeId, REPLICAS};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// A turn lasts for at least this long, and for at least [`TURN_READS`] reads.
const TURN_TIME_MIN: Duration = Duration::from_millis(10);
const TURN_READS: u64 = 4;
/// Smaller differences of latency are noise.
const LATENCY_NOISE: Duration = Duration::from_millis(2);
/// Added to the leader's latency when followers are compared with it, because the leader has the most to do.
const LEADER_PENALTY: Duration = Duration::from_millis(10);
/// The latency is a moving average over about this many reads.
const WINDOW_READS: u64 = 512;
/// Keeps retries of a slow node cheap. After `n` reads with latency `t`, the node is skipped until other nodes
/// have answered `SLOW_NODE_PAUSE_FACTOR * n` reads and the time `SLOW_NODE_PAUSE_FACTOR * t` has passed.
const SLOW_NODE_PAUSE_FACTOR: u32 = 64;
/// A slow node gets its next trial after this time at the latest.
const PAUSE_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct ReadBalancer {
    nodes: BTreeMap<NodeId, Measurement>,
    /// How many reads all nodes have answered.
    reads: u64,
    turn: usize,
    /// When the current turn began, and `reads` at that time.
    turn_began: Option<(Instant, u64)>,
}

#[derive(Clone, Copy, Debug)]
struct Measurement {
    /// How many reads were timed, up to [`WINDOW_READS`].
    samples: u64,
    /// The moving average of the squared latencies, in square seconds.
    mean_square: f64,
    /// When the node answered last, and [`ReadBalancer::reads`] at that time.
    last_at: Instant,
    last_read: u64,
}

impl Measurement {
    fn latency(self) -> Duration {
        Duration::from_secs_f64(self.mean_square.sqrt())
    }
}

impl ReadBalancer {
    /// Records a session read that `node` has answered.
    pub(super) fn record(&mut self, node: NodeId, began: Instant, now: Instant) {
        let (turn_at, turn_read) = *self.turn_began.get_or_insert((began, self.reads));
        self.reads += 1;
        if self.reads >= turn_read + TURN_READS && now >= turn_at + TURN_TIME_MIN {
            self.turn = self.turn.wrapping_add(1);
            self.turn_began = None;
        }
        let mut next = Measurement {
            samples: 0,
            mean_square: 0.0,
            last_at: now,
            last_read: self.reads,
        };
        // The first read of a trial is not timed, because it may have had to connect.
        if let Some(before) = self.measurement(node, began) {
            let square = (now - began).as_secs_f64().powi(2);
            next.samples = WINDOW_READS.min(before.samples + 1);
            next.mean_square = before.mean_square + (square - before.mean_square) / next.samples as f64;
        }
        self.nodes.insert(node, next);
    }

    /// Returns the order in which to ask `replicas`: the good followers, the leader, and then the slow
    /// replicas.
    pub(super) fn order(
        &self,
        replicas: [NodeId; REPLICAS],
        leader: Option<NodeId>,
        takes_turns: bool,
        now: Instant,
    ) -> [NodeId; REPLICAS] {
        let latencies = replicas.map(|node| {
            let timed = self.measurement(node, now).filter(|found| found.samples > 0);
            (node, timed.map(Measurement::latency))
        });
        let to_beat = latencies.iter().filter_map(|&(node, latency)| {
            if Some(node) != leader {
                return latency;
            }
            // The leader gets reads only if both followers are slow. Until it has been measured, assume that
            // it is fast: otherwise two equally slow followers would never count as slow.
            Some(latency.unwrap_or_default() + LEADER_PENALTY)
        });
        let limit = 2 * to_beat.min().unwrap_or_default() + LATENCY_NOISE;
        let mut ranked = latencies.map(|(node, latency)| match latency {
            Some(latency) if latency > limit => (Rank::Slow(latency), node),
            _ if Some(node) == leader => (Rank::Leader, node),
            _ => (Rank::GoodFollower, node),
        });
        ranked.sort_by_key(|(rank, _)| *rank);
        let good = ranked.partition_point(|(rank, _)| *rank == Rank::GoodFollower);
        if takes_turns {
            ranked[..good].rotate_left(self.turn % good.max(1));
        }
        ranked.map(|(_, node)| node)
    }

    /// Returns the measurement of `node`, unless it has expired.
    fn measurement(&self, node: NodeId, now: Instant) -> Option<Measurement> {
        let found = *self.nodes.get(&node)?;
        let unused_for = now - found.last_at;
        let reads_elsewhere = self.reads - found.last_read;
        let has_sat_out = reads_elsewhere >= (found.samples + 1) * u64::from(SLOW_NODE_PAUSE_FACTOR)
            && unused_for >= found.latency() * SLOW_NODE_PAUSE_FACTOR;
        (!has_sat_out && unused_for < PAUSE_MAX).then_some(found)
    }
}

/// Replicas are asked in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    GoodFollower,
    Leader,
    Slow(Duration),
}

#[cfg(test)]
mod tests;
