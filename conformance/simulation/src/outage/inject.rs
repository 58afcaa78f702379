//! Aims a fault at a piece of work, without depending on a lucky seed. The work is provoked until a node
//! reports its mechanism, and that node's disk then stalls until the fault has begun. `AimedPowerFailure` and
//! `DiskError` are injected at a disk call instead.

use super::probe::{Probe, finish};
use super::{Outage, Work};
use crate::cluster::Cluster;
use crate::plan::{Fault, FaultKind};
use anyhow::{bail, ensure};
use katakv_client::client::ClientOptions;
use katakv_core::{AckLevel, Partition, REPLICAS};
use katakv_machines::{Injection, STEP};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::time::Duration;

/// How many times the work is provoked. Each time it must begin within `BEGINS_WITHIN`.
const ATTEMPTS: u32 = 4;
const BEGINS_WITHIN: Duration = Duration::from_secs(5);
/// Shorter than an election timeout.
const BRIEF_FAULT_TIME: Duration = Duration::from_millis(150);
/// Long enough for a failover, and for the health checks to notice a fault.
const NOTICED_FAULT_TIME: Duration = Duration::from_millis(1200);
/// Long enough for a leader to slow its heartbeats down, and for the followers to miss some.
const IDLE_TIME: Duration = Duration::from_secs(3);
pub const UNTIL_HEALED: Duration = Duration::from_hours(1);
/// Two writes of this size make a checkpoint due.
pub const BULK_BYTES: usize = 2 << 10;
/// With this severity, a disk delays its tables by up to 170 ms.
const SLOW_TABLES_SEVERITY: f64 = 0.335;
/// With this severity, a packet takes up to 90 ms, and a move is neither limited nor undone.
const MILD_SEVERITY: f64 = 0.3;

pub(crate) struct Injector {
    pub(super) outage: Outage,
    pub(super) probe: Probe,
    rng: StdRng,
    /// The nodes of the probe's partition at the last recovery, the leader first.
    pub(super) replicas: [usize; REPLICAS],
}

impl Injector {
    pub fn new(cluster: &mut Cluster<'_>, outage: Outage, partition: Partition) -> anyhow::Result<Injector> {
        let mut probe = Probe::start(cluster, partition);
        Ok(Injector {
            outage,
            replicas: probe.await_recovery(cluster)?,
            probe,
            rng: StdRng::seed_from_u64(cluster.plan.seed.first()),
        })
    }

    /// Provokes the work, and returns when the fault begins. Fails if the work never begins.
    pub fn inject(&mut self, cluster: &mut Cluster<'_>, round: u32) -> anyhow::Result<()> {
        for attempt in 0..ATTEMPTS {
            if let Some(victim) = self.provoke_work(cluster, round, attempt)? {
                cluster.add_fault(self.main_fault(victim, round));
                return Ok(());
            }
            self.heal(cluster)?;
        }
        bail!(
            "the test no longer reaches its pair: it waits in vain for \"{}\"",
            self.outage.work.mechanism().name()
        )
    }

    /// Lets the fault last. If the cluster must mask it, it lasts until a write has succeeded.
    pub fn let_fault_last(&mut self, cluster: &mut Cluster<'_>) -> anyhow::Result<()> {
        let fault = cluster.plan.faults.last().expect("a fault was injected").clone();
        let is_down = fault.keeps_down(fault.machine, true, cluster.now);
        let until = if self.outage.kind.is_masked() {
            finish(cluster, self.probe.write(0, AckLevel::Quorum))?;
            fault.begins
                + if is_down {
                    BRIEF_FAULT_TIME
                } else {
                    NOTICED_FAULT_TIME
                }
        } else {
            fault.ends.max(fault.begins + BRIEF_FAULT_TIME)
        };
        let bytes = if fault.kind == FaultKind::ColdBlock {
            BULK_BYTES
        } else {
            0
        };
        self.write_until(cluster, bytes, |cluster| cluster.now >= until)
    }

