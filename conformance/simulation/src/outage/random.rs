//! An outage under the simulation's random clients, with all of the simulation's checks.

use super::{Injector, Load, Outage, Work};
use crate::cluster::Cluster;
use crate::plan::{BALANCE_AFTER, Plan, WEB_CLIENTS};
use crate::run::check_run;
use crate::workload::{Habits, Mix, REDIS_CLIENTS};
use anyhow::anyhow;
use katakv_core::Partition;
use std::path::Path;
use std::time::Duration;

/// A partition in which the clients of `load` have keys.
pub(crate) fn partition(load: Load) -> Partition {
    Partition(if load == Load::Pipelines { 2 } else { 0 })
}

/// Runs an outage. Returns its verdict and, after a failure, the timeline of the run. The nodes write their
/// event logs to `record`.
pub(crate) fn run(outage: Outage, seed: u32, record: &Path) -> (anyhow::Result<()>, String) {
    let mut plan = Plan {
        segment_bytes: Outage::SEGMENT_BYTES * if outage.load == Load::LargeValues { 2 } else { 1 },
        // Only these kinds of work run with the balancer. The others need their leader to stay until the
        // fault.
        balance_after: matches!(outage.work, Work::Flush | Work::Checkpoint).then_some(BALANCE_AFTER),
        ..Plan::manual(seed, outage.nodes())
    };
    plan.settings = outage.settings(seed).unwrap_or(plan.settings);
    let mut cluster = Cluster::new(&plan, record);
    if let Err(error) = inject_all_rounds(&mut cluster, outage) {
        return (Err(error), cluster.timeline());
    }
    cluster.history.close();
    cluster.plan.ends = cluster.now;
    let ended = cluster.finish();
    let checked = check_run(cluster.plan.clone(), ended, record);
    match checked.map(|run| run.violations.into_iter().next()) {
        Ok(None) => (Ok(()), String::new()),
        Ok(Some(violation)) => (Err(anyhow!(violation)), cluster.timeline()),
        Err(error) => (Err(error), String::new()),
    }
}

fn inject_all_rounds(cluster: &mut Cluster<'_>, outage: Outage) -> anyhow::Result<()> {
    let mut injector = Injector::new(cluster, outage, partition(outage.load))?;
    if outage.work != Work::Idleness {
        start_clients(cluster, outage.load);
        cluster.run_until(Duration::from_millis(300), || false)?;
    }
    for round in 0..outage.rounds() {
        if outage.timeouts.is_some() {
            injector.inject_lasting(cluster, round)?;
            // Start the clients only now. Until now, only the probe's own requests may reveal the fault to an
            // idle cluster.
            if outage.work == Work::Idleness && round + 1 == outage.rounds() {
                start_clients(cluster, outage.load);
            }
            injector.add_second_fault(cluster, round)?;
            injector.await_full_recovery(cluster)?;
            continue;
        }
        injector.inject(cluster, round)?;
        if outage.work == Work::Idleness {
            start_clients(cluster, outage.load);
        }
        injector.let_fault_last(cluster)?;
        injector.heal(cluster)?;
    }
    injector.end(cluster)
}

/// Starts the clients of `load`, which run until the history is closed.
fn start_clients(cluster: &mut Cluster<'_>, load: Load) {
    let numbers = match load {
        Load::Pipelines => REDIS_CLIENTS,
        Load::Cookies => *WEB_CLIENTS.start()..=*WEB_CLIENTS.start(),
        _ => 1..=4,
    };
    let mix = match load {
        Load::OnlyWrites => Mix::OnlyWrites,
        Load::Deletes => Mix::Deletes,
        Load::Scans => Mix::Scans,
        Load::LargeValues => Mix::LargeValues,
        _ => Mix::Even,
    };
    let habits = Habits {
        mix,
        pause_ms_max: 200,
        ..Habits::USUAL
    };
    let main = cluster.clients(numbers.collect(), habits, Duration::from_hours(1));
    cluster.hosts[cluster.plan.nodes + 1].start(main, None);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_follows_its_mechanism_and_a_run_without_that_mechanism_fails() {
        let record = tempfile::tempdir().unwrap();
        let cluster = &mut Cluster::new(&Plan::manual(1, katakv_core::REPLICAS), record.path());
        let mut inject = |name| {
            let mut injector = Injector::new(cluster, Outage::named(name)?, Partition(0))?;
            injector.inject(cluster, 0).map(|()| cluster.timeline())
        };
        // Three nodes leave none to move to.
        let missed = inject("kill during move with scans").unwrap_err();
        assert!(
            missed.to_string().contains("no longer reaches its pair"),
            "{missed}"
        );
        let timeline = inject("kill during election with scans").unwrap();
        let last = Vec::from_iter(timeline.lines().rev().take(8)).join("\n");
        assert!(
            last.contains("is killed") && last.contains("asked for its vote"),
            "{last}"
        );
    }
}
