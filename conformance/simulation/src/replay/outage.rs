//! A fault under load, after a trace has healed. It reaches what no trace can schedule: timeouts, reconnects, checkpoints
//! and snapshots. The faults are the simulation's, but each lasts until the sessions have worked around it.

use super::workload::Workload;
use super::{Servers, partition};
use crate::plan::Fault;
use crate::plan::FaultKind::{self, *};
use Conditions::{Busy, Crowd, Idle, Repeated, SlowLinks, StalledLinks};
use Victim::{Follower, Leader};
use anyhow::{Context, ensure};
use katakv_core::{AckLevel, Epoch, NodeId, REPLICAS};
use katakv_machines::STEP;
use katakv_model_lib::MEMBERS;
use rand::Rng;
use std::time::Duration;

/// Long enough for a leader to slow its heartbeats down, and for the followers to miss some.
const IDLE_FOR: Duration = Duration::from_secs(3);
/// Shorter than an election timeout.
const STALLED_FOR: Duration = Duration::from_millis(150);
/// With this severity, a slow disk delays the store's tables by up to 170 ms, and leaves the log alone.
const SLOW_TABLES: f64 = 0.335;
/// With this severity, a packet takes up to 90 ms, so the nodes stretch their timers.
const SLOW_PACKETS: f64 = 0.3;

/// A fault of one node that the cluster must hide from its clients.
#[derive(Debug)]
pub struct Outage {
    pub name: &'static str,
    /// The guarantee that is at stake.
    pub guarantee: &'static str,
    victim: Victim,
    kind: FaultKind,
    conditions: Conditions,
}

#[derive(Debug)]
enum Victim {
    Leader,
    Follower,
}

/// The circumstances of the fault.
#[derive(Debug, PartialEq)]
enum Conditions {
    Busy,
    /// All sessions write at the moment of the fault.
    Crowd,
    Idle,
    /// The outage's fault occurs, ends, and occurs again.
    Repeated,
    SlowLinks,
    StalledLinks,
}

const fn outage(
    guarantee: &'static str,
    name: &'static str,
    victim: Victim,
    kind: FaultKind,
    conditions: Conditions,
) -> Outage {
    Outage {
        name,
        guarantee,
        victim,
        kind,
        conditions,
    }
}

#[rustfmt::skip]
pub static OUTAGES: [Outage; 16] = [
    outage("replication", "a follower is killed twice", Follower, Kill, Repeated),
    outage("replication", "a follower loses power", Follower, PowerFailure, Busy),
    outage("replication", "a follower loses its disk", Follower, LostDisk, Busy),
    outage("replication", "two leaders lose power in turn", Leader, PowerFailure, Repeated),
    outage("failover", "the leader is killed on a slow network", Leader, Kill, SlowLinks),
    outage("failover", "a leader whose links had stalled is killed", Leader, Kill, StalledLinks),
    outage("failover", "the leader is stopped", Leader, Stop, Busy),
    outage("failover", "the leader is paused", Leader, Pause, Busy),
    outage("failover", "the log of the leader hangs", Leader, HungDisk, Busy),
    outage("failover", "an idle leader is unreachable", Leader, Isolation, Idle),
    outage("read-your-writes", "two leaders are cut off in turn", Leader, CutFromPeers, Repeated),
    outage("read-your-writes", "an idle leader is cut off from its peers", Leader, CutFromPeers, Idle),
    outage("read-your-writes", "a failover loses the writes of many sessions", Leader, CutFromPeers, Crowd),
    outage("read-your-writes", "the replies of the leader are lost", Leader, CutLink, Busy),
    outage("read-your-writes", "a follower is cut off from its peers", Follower, CutFromPeers, Busy),
    outage("read-your-writes", "a follower is unreachable", Follower, Isolation, Busy),
];

impl Outage {
    pub(super) fn named(name: &str) -> anyhow::Result<&'static Outage> {
        let found = OUTAGES.iter().find(|it| it.name == name);
        found.with_context(|| {
            format!(
                "there is no outage {name:?}; choose one of {:?}",
                OUTAGES.each_ref().map(|it| it.name)
            )
        })
    }
}