    /// Ends all faults, and waits until every replica has recovered.
    pub fn heal(&mut self, cluster: &mut Cluster<'_>) -> anyhow::Result<()> {
        cluster.end_faults(|_| true);
        for host in &mut cluster.hosts {
            host.sync_takes = Duration::ZERO;
            host.page_takes = Duration::ZERO;
        }
        self.replicas = self.probe.await_recovery(cluster)?;
        Ok(())
    }

    /// Cuts the power of all nodes, which shows what the outage has left on their disks.
    pub fn end(mut self, cluster: &mut Cluster<'_>) -> anyhow::Result<()> {
        let begins = STEP * self.rng.random_range(5..15);
        cluster.add_fault(Fault {
            begins,
            ..self.fault(FaultKind::Blackout, 0, begins + STEP)
        });
        cluster.run_until(begins, || false)?;
        for host in &cluster.hosts {
            host.machine.set_real_transfer_timeout(false);
        }
        self.heal(cluster)
    }

    /// Provokes the work. Once it is under way, returns the victim: the leader in even rounds, and a follower
    /// in odd ones.
    fn provoke_work(
        &mut self,
        cluster: &mut Cluster<'_>,
        round: u32,
        attempt: u32,
    ) -> anyhow::Result<Option<usize>> {
        let Outage { kind, work, .. } = self.outage;
        self.replicas[1..].rotate_left(self.rng.random_range(0..2));
        let [leader, follower, third] = self.replicas;
        let turn = round as usize % 2;
        let mut victim = self.replicas[turn];
        let workers = match work {
            Work::Election => vec![follower, third],
            Work::Rollback => vec![leader],
            Work::CatchUp | Work::SnapshotTransfer | Work::SnapshotInstall => vec![follower],
            Work::Move => vec![self.spare_node()],
            Work::Congestion => self.replicas.into(),
            _ => vec![victim],
        };
        self.prepare(cluster, victim, attempt)?;
        self.slow_down_disks(cluster, workers[0]);
        let injection = match kind {
            FaultKind::AimedPowerFailure => Injection::PowerFailure(round),
            FaultKind::DiskError => Injection::Error(round),
            _ => Injection::Stall,
        };
        for worker in &workers {
            cluster.hosts[*worker].machine.aim(work.mechanism(), injection);
        }
        let machines = Vec::from_iter(cluster.hosts.iter().map(|host| host.machine.clone()));
        let injected_at = || machines.iter().position(|machine| machine.has_injected());
        let deadline = cluster.now + BEGINS_WITHIN;
        if work == Work::Idleness {
            drop(self.probe.write(0, AckLevel::All));
            cluster.run_until(BEGINS_WITHIN, || injected_at().is_some())?;
        } else {
            let needs_bulk = matches!(work, Work::Flush | Work::Checkpoint | Work::Rotation);
            let bytes = if needs_bulk { BULK_BYTES } else { 0 };
            self.write_until(cluster, bytes, |cluster| {
                injected_at().is_some() || cluster.now > deadline
            })?;
        }
        let worker = injected_at();
        machines.iter().for_each(|machine| machine.clear_aim());
        cluster.end_faults(|kind| kind == FaultKind::CutFromPeers);
        let Some(worker) = worker else { return Ok(None) };
        match work {
            _ if injection != Injection::Stall => victim = worker,
            Work::Election => victim = [follower + third - worker, worker][turn],
            Work::Rollback => victim = [self.replicas[0], worker][turn],
            Work::Move => victim = [leader, worker][turn],
            Work::Idleness => {
                cluster.run_until(IDLE_TIME, || false)?;
                let mut lately = cluster
                    .reached
                    .iter()
                    .filter(|(time, ..)| *time + IDLE_TIME > cluster.now);
                let has_voted = lately.any(|(.., event)| *event == Work::Election.mechanism());
                ensure!(!has_voted, "an idle, healthy cluster holds an election");
            }
            _ => {}
        }
        Ok(Some(victim))
    }

