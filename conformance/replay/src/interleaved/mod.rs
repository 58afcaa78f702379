//! Replays traces with the server's own steps between the model's steps.
//!
//! The model and the server share the protocol's code, so a server's bugs are mostly in what the model lacks:
//! flushes, checkpoints, segments, caches. These are stuttering steps, which must not change the model's state.
//! Each trace needs new nodes and many recoveries, so this replay takes far fewer traces than `harness`.
//!
//! The log's segments hold only a few hundred bytes here, so they rotate often. A crash keeps only what the
//! node has really synced, and the unsynced records that the trace lets survive. So a node that skips a sync
//! diverges.
//!
//! | file | what it holds |
//! |---|---|
//! | `schedule` | a trace with server steps, chosen by a seed or read from a file |
//! | `walks` | long traces with overwrites, deletes and snapshots |
//! | `shrink` | removes steps of both kinds from a schedule that diverges, and saves it |

mod schedule;
mod shrink;
#[cfg(test)]
mod tests;
mod walks;

pub use schedule::{Inserted, Schedule, may_flush};
pub use shrink::shrink;
pub use walks::{WORKLOADS, walk, walk_in};

use crate::harness::Divergence;
use crate::model_run::ModelRun;
use crate::real::{Mismatch, Moment, RealCluster, ServerStep, is_at_client, on_stepped_platform};
use katakv_core::{PARTITIONS, Partition};
use katakv_model_actors::{Action, State};
use katakv_model_process::panic_guard::guard_panic;
use katakv_platform::Mechanism;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The fewest long walks that the main job takes, and that the replay of a guarantee takes.
pub const WALKS: u64 = 40;

/// Replays `schedule` on new nodes in `data_dir`, and returns the mechanisms that they have reached. `number`
/// only identifies the schedule in a divergence.
pub fn replay(
    number: usize,
    schedule: &Schedule,
    data_dir: &Path,
) -> Result<BTreeSet<Mechanism>, Box<Divergence>> {
    // A panic leaves this value as the result, with the step that was under way.
    let mut at = Box::new(Divergence {
        trace: number,
        step: 0,
        action: "before the first step".to_owned(),
        mismatch: Mismatch::Assertion,
    });
    let (result, reached) = on_stepped_platform(|| guard_panic(|| take_steps(schedule, data_dir, &mut at)));
    match result {
        Some(Ok(())) => return Ok(reached),
        Some(Err(mismatch)) => at.mismatch = mismatch,
        None => {}
    }
    Err(at)
}

fn take_steps(schedule: &Schedule, data_dir: &Path, at: &mut Divergence) -> Result<(), Mismatch> {
    let trace = &schedule.trace;
    let mut model = ModelRun::new(trace)?;
    model.follow(trace);
    let is_valid = model.impossible_step(trace).is_none()
        && schedule::realizable_prefix_len(&trace.steps) == trace.steps.len()
        && schedule.partition < PARTITIONS
        && schedule
            .server_steps
            .iter()
            .all(|it| it.after <= trace.steps.len() && model.empty.0.find(it.node).is_some());
    if !is_valid {
        return Err(Mismatch::NotEnabled);
    }
    let cluster = &model.cluster;
    let partition = Partition(schedule.partition);
    let mut real = RealCluster::with_background(data_dir, cluster, partition, schedule.segment_bytes)?;
    let mut states = vec![model.state_after(0)];
    let (prelude, path) = model.path.split_at(model.prelude.len());
    for step in prelude {
        real.repeat_checked_step(cluster, &step.action, &step.transition)?;
        states.push(&step.transition.state);
    }
    for taken in 0..=path.len() {
        at.step = taken;
        let step = path[..taken].last();
        states.extend(step.map(|step| &step.transition.state));
        let moment = |node| Moment {
            cluster,
            node,
            states: &states,
            may_flush: may_flush(node, &trace.steps[taken..]),
        };
        if let Some(step) = step.filter(|step| !is_at_client(&step.action)) {
            at.action = step.action.to_string();
            real.repeat_checked_step(cluster, &step.action, &step.transition)?;
            let node = step.action.node();
            if schedule.is_compared_before_flush(taken, node) {
                real.compare_node(&moment(node), touches_store(&step.action, &states))?;
            }
        }
        let mut compactable = BTreeMap::new();
        for inserted in schedule.server_steps_after(taken) {
            at.action = format!("after which {} {}", inserted.node, inserted.step);
            let now = moment(inserted.node);
            real.server_step(inserted.step, &now, compactable.entry(inserted.node).or_default())
                .map_err(|error| {
                    error
                        .downcast()
                        .unwrap_or_else(|other| Mismatch::Node(other.into()))
                })?;
            real.compare_node(
                &now,
                matches!(inserted.step, ServerStep::Store | ServerStep::BrokenTransfer),
            )?;
        }
    }
    Ok(())
}

/// Whether `action`, which has led to the last of `states`, changes or flushes its node's store.
fn touches_store(action: &Action, states: &[&State]) -> bool {
    let [before, after] =
        [2, 1].map(|back| states[states.len() - back].replica(action.node()).node().store());
    before != after || matches!(action, Action::Crash { .. } | Action::Compact { .. })
}
