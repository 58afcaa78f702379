//! One step of simulated time. Planned runs, outages and operations runs all share this code.

use super::host::Host;
use super::packets::{fate, machine_number};
use crate::history::History;
use crate::plan::Fault;
use katakv_machines::{Fate, Network, STEP};
use katakv_server::server::ServeError;
use rand::rngs::StdRng;
use std::time::Duration;

/// What the owner of the machines has to deal with after a step.
pub enum Incident {
    /// The process has ended. `None` means that it has panicked.
    Ended(Option<Result<(), ServeError>>),
    /// The process has done what no process may do.
    Problem(String),
}

pub struct Step<'a> {
    pub hosts: &'a mut [Host],
    /// How many of the first hosts are for nodes.
    pub nodes: usize,
    pub faults: &'a [Fault],
    pub network: &'a mut Network,
    pub rng: &'a mut StdRng,
    pub now: &'a mut Duration,
    pub history: &'a History,
}

impl Step<'_> {
    /// Runs each process under its faults, and carries the packets. `link` may decide about a packet that the faults
    /// would let arrive. Returns the incidents, each with its machine.
    pub fn take(self, link: impl Fn(usize, usize, &mut StdRng) -> Option<Fate>) -> Vec<(usize, Incident)> {
        let mut incidents = Vec::new();
        let active = |now| self.faults.iter().filter(move |fault| fault.is_active(now));
        let now = *self.now;
        for (number, host) in self.hosts.iter_mut().enumerate() {
            let stops = self.faults.iter().any(|fault| fault.stops_disk(number, now));
            host.set_conditions(
                active(now).filter(|fault| fault.affects_machine(number)),
                stops,
                now,
            );
            if self.faults.iter().any(|fault| fault.pauses(number, now)) {
                host.pause(STEP);
            } else {
                incidents.extend(run_host(host, STEP).into_iter().map(|it| (number, it)));
            }
        }
        *self.now += STEP;
        self.history.set_time(*self.now);
        let active = Vec::from_iter(active(*self.now));
        self.network.step(*self.now, |from, to, server| {
            let [from, to, server] = [from, to, server].map(machine_number);
            match fate(&active, self.nodes, from, to, server, self.rng) {
                arrives @ Fate::Arrives(_) => link(from, to, self.rng).unwrap_or(arrives),
                other => other,
            }
        });
        incidents
    }
}

pub(super) fn run_host(host: &mut Host, time: Duration) -> Vec<Incident> {
    let had_waited = host.machine.has_waited_for_output();
    let ended = host.run(time);
    let mut problems = Vec::from_iter(host.machine.told_too_early());
    if !had_waited && host.machine.has_waited_for_output() {
        problems.push("it waits for output that blocks".into());
    }
    if host.ignores_damage(time) {
        problems.push("it has met a damaged block, and neither reports it nor ends".into());
    }
    let problems = problems.into_iter().map(Incident::Problem);
    problems.chain(ended.map(Incident::Ended)).collect()
}