    /// Creates the conditions that make the work due.
    fn prepare(&mut self, cluster: &mut Cluster<'_>, victim: usize, attempt: u32) -> anyhow::Result<()> {
        use FaultKind::{
            ConnectionReset, CutFromPeers, Kill, LateConnection, Move, PowerFailure, SlowNetwork,
        };
        let [leader, follower, _] = self.replicas;
        // A cut link would not do: TCP delivers the missed entries later. Resets let the follower keep its caches.
        let absence = if self.rng.random() { Kill } else { ConnectionReset };
        // Choose a fault and its node, and the count and size of the writes that the node misses.
        let (kind, node, writes, bytes) = match self.outage.work {
            Work::Flush | Work::Checkpoint | Work::Rotation | Work::Idleness => return Ok(()),
            Work::Election => (CutFromPeers, leader, 0, 0),
            Work::Move => {
                // Once the log is compacted, the new replica needs a snapshot.
                for _ in 0..4 {
                    finish(cluster, self.probe.write(BULK_BYTES, AckLevel::All))?;
                }
                (Move, victim, 0, 0)
            }
            Work::Rollback => (CutFromPeers, leader, 1, 0),
            Work::CatchUp => (Kill, follower, 2, 0),
            Work::SnapshotTransfer | Work::SnapshotInstall => {
                (absence, follower, 16 + 8 * attempt, BULK_BYTES / 2)
            }
            Work::Recovery => {
                cluster.add_fault(Fault {
                    begins: 4 * STEP,
                    ..self.fault(PowerFailure, victim, BRIEF_FAULT_TIME)
                });
                return Ok(());
            }
            Work::Congestion => {
                cluster.add_fault(self.fault(LateConnection, leader, BRIEF_FAULT_TIME));
                (SlowNetwork, leader, 0, 0)
            }
        };
        cluster.add_fault(self.fault(kind, node, UNTIL_HEALED));
        if matches!(self.outage.work, Work::SnapshotTransfer | Work::SnapshotInstall) {
            // A leader keeps its log for a follower until that follower has been silent for an election
            // timeout.
            cluster.run_until(cluster.plan.settings.timeout_extension(), || false)?;
        }
        for left in (0..writes).rev() {
            let leader = finish(cluster, self.probe.write(bytes, AckLevel::Quorum))?;
            self.replicas.sort_by_key(|node| *node != leader);
            cluster.end_faults(|_| left == 0);
        }
        Ok(())
    }

    /// Slows disks down, so that the fault finds more in progress. Slow syncs make groups of records, slow
    /// tables let the log run ahead of the store, and a slow receiver keeps the pages of a snapshot in
    /// flight.
    fn slow_down_disks(&mut self, cluster: &mut Cluster<'_>, worker: usize) {
        let is_transfer = matches!(self.outage.work, Work::SnapshotTransfer | Work::Move);
        // Idle peers still report the times from before the slowdown, so a node that writes would hand its partitions over.
        let is_idle = self.outage.work == Work::Idleness;
        let has_slow_syncs =
            !is_transfer && !is_idle && self.outage.kind != FaultKind::SlowDisk && self.rng.random();
        for host in &mut cluster.hosts {
            host.sync_takes = 2 * STEP * u32::from(has_slow_syncs);
            // With the short timeout, most transfers would restart after a fault instead of resuming. A full
            // disk keeps the short one, because it drops pages and relies on that timeout.
            host.machine
                .set_real_transfer_timeout(self.outage.kind != FaultKind::FullDisk);
        }
        if is_transfer && self.outage.kind != FaultKind::DiskError {
            cluster.hosts[worker].page_takes = 4 * STEP;
        } else if !has_slow_syncs {
            cluster.add_fault(Fault {
                severity: SLOW_TABLES_SEVERITY,
                ..self.fault(FaultKind::SlowDisk, worker, UNTIL_HEALED)
            });
        }
    }

