//! A trace with server steps between its own steps, and how a seed chooses them.

use crate::real::{ServerStep, is_at_client};
use crate::traces::checksum;
use katakv_codec as codec;
use katakv_core::{Log, NodeId, PARTITIONS};
use katakv_model_actors::{Action, MemNode, State, StoreAfterCrash};
use katakv_model_trace::Trace;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A trace with server steps. As JSON, a schedule is a trace with three more keys, so every command that
/// reads traces can open it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Schedule {
    #[serde(flatten, deserialize_with = "crate::flattened::deserialize")]
    pub trace: Trace,
    pub partition: u8,
    pub segment_bytes: u64,
    pub server_steps: Vec<Inserted>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Inserted {
    /// How many steps of the trace come before this one.
    pub after: usize,
    pub node: NodeId,
    pub step: ServerStep,
}

impl Schedule {
    /// Inserts server steps into `trace`, whose checksum is the seed.
    pub fn of(mut trace: Trace) -> anyhow::Result<Schedule> {
        trace.steps.truncate(realizable_prefix_len(&trace.steps));
        let states = trace.replay(&trace.cluster()?)?;
        let mut random = StdRng::seed_from_u64(checksum(&trace).into());
        // One node does little background work, so that changes pile up in its memtable.
        let lazy = NodeId(random.random_range(0..3));
        let mut server_steps = Vec::new();
        for (after, (action, around)) in (1..).zip(trace.steps.iter().zip(states.windows(2))) {
            if is_at_client(action) {
                continue;
            }
            let node = action.node();
            let another = burst_probability(
                around[0].replica(node).node(),
                around[1].replica(node).node(),
                node == lazy,
            );
            while random.random_bool(another) {
                server_steps.extend(random_burst(&mut random).into_iter().map(|step| Inserted {
                    after,
                    node,
                    step,
                }));
            }
        }
        // A checkpoint has a whole log in one record, which must fit into a segment.
        let logs = states
            .iter()
            .flat_map(State::all)
            .map(|replica| replica.node().log().all());
        let log_bytes = logs
            .map(|log| codec::encode(&log).len() as u64)
            .max()
            .unwrap_or(0);
        Ok(Schedule {
            trace,
            partition: random.random_range(0..PARTITIONS),
            segment_bytes: log_bytes + random.random_range(200..400),
            server_steps,
        })
    }

    /// Whether `node` is compared right after the first `steps` steps. A read sorts the memtable, so the flusher
    /// must sometimes come first. The comparison then follows the flusher's step.
    pub fn is_compared_before_flush(&self, steps: usize, node: NodeId) -> bool {
        self.server_steps_after(steps)
            .next()
            .map(|next| (next.node, next.step))
            != Some((node, ServerStep::Store))
    }

    /// The server steps between the first `steps` steps of the trace and the next one.
    pub fn server_steps_after(&self, steps: usize) -> impl Iterator<Item = &Inserted> {
        self.server_steps
            .iter()
            .filter(move |inserted| inserted.after == steps)
    }
}

/// Returns the probability of each further burst of server steps, after a step from `before` to `after`.
/// Background work has the most to get wrong right after the store has changed, and the rarest changes get
/// the most bursts.
fn burst_probability(before: &MemNode, after: &MemNode, is_lazy: bool) -> f64 {
    let has_installed = after.log().compacted().index > before.applied().index;
    let has_quarantined = before.store().in_quarantine() != after.store().in_quarantine();
    if has_installed || has_quarantined {
        0.88
    } else if before.store() != after.store() && !is_lazy {
        0.7
    } else {
        0.15
    }
}

/// Chooses a burst: a few server steps in a row. Single steps alone would seldom complete a flush or a purge.
fn random_burst(random: &mut StdRng) -> Vec<ServerStep> {
    use ServerStep::{BrokenTransfer, Checkpoint, Log, Merge, PowerFailure, Read, Store};
    let workers = if random.random() { [0, 1] } else { [1, 0] };
    let [one, other] = workers.map(|worker| Checkpoint { worker });
    let [now, earlier] = [0, random.random_range(1..12)].map(|syncs_ago| PowerFailure { syncs_ago });
    let weighted: [(u32, &[ServerStep]); 12] = [
        (8, &[Store]),
        (4, &[Store, Store]),
        (2, &[Store, Store, Store]),
        (8, &[Read]),
        (2, &[one]),
        (4, &[one, other, Log, now]),
        (1, &[one, Log, earlier]),
        (1, &[now]),
        (1, &[Store, Store, now]),
        (3, &[one, other, Store, Store, Store]),
        (1, &[Merge]),
        (2, &[BrokenTransfer]),
    ];
    let chosen = weighted.choose_weighted(random, |(weight, _)| *weight);
    chosen.expect("the weights are positive").1.to_vec()
}

/// Returns the length of the prefix of `steps` whose faults are only power failures. The model also loses
/// synced data: a whole disk, or a store that an earlier crash has kept. Only the plain replay takes such a
/// step, by editing the files.
pub(super) fn realizable_prefix_len(steps: &[Action]) -> usize {
    let mut kept = BTreeSet::new();
    let is_realizable = |action: &&Action| {
        match action {
            Action::Lose { .. } => return false,
            Action::Crash {
                node,
                store: StoreAfterCrash::Lost,
                ..
            } => return !kept.contains(node),
            Action::Crash { node, .. } => kept.insert(*node),
            Action::Compact { node } => kept.remove(node),
            _ => false,
        };
        true
    };
    steps.iter().take_while(is_realizable).count()
}

/// Whether `node` may write tables before the `later` steps. It may not if its next crash loses the store and
/// comes before its next compaction: the model then expects the store of the last compaction.
pub fn may_flush(node: NodeId, later: &[Action]) -> bool {
    let mut own = later.iter().filter(|action| action.node() == node);
    let next = own.find(|action| matches!(action, Action::Crash { .. } | Action::Compact { .. }));
    !matches!(
        next,
        Some(Action::Crash {
            store: StoreAfterCrash::Lost,
            ..
        })
    )
}
