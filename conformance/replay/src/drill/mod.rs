//! Fixed scripts of faults on a quiet cluster of three whole servers, which run as in production.
//!
//! | file | what is compared |
//! |---|---|
//! | `replicas` | who answers and who leads, with the model of replicas with faulty disks |
//! | `answers` | what each node then tells clients, backups, probes and operators, with its fault in that model |
//! | `wait` | the reply to `WAIT`, with what the disks really hold |
//! | `outcomes` | the reply to a write that the router has not heard of in time, with what the write has done |
//! | `cures` | what a follower may do after a restart without its fault, with what any follower may do |
//! | `links` | the time to recover after a long or silent cut, with the guaranteed time |
//!
//! `outcomes` and `cures` were written for two bugs that the other generated tests had missed. So catching
//! those two bugs is no measure of the suite.

mod answers;
mod cures;
mod links;
mod outcomes;
mod replicas;
mod wait;

use cures::CurableFault;
use katakv_core::{Partition, REPLICAS};
use katakv_model_policy::replica::{Event, paths};
use katakv_simulation::cluster::Cluster;
use katakv_simulation::data_dir::DataDir;
use katakv_simulation::outage::Outage;
use katakv_simulation::outage::UNTIL_HEALED;
use katakv_simulation::outage::probe::Probe;
use katakv_simulation::plan::{Fault, FaultKind, Plan, Settings};
use katakv_simulation::watchdog;
use links::Cut;
use outcomes::Reconnect;
use std::fmt;
use std::time::Duration;
use wait::Wait;

/// A request counts as served only if it is answered within this time, which allows for a few slow syncs.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(1500);

/// A fixed script of faults, with its own checks.
#[derive(Clone)]
pub struct Drill(Script);

#[derive(Clone)]
enum Script {
    Replicas(Vec<Event>),
    Wait(Wait),
    Outcomes(Reconnect),
    Links(Cut),
    Cures(CurableFault),
}

impl Drill {
    /// Returns the drills that test `guarantee`.
    pub fn of(guarantee: &str) -> Vec<Drill> {
        match guarantee {
            "replication" => {
                let waits = Wait::all().into_iter().map(Script::Wait);
                waits
                    .chain(Reconnect::ALL.map(Script::Outcomes))
                    .map(Drill)
                    .collect()
            }
            "failover" => {
                let replicas = paths::covering().into_iter().map(Script::Replicas);
                let links = Cut::ALL.map(Script::Links);
                replicas
                    .chain(links)
                    .chain(CurableFault::ALL.map(Script::Cures))
                    .map(Drill)
                    .collect()
            }
            _ => Vec::new(),
        }
    }

    /// The name of the drill's family.
    pub fn kind(&self) -> &'static str {
        match self.0 {
            Script::Replicas(_) => "faulty disks",
            Script::Wait(_) => "wait",
            Script::Outcomes(_) => "outcomes",
            Script::Links(_) => "cut links",
            Script::Cures(_) => "cures",
        }
    }

    /// Runs the drill on a new simulated cluster.
    ///
    /// # Errors
    /// Returns the first thing that the servers do wrong.
    pub fn run(&self) -> anyhow::Result<()> {
        let mut plan = Plan {
            segment_bytes: Outage::SEGMENT_BYTES,
            settings: Settings::shipped(),
            ..Plan::manual(crc32c::crc32c(self.to_string().as_bytes()), REPLICAS)
        };
        // In production, TCP's timeout and the scrub's next pass come too late to make up for a bug. So keep
        // them from hiding one here.
        plan.settings.tcp_timeout = Duration::from_secs(50);
        plan.settings.scrub.interval_ms = u32::MAX;
        if matches!(self.0, Script::Wait(_)) {
            plan.settings.timeouts = wait::ELECTION_TIMEOUT_FACTOR;
        }
        let record = DataDir::in_memory(None)?;
        watchdog::watch("katakv-conformance replay --generated", record.path(), || {
            let cluster = &mut Cluster::new(&plan, record.path());
            let mut probe = Probe::start(cluster, Partition(0));
            let replicas = probe.await_recovery(cluster)?;
            match &self.0 {
                Script::Replicas(path) => replicas::replay(path, cluster, &mut probe),
                Script::Wait(wait) => wait.run(cluster, &probe, replicas),
                Script::Outcomes(reconnect) => reconnect.run(cluster, &probe),
                Script::Links(cut) => cut.run(cluster, &mut probe, replicas),
                Script::Cures(cure) => cure.run(cluster, &mut probe, replicas),
            }
        })
    }
}

impl fmt::Display for Drill {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Script::Replicas(path) => f.write_str(&replicas::name(path)),
            Script::Wait(wait) => wait.fmt(f),
            Script::Outcomes(reconnect) => reconnect.fmt(f),
            Script::Links(cut) => cut.fmt(f),
            Script::Cures(cure) => cure.fmt(f),
        }
    }
}

/// Returns a fault of `machine` that begins now and lasts, in the first of its [variants](Fault::variant).
fn lasting_fault(kind: FaultKind, machine: usize) -> Fault {
    Fault::new(kind, machine, Duration::ZERO..UNTIL_HEALED)
}

/// The severity that selects the second variant of a fault.
const SECOND_VARIANT_SEVERITY: f64 = 1.5 / 300.0;