    /// Sends one write after the other until `is_done`. The writes may fail, because two nodes may be
    /// impaired.
    fn write_until(
        &mut self,
        cluster: &mut Cluster<'_>,
        bytes: usize,
        is_done: impl Fn(&Cluster<'_>) -> bool,
    ) -> anyhow::Result<()> {
        while !is_done(cluster) {
            let pending = self.probe.write(bytes, AckLevel::Quorum);
            while pending.is_empty() && !is_done(cluster) {
                cluster.run_until(STEP, || false)?;
            }
        }
        Ok(())
    }

    fn main_fault(&mut self, victim: usize, round: u32) -> Fault {
        let mut fault = self.fault(self.outage.kind, victim, NOTICED_FAULT_TIME);
        // Each round has the next `Fault::variant`. For a disk that stays slow or hung, the third round
        // repeats the second variant, so that it also hits a leader.
        let is_repeated = self.outage.timeouts.is_some() && fault.kind.slows_disk() && round == 2;
        let variant = if is_repeated { 1 } else { round % 3 };
        fault.severity = (f64::from(3 * self.rng.random_range(20..100) + variant) + 0.5) / 300.0;
        match fault.kind {
            // The power has failed already.
            FaultKind::AimedPowerFailure => return self.fault(FaultKind::PowerFailure, victim, STEP),
            // A node that ignores the error gets time to finish its work, and another one to restart.
            FaultKind::DiskError => fault.ends = 3 * BRIEF_FAULT_TIME,
            // After one reset a peer reconnects at once, while earlier answers are still due. After many
            // resets it backs off.
            FaultKind::ConnectionReset if round != 3 => return self.fault(fault.kind, victim, 3 * STEP),
            FaultKind::ConnectionReset => fault.severity /= 4.0,
            FaultKind::LostQuorum => fault.ends += ClientOptions::default().timeout,
            // Only the log itself can notice damage to its newest records, because the store lacks them.
            FaultKind::FlippedBit if round == 0 => (fault.severity, fault.ends) = (0.999, BRIEF_FAULT_TIME),
            FaultKind::ColdBlock => fault.ends = 2 * NOTICED_FAULT_TIME,
            // The disk must still take the log, because a second fault may make the majority depend on it.
            FaultKind::FullDisk if self.outage.timeouts.is_some() => fault.severity = MILD_SEVERITY,
            FaultKind::CutLink if self.outage.load.follows_trace() => fault.other = self.outage.nodes(),
            FaultKind::LeadershipTransfer | FaultKind::InvalidMessage => {
                fault.other = self.probe.partition.0.into()
            }
            _ if fault.keeps_down(victim, true, Duration::ZERO) => fault.ends = BRIEF_FAULT_TIME,
            _ => {}
        }
        if round == 2 && self.outage.hits_router() {
            fault.machine = self.outage.nodes();
        }
        if fault.kind.is_masked() {
            fault.ends = UNTIL_HEALED;
        }
        fault
    }

    /// A fault of `machine` that begins now.
    pub(super) fn fault(&self, kind: FaultKind, machine: usize, ends: Duration) -> Fault {
        let peers = Vec::from_iter(self.replicas.into_iter().filter(|node| *node != machine));
        let (other, third) = match kind {
            FaultKind::Move => (self.spare_node(), self.probe.partition.0.into()),
            _ => (peers[0], peers[1]),
        };
        let severity = if matches!(kind, FaultKind::Move | FaultKind::SlowNetwork) {
            MILD_SEVERITY
        } else {
            1.0
        };
        Fault {
            number: 0,
            kind,
            begins: Duration::ZERO,
            ends,
            machine,
            other,
            third,
            severity,
        }
    }

    /// The node without a replica of the probe's partition, if there are four.
    fn spare_node(&self) -> usize {
        (0..REPLICAS)
            .find(|node| !self.replicas.contains(node))
            .unwrap_or(REPLICAS)
    }
}
