//! The nearest replica: the one that replies fastest.
//!
//! While there are reads, each node is asked for its status at intervals, and the time to its reply is
//! measured ([`LatencyEstimate`]). Reads are not measured, because they may wait for the replica to catch up.
//! If a node does not reply, its estimate is dropped (RFC 6298, section 5.7), and the next reply begins a new
//! one.
//!
//! The nearest replica stays the nearest until another one is clearly faster. Otherwise reads would alternate
//! between two that are about equal. A session skips a replica that is behind what it has seen, until that
//! replica reports that it has caught up.
//!
//! This decides only where a read goes first. The session's token decides which replies are valid.

use super::latency::LatencyEstimate;
use katakv_core::session::may_include;
use katakv_core::{EntryId, NodeId, PARTITIONS, Partition, REPLICAS};
use katakv_wire::wire::Status;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// How often the nodes are measured.
const PROBE_INTERVAL: Duration = Duration::from_millis(250);

/// A replica, as one read sees it.
#[derive(Clone, Copy, Debug)]
struct Candidate {
    node: NodeId,
    /// The replica's latency. `None` if it has not been measured or does not reply.
    estimate: Option<LatencyEstimate>,
    /// Whether the replica has reported that it lacks what the session has seen.
    behind: bool,
}

/// Returns the nearest replica, or `None` if none has been measured. The previous choice `before` is kept
/// unless another replica is clearly faster.
fn nearest(candidates: &[Candidate], before: Option<NodeId>) -> Option<NodeId> {
    let measured = || {
        candidates
            .iter()
            .filter_map(|found| Some((found.node, found.estimate?)))
    };
    let (node, estimate) = measured().min_by_key(|(_, estimate)| estimate.round_trip())?;
    let stays = measured()
        .filter(|(other, _)| Some(*other) == before)
        .find(|(_, other)| !estimate.is_clearly_below(*other));
    Some(stays.map_or(node, |(before, _)| before))
}

/// The replica to ask first: `nearest`, unless it is behind and another one is not.
fn first_to_ask(candidates: &[Candidate], nearest: NodeId) -> NodeId {
    let caught_up: Vec<Candidate> = candidates.iter().copied().filter(|found| !found.behind).collect();
    self::nearest(&caught_up, Some(nearest)).unwrap_or(nearest)
}

/// The latencies of all nodes, and the nearest replica of each partition.
#[derive(Debug)]
pub(crate) struct Nearest(Mutex<State>);

#[derive(Debug)]
struct State {
    nodes: Vec<NodeLatency>,
    nearest: [Option<NodeId>; PARTITIONS as usize],
    /// When the nodes were measured last.
    at: Option<Instant>,
}

#[derive(Clone, Debug, Default)]
struct NodeLatency {
    estimate: Option<LatencyEstimate>,
    /// How far the node has applied each partition in which it was behind a session.
    behind: [Option<EntryId>; PARTITIONS as usize],
    /// Whether a probe of the node is in progress.
    probing: bool,
}

impl Nearest {
    /// Creates the state for a cluster with this number of nodes, none of them measured.
    pub(crate) fn new(nodes: usize) -> Nearest {
        Nearest(Mutex::new(State {
            nodes: vec![NodeLatency::default(); nodes],
            nearest: [None; PARTITIONS as usize],
            at: None,
        }))
    }

    /// The replica to ask first for a read that must include `seen`. `None` if none was measured.
    pub(crate) fn first_to_ask(
        &self,
        partition: Partition,
        replicas: [NodeId; REPLICAS],
        seen: EntryId,
    ) -> Option<NodeId> {
        let place = usize::from(partition.0);
        let mut state = self.0.lock();
        let count = replicas.iter().fold(state.nodes.len(), |count, node| {
            count.max(usize::from(node.0) + 1)
        });
        state.nodes.resize(count, NodeLatency::default());
        let candidates = replicas.map(|node| {
            let measured = &state.nodes[usize::from(node.0)];
            Candidate {
                node,
                estimate: measured.estimate,
                behind: measured.behind[place].is_some_and(|applied| !may_include(applied, seen)),
            }
        });
        let nearest = nearest(&candidates, state.nearest[place])?;
        state.nearest[place] = Some(nearest);
        Some(first_to_ask(&candidates, nearest))
    }

    /// The nodes to measure now. Call [`Nearest::record_probe`] for each of them.
    pub(crate) fn nodes_to_probe(&self) -> Vec<NodeId> {
        let mut state = self.0.lock();
        if state.at.is_some_and(|at| at.elapsed() < PROBE_INTERVAL) {
            return Vec::new();
        }
        state.at = Some(Instant::now());
        let mut nodes_to_probe = Vec::new();
        for (id, measured) in (0..=u8::MAX).zip(&mut state.nodes) {
            if !std::mem::replace(&mut measured.probing, true) {
                nodes_to_probe.push(NodeId(id));
            }
        }
        nodes_to_probe
    }

