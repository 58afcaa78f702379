//! Lets several traces share one restart of a node, since a restart takes longer than all other steps of a
//! trace together.
//!
//! A node has ten partitions, and each trace uses one. The *siblings* of a trace are the traces right after
//! it that have the same steps up to their last crash. Their partitions get the first trace's inputs, too,
//! and go through that crash with it. Each sibling later resumes in its own partition, once its replicas are
//! found equal to the model's.

use super::RealCluster;
use crate::real::enabled_steps::EnabledSteps;
use crate::real::network::SimulatedNetwork;
use crate::real::records::Records;
use katakv_core::PARTITIONS;
use katakv_model_actors::Action;
use katakv_model_trace::Trace;

/// The fewest siblings for which a restart is shared. Sharing needs three new nodes, so it pays only if it
/// saves at least three restarts.
const SIBLINGS_MIN: u8 = 3;

/// The harness's own bookkeeping after the shared crash. The replicas themselves wait in their partitions.
pub(super) struct Fork {
    /// How many steps were taken, including those that set up the scope's initial state.
    steps: usize,
    network: SimulatedNetwork,
    enabled_steps: EnabledSteps,
    records: Vec<Records>,
}

/// How many traces at the start of `later` can share the last crash of `trace`. Returns 0 if too few can.
pub fn sibling_count(trace: &Trace, later: &[Trace]) -> u8 {
    // The harness discards records and names snapshots in only one partition at a time. So traces cannot
    // share a crash that loses records, a lost disk, or a compaction.
    let is_shareable = |action: &Action| match action {
        Action::Crash { keep, of, .. } => keep == of,
        Action::Lose { .. } | Action::Compact { .. } => false,
        _ => true,
    };
    let prefix = up_to_last_restart(trace);
    if prefix.is_empty() || trace.mutant.is_some() || !prefix.iter().all(is_shareable) {
        return 0;
    }
    let follows = |other: &&Trace| {
        other.scope == trace.scope && other.mutant.is_none() && up_to_last_restart(other) == prefix
    };
    let count = later
        .iter()
        .take(usize::from(PARTITIONS - 1))
        .take_while(follows)
        .count() as u8;
    if count < SIBLINGS_MIN { 0 } else { count }
}

/// Whether a node restarts in `action`.
pub fn is_restart(action: &Action) -> bool {
    matches!(action, Action::Crash { .. } | Action::Lose { .. })
}

fn up_to_last_restart(trace: &Trace) -> &[Action] {
    let last = trace.steps.iter().rposition(is_restart);
    &trace.steps[..last.map_or(0, |last| last + 1)]
}

impl RealCluster {
    /// Saves the point from which the sibling traces will resume, and stops copying inputs to their
    /// partitions. Called after the current trace's last restart, when it has taken `steps` steps.
    pub fn fork(&mut self, steps: usize) {
        if self.siblings > 0 {
            self.nodes.iter_mut().for_each(|node| node.siblings = 0);
            self.fork = Some(Fork {
                steps,
                network: self.network.clone(),
                enabled_steps: self.enabled_steps.clone(),
                records: self.nodes.iter().map(|node| node.records.clone()).collect(),
            });
        }
    }

    /// Switches to the partition of the next sibling trace, if one is waiting. Returns how many steps that
    /// partition has already taken.
    pub fn resume(&mut self) -> Option<usize> {
        let fork = self.fork.as_ref().filter(|_| self.partition.0 < self.siblings)?;
        self.partition.0 += 1;
        self.network = fork.network.clone();
        self.network.readdress(self.partition);
        self.enabled_steps = fork.enabled_steps.clone();
        for (node, records) in self.nodes.iter_mut().zip(&fork.records) {
            node.records = records.clone();
        }
        Some(fork.steps)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::harness::replay;
    use crate::traces::Suite;

    #[test]
    fn traces_that_share_a_crash_take_every_edge() {
        let suite = Suite::named("tiny with start=Leading,levels=[Leader]").unwrap();
        let counts = (1..)
            .zip(&suite.traces)
            .map(|(next, trace)| sibling_count(trace, &suite.traces[next..]));
        let least = counts.filter(|count| *count > 0).min();
        assert_eq!(least, Some(SIBLINGS_MIN));
        let data_dir = katakv_simulation::data_dir::temporary_in_memory().unwrap();
        let coverage = replay(&suite.traces, data_dir.path(), 1, |_| {}).unwrap();
        assert_eq!(coverage.edges(), suite.edges);
    }
}
