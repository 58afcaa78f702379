//! Runs a cluster piece by piece, for a caller that has a schedule of its own. Each method fails if a process has ended by itself.

use super::packets::machine_number;
use super::{Cluster, name, step};
use crate::plan::{Fault, FaultKind, describe};
use anyhow::{bail, ensure};
use katakv_machines::{Fate, STEP};
use std::collections::BTreeSet;
use std::time::Duration;

/// How often packets may go back and forth while no time passes.
const ROUNDS_MAX: usize = 1000;

impl Cluster<'_> {
    /// Runs the processes of `machines` for `time`, which may be zero. Then delivers packets and lets their receivers
    /// react, until nobody sends any more. Only the clocks of `machines` advance.
    pub fn run_only(&mut self, machines: &[usize], time: Duration) -> anyhow::Result<()> {
        for number in machines {
            self.run_host(*number, time);
        }
        let mut woken = BTreeSet::from_iter(machines.iter().copied());
        for _ in 0..ROUNDS_MAX {
            for number in std::mem::take(&mut woken) {
                self.run_host(number, Duration::ZERO);
            }
            self.ensure_no_problem()?;
            self.network.step(self.now, |_, to, _| {
                woken.insert(machine_number(to));
                Fate::Arrives(Duration::ZERO)
            });
            if woken.is_empty() {
                return Ok(());
            }
        }
        bail!("the processes keep sending packets, although no time passes")
    }

    /// Runs all processes until `is_done`, for `time_max` at most. Returns `false` if the time is up.
    pub fn run_until(&mut self, time_max: Duration, is_done: impl Fn() -> bool) -> anyhow::Result<bool> {
        let deadline = self.now + time_max;
        while !is_done() && self.now < deadline {
            self.step();
            self.ensure_no_problem()?;
        }
        Ok(is_done())
    }

    /// Adds a fault whose times count from now.
    pub fn add_fault(&mut self, mut fault: Fault) {
        fault.begins += self.now;
        fault.ends += self.now;
        self.plan.faults.push(fault);
        self.begun.push(false);
        self.ended.push(false);
    }

    pub fn end_faults(&mut self, is_meant: impl Fn(FaultKind) -> bool) {
        for fault in self.plan.faults.iter_mut().filter(|fault| is_meant(fault.kind)) {
            fault.ends = fault.ends.min(self.now.max(fault.begins + STEP));
        }
    }

    /// Lists the faults, the servers' mechanisms and the random clients' operations so far, in order of time.
    pub fn timeline(&self) -> String {
        let name = |machine| name(machine, self.plan.nodes);
        let mut events = Vec::new();
        for fault in &self.plan.faults {
            let what = describe(fault, name);
            events.push((fault.begins, format!("FAULT   {what}")));
            events.push((fault.ends, format!("HEALED  {what}")));
        }
        for (time, machine, mechanism) in &self.reached {
            events.push((*time, format!("{:<8}{}", name(*machine), mechanism.name())));
        }
        events.extend(
            self.history
                .timeline_lines()
                .into_iter()
                .map(|(time, line)| (time, format!("client  {line}"))),
        );
        events.retain(|(time, _)| *time <= self.now);
        events.sort_by_key(|(time, _)| *time);
        let line = |(time, text): (Duration, String)| format!("{:>7.2} s  {text}\n", time.as_secs_f64());
        events.into_iter().map(line).collect()
    }

    fn run_host(&mut self, number: usize, time: Duration) {
        self.start_if_due(number);
        for incident in step::run_host(&mut self.hosts[number], time) {
            self.handle_incident(number, incident, self.now);
        }
    }

    fn ensure_no_problem(&self) -> anyhow::Result<()> {
        ensure!(self.problems.is_empty(), "{}", self.problems.join("; "));
        Ok(())
    }
}