    /// Records the result of a probe: the round trip and the node's status, or `None` if the node has not
    /// replied.
    pub(crate) fn record_probe(&self, node: NodeId, response: Option<(Duration, &Status)>) {
        let measured = &mut self.0.lock().nodes[usize::from(node.0)];
        measured.probing = false;
        let Some((round_trip, status)) = response else {
            measured.estimate = None;
            return;
        };
        measured.estimate = Some(match measured.estimate {
            Some(estimate) => estimate.update(round_trip),
            None => LatencyEstimate::first(round_trip),
        });
        for replica in &status.partitions {
            if let Some(Some(behind)) = measured.behind.get_mut(usize::from(replica.partition.0)) {
                *behind = replica.applied;
            }
        }
    }

    /// Drops the estimate of a node that has not replied to a read.
    pub(crate) fn record_failure(&self, node: NodeId) {
        self.0.lock().nodes[usize::from(node.0)].estimate = None;
    }

    /// Records a replica's reply to a read. `behind` is `None` if the replica has answered, and its last
    /// applied entry if it has refused because it lags.
    pub(crate) fn record_read(&self, node: NodeId, partition: Partition, behind: Option<EntryId>) {
        self.0.lock().nodes[usize::from(node.0)].behind[usize::from(partition.0)] = behind;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Epoch, Index};
    use katakv_wire::wire::{ClusterId, DiskUsage};

    const P: Partition = Partition(3);
    const ALL: [NodeId; REPLICAS] = [NodeId(0), NodeId(1), NodeId(2)];

    fn id(index: u64) -> EntryId {
        EntryId::new(Epoch(1), Index(index))
    }

    /// Replicas that always reply after so many milliseconds.
    fn candidates(ms: [Option<u64>; REPLICAS]) -> [Candidate; REPLICAS] {
        ALL.map(|node| Candidate {
            node,
            estimate: ms[usize::from(node.0)].map(|ms| {
                let round_trip = Duration::from_millis(ms);
                (0..40).fold(LatencyEstimate::first(round_trip), |estimate, _| {
                    estimate.update(round_trip)
                })
            }),
            behind: false,
        })
    }

    #[test]
    fn the_fastest_replica_that_replies_is_the_nearest() {
        assert_eq!(nearest(&candidates([None; 3]), Some(NodeId(1))), None);
        let all = candidates([Some(9), Some(30), Some(5)]);
        assert_eq!(nearest(&all, None), Some(NodeId(2)));
        let without = candidates([Some(9), Some(30), None]);
        assert_eq!(nearest(&without, Some(NodeId(2))), Some(NodeId(0)));
    }

    #[test]
    fn the_nearest_replica_changes_only_for_a_clearly_faster_one() {
        let about_the_same = candidates([Some(10), Some(9), Some(50)]);
        for before in [NodeId(0), NodeId(1)] {
            assert_eq!(nearest(&about_the_same, Some(before)), Some(before));
        }
        let far = candidates([Some(10), Some(3), Some(50)]);
        assert_eq!(nearest(&far, Some(NodeId(0))), Some(NodeId(1)));
    }

    #[test]
    fn a_replica_that_is_behind_is_skipped_unless_all_are() {
        let mut all = candidates([Some(9), Some(30), Some(5)]);
        all[2].behind = true;
        assert_eq!(first_to_ask(&all, NodeId(2)), NodeId(0));
        all[0].behind = true;
        all[1].behind = true;
        assert_eq!(first_to_ask(&all, NodeId(2)), NodeId(2));
    }

    fn replies(nearest: &Nearest, node: NodeId, ms: u64) {
        let status = Status {
            cluster: ClusterId(7),
            node,
            disk_usage: DiskUsage::default(),
            partitions: Vec::new(),
        };
        nearest.record_probe(node, Some((Duration::from_millis(ms), &status)));
    }

    #[test]
    fn only_sessions_that_have_seen_more_skip_a_replica_that_is_behind() {
        let nearest = Nearest::new(3);
        replies(&nearest, NodeId(1), 5);
        replies(&nearest, NodeId(2), 500);
        nearest.record_read(NodeId(1), P, Some(id(6)));
        assert_eq!(nearest.first_to_ask(P, ALL, id(7)), Some(NodeId(2)));
        assert_eq!(nearest.first_to_ask(P, ALL, id(6)), Some(NodeId(1)));
        nearest.record_read(NodeId(1), P, None);
        assert_eq!(nearest.first_to_ask(P, ALL, id(7)), Some(NodeId(1)));
    }

    #[tokio::test(start_paused = true)]
    async fn nodes_are_measured_at_intervals_and_once_at_a_time() {
        let nearest = Nearest::new(3);
        assert_eq!(nearest.nodes_to_probe(), ALL);
        assert_eq!(nearest.nodes_to_probe(), []);
        nearest.record_probe(NodeId(0), None);
        replies(&nearest, NodeId(1), 5);
        tokio::time::advance(PROBE_INTERVAL).await;
        assert_eq!(nearest.nodes_to_probe(), [NodeId(0), NodeId(1)]);
    }

    #[test]
    fn a_node_that_is_back_is_measured_anew() {
        let nearest = Nearest::new(3);
        for _ in 0..40 {
            replies(&nearest, NodeId(0), 500);
            replies(&nearest, NodeId(1), 100);
        }
        assert_eq!(nearest.first_to_ask(P, ALL, EntryId::ZERO), Some(NodeId(1)));
        nearest.record_failure(NodeId(0));
        replies(&nearest, NodeId(0), 5);
        assert_eq!(nearest.first_to_ask(P, ALL, EntryId::ZERO), Some(NodeId(0)));
    }
}