impl Servers<'_> {
    /// Runs the sessions through the outage, through the return of its victim, and through a power failure of all nodes.
    pub(super) fn run_outage(&mut self, outage: &Outage, workload: &mut Workload) -> anyhow::Result<()> {
        self.during = format!("after which {}", outage.name);
        self.prepare(&outage.conditions, workload)?;
        let offset = match outage.victim {
            Leader => 0,
            Follower => workload.rng.random_range(1..REPLICAS),
        };
        if outage.conditions == Repeated {
            self.fail_and_heal(outage, offset, workload)?;
            workload.begin_writes(&self.sessions, AckLevel::All);
            self.run_load(workload, 0)?;
            self.during += ", and comes again";
        }
        self.fail_and_heal(outage, offset, workload)?;

        self.during += ", and all nodes lose power";
        let begins = STEP * workload.rng.random_range(5..20);
        self.cluster.add_fault(Fault {
            ends: begins + STEP,
            ..fault(Blackout, 0, begins)
        });
        self.run_load(workload, 2)
    }

    /// The victim is the node whose id is `offset` above the leader's.
    fn fail_and_heal(
        &mut self,
        outage: &Outage,
        offset: usize,
        workload: &mut Workload,
    ) -> anyhow::Result<()> {
        let victim = (usize::from(self.leader()?.1.0) + offset) % REPLICAS;
        // A disk stops a little before its power fails.
        let is_delayed = outage.conditions == Busy || outage.kind == PowerFailure;
        let delay = if is_delayed {
            workload.rng.random_range(5..15)
        } else {
            0
        };
        self.cluster.add_fault(fault(outage.kind, victim, STEP * delay));
        workload.begin_risky_writes(&self.sessions, outage.conditions == Crowd);
        self.run_load(workload, 4)?;

        self.during += ", and that fault ends";
        self.cluster.end_faults(outage.kind);
        self.cluster.end_faults(SlowNetwork);
        self.run_load(workload, 2)
    }

    fn prepare(&mut self, conditions: &Conditions, workload: &mut Workload) -> anyhow::Result<()> {
        // Slow syncs make groups of records, and slow flushes let the log run ahead of the store.
        let has_slow_syncs = workload.rng.random();
        for machine in 0..REPLICAS {
            if has_slow_syncs {
                self.cluster.hosts[machine].sync_takes = STEP * 2;
            } else {
                self.cluster.add_fault(Fault {
                    severity: SLOW_TABLES,
                    ..fault(SlowDisk, machine, Duration::ZERO)
                });
            }
        }
        let (epoch, leader) = self.leader()?;
        let at_leader = |kind| fault(kind, leader.0.into(), Duration::ZERO);
        match conditions {
            Busy | Crowd | Repeated => return Ok(()),
            Idle => {
                self.cluster.run_until(IDLE_FOR, || false)?;
                ensure!(
                    self.leader()? == (epoch, leader),
                    "{leader} loses its leadership in an idle, healthy cluster"
                );
                return Ok(());
            }
            SlowLinks => self.cluster.add_fault(Fault {
                severity: SLOW_PACKETS,
                ..at_leader(SlowNetwork)
            }),
            StalledLinks => self.cluster.add_fault(Fault {
                severity: 1.0,
                ends: STALLED_FOR,
                ..at_leader(LateConnection)
            }),
        }
        self.run_load(workload, 0)
    }

    /// The newest leader of the trace's partition.
    fn leader(&mut self) -> anyhow::Result<(Epoch, NodeId)> {
        let mut leaders = Vec::new();
        for node in MEMBERS {
            let status = self.status(node, partition())?;
            leaders.extend(status.leader.map(|leader| (status.epoch, leader)));
        }
        leaders.into_iter().max().context("no node leads")
    }
}

/// A fault of `machine` that does not end by itself. A cut link is the one to the router, and a hung disk stops the log.
fn fault(kind: FaultKind, machine: usize, begins: Duration) -> Fault {
    Fault {
        number: 0,
        kind,
        begins,
        ends: Duration::from_hours(1),
        machine,
        other: REPLICAS,
        third: 0,
        severity: 0.0,
    }
}
