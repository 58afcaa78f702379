//! Several traces share one restart of a node, which takes longer than all other steps of a trace together.
//!
//! A node has ten partitions, and each trace uses one. If the next traces begin with the same steps up to
//! their last crash, their partitions get the first trace's inputs, too, and go through that crash with it.
//! Each of those traces later resumes in its own partition, once its replicas are found equal to the model's.

use super::RealCluster;
use crate::replay::real::enabled_steps::EnabledSteps;
use crate::replay::real::network::SimulatedNetwork;
use crate::replay::real::records::Records;
use katakv_core::PARTITIONS;
use katakv_model_lib::Action;
use katakv_model_trace::Trace;

/// Sharing needs new nodes. Starting three of them is worth it only if it saves as many restarts.
const FOLLOWERS_MIN: u8 = 3;

/// The harness's own bookkeeping after the shared crash. The replicas themselves wait in their partitions.
pub(super) struct Fork {
    /// How many steps were taken, the prelude included.
    steps: usize,
    network: SimulatedNetwork,
    enabled_steps: EnabledSteps,
    records: Vec<Records>,
}

/// How many of the `later` traces can share the last crash of `trace`. They follow it without a gap.
pub fn followers(trace: &Trace, later: &[Trace]) -> u8 {
    // Records are lost and snapshots are named one partition at a time, so those steps cannot be shared.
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
    if count < FOLLOWERS_MIN { 0 } else { count }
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
    /// The current trace has taken its last restart, after `steps`. From now on its followers wait.
    pub(crate) fn fork(&mut self, steps: usize) {
        if self.followers > 0 {
            self.nodes.iter_mut().for_each(|node| node.followers = 0);
            self.fork = Some(Fork {
                steps,
                network: self.network.clone(),
                enabled_steps: self.enabled_steps.clone(),
                records: self.nodes.iter().map(|node| node.records.clone()).collect(),
            });
        }
    }

    /// Continues with the next follower's partition, if one waits. Returns how many steps it has taken.
    pub(crate) fn resume(&mut self) -> Option<usize> {
        let fork = self.fork.as_ref().filter(|_| self.partition.0 < self.followers)?;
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
    use crate::replay::harness::replay;
    use crate::replay::traces::Suite;

    #[test]
    fn traces_that_share_a_crash_take_every_edge() {
        let suite = Suite::named("tiny with start=Leading,levels=[Leader]").unwrap();
        let counts = (1..)
            .zip(&suite.traces)
            .map(|(next, trace)| followers(trace, &suite.traces[next..]));
        let least = counts.filter(|count| *count > 0).min();
        assert_eq!(least, Some(FOLLOWERS_MIN));
        let data_dir = crate::temporary_in_memory().unwrap();
        let coverage = replay(&suite.traces, data_dir.path(), 1, |_| {}).unwrap();
        assert_eq!(coverage.edges(), suite.edges);
    }
}
