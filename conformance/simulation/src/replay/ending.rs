//! What follows the last step: all faults heal, and the cluster runs by itself, as in the simulation.
//!
//! Waiting requests must finish, new ones must succeed, and every replica must serve every acknowledged write.

use super::oracle::CommittedStates;
use super::requests::{non_deferrable_request, own_connections};
use super::sessions::{Answer, Operation, describe, unpadded_value};
use super::steps::compare;
use super::workload::Workload;
use super::{Outage, Servers, partition};
use crate::cluster::process::describe_reply;
use anyhow::{bail, ensure};
use katakv_core::{AckLevel, EntryId, NodeId, Partition, REPLICAS, Reply, RequestBody};
use katakv_machines::STEP;
use katakv_model_actors::State;
use katakv_wire::wire::{ClientReply, Response};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Within this time, all sessions must have finished their operations. Each operation has the client's usual timeout.
const PHASE_MAX: Duration = Duration::from_secs(30);

impl Servers<'_> {
    /// Runs the ending of a trace whose last state is `last`.
    pub(super) fn end(&mut self, last: &State, seed: u32, outage: Option<&Outage>) -> anyhow::Result<()> {
        let workload = &mut Workload::new(seed, outage.is_none());
        self.during = "when all faults have healed at the end".to_owned();
        self.heal(workload)?;
        if let Some(outage) = outage {
            self.run_outage(outage, workload)?;
        }
        // Every replica must take writes again, through every kind of client.
        workload.begin_writes(&self.sessions, AckLevel::All);
        self.await_success()?;
        self.compare_levels()?;
        self.cluster.run_as_operator(own_connections(&self.cluster));
        self.settle(&[self.machines.operator])?;
        for of in BTreeSet::from_iter(workload.tags.iter().map(|tag| Partition::of_key(tag.as_bytes()))) {
            let committed = self.compare_replicas(of)?;
            committed.check(&self.sessions.history())?;
            for ack in last
                .history
                .acks
                .iter()
                .filter(|ack| of == partition() && ack.level != AckLevel::Leader)
            {
                ensure!(
                    committed.has(ack.at),
                    "{} was acknowledged at level {}, and is lost",
                    ack.at,
                    ack.level
                );
            }
        }
        Ok(())
    }

    /// Opens the gate and the disks. The messages that the trace has not delivered are lost.
    fn heal(&mut self, workload: &mut Workload) -> anyhow::Result<()> {
        // These operations meet the trace's last state, with its stale followers and deposed leaders.
        self.gate.release_requests(&self.cluster);
        workload.begin_random(&self.sessions, 1);
        self.settle(&[self.machines.application])?;
        self.end_compactions();
        self.gate.traffic().holds_messages = false;
        for (host, disk) in self.cluster.hosts.iter().zip(&self.disks) {
            host.machine.set_disk_control(None);
            disk.wake();
        }
        let waiting = || {
            let replies = self.gate.traffic().replies.clone();
            replies
                .into_iter()
                .find(|(call, reply)| reply.is_none() && self.gate.is_open(call.link))
        };
        self.cluster.run_until(PHASE_MAX, || waiting().is_none())?;
        if let Some((call, _)) = waiting() {
            bail!("{} never answers a request of the trace", call.link.node);
        }
        self.await_sessions()?;
        self.run_load(workload, 0)
    }

    /// Has each session send this many random `pipelines`, and then write and read. Waits until all have
    /// succeeded.
    pub(super) fn run_load(&mut self, workload: &mut Workload, pipelines: usize) -> anyhow::Result<()> {
        workload.begin_random(&self.sessions, pipelines);
        workload.begin_write_and_reads(&self.sessions);
        self.await_success()
    }

    fn await_sessions(&mut self) -> anyhow::Result<()> {
        self.cluster
            .run_until(PHASE_MAX, || self.sessions.first_busy().is_none())?;
        match self.sessions.first_busy() {
            Some(busy) => bail!(
                "an operation has not ended after {PHASE_MAX:?}\n{}",
                self.sessions.describe_history(busy)
            ),
            None => Ok(()),
        }
    }

    /// Waits for the queued operations, none of which may fail.
    fn await_success(&mut self) -> anyhow::Result<()> {
        let first = self.sessions.history().len();
        // Report a timeout last, because a failed operation says more than the timeout that it has caused.
        let ended = self.await_sessions();
        let history = self.sessions.history();
        for (number, finished) in history.iter().enumerate().skip(first) {
            match (&finished.operation, &finished.answer) {
                // A client that could not register sends such a write without an id, and must not retry it.
                (
                    Operation::Put {
                        level: AckLevel::Leader,
                        ..
                    },
                    Answer::Unknown(_),
                ) => {}
                (_, Answer::Unknown(_) | Answer::Failed(_)) => {
                    bail!(
                        "an operation fails although a quorum is up\n{}",
                        describe(&history[..=number], finished.session)
                    )
                }
                _ => {}
            }
        }
        ended
    }

    /// No client or router may ask the nodes for fewer copies than its caller has asked for.
    fn compare_levels(&self) -> anyhow::Result<()> {
        let traffic = self.gate.traffic();
        for finished in self.sessions.history() {
            if let Operation::Put { value, level, .. } = &finished.operation
                && let Some((_, lower)) = traffic
                    .puts
                    .range((value.clone(), AckLevel::Leader)..(value.clone(), *level))
                    .next()
            {
                bail!(
                    "{finished}, but a node was asked for level {lower}\n{}",
                    self.sessions.describe_history(finished.session)
                );
            }
        }
        Ok(())
    }

    /// Waits until three nodes hold `partition`, and have applied the same log. Returns those nodes, and the
    /// log's last entry.
    fn await_agreement(&mut self, partition: Partition) -> anyhow::Result<(Vec<NodeId>, EntryId)> {
        let mut applied = BTreeMap::new();
        for _ in 0..PHASE_MAX.div_duration_f64(STEP) as u32 {
            applied.clear();
            for node in self.cluster.nodes.placement.nodes() {
                let held = self
                    .replica_statuses(node)?
                    .into_iter()
                    .find(|it| it.partition == partition);
                applied.extend(held.map(|replica| (node, replica.applied)));
            }
            if let Some(seen) = applied.values().next().copied()
                && applied.values().eq([&seen; REPLICAS])
            {
                return Ok((applied.into_keys().collect(), seen));
            }
            self.cluster.run_until(STEP, || false)?;
        }
        let positions = Vec::from_iter(applied.iter().map(|(node, at)| format!("{at} on {node}")));
        bail!("the replicas of {partition} stay at {}", positions.join(", "))
    }

    /// Reads every key from each replica, once they agree. Returns their log.
    fn compare_replicas(&mut self, partition: Partition) -> anyhow::Result<CommittedStates> {
        let (holders, seen) = self.await_agreement(partition)?;
        let committed = CommittedStates::new(&self.gate.traffic().entries, partition, seen)?;
        let keys = BTreeSet::from_iter(
            committed
                .stores
                .iter()
                .flat_map(|store| store.contents().data.keys()),
        );
        for node in holders {
            for key in keys.iter().copied().cloned() {
                let what = format!("{node} serves another value of {key} as of {seen}");
                let model = unpadded_value(committed.value(seen.index.0 as usize, &key).as_ref());
                let real = match self.ask(
                    node,
                    non_deferrable_request(partition, RequestBody::Read { key, seen }),
                )? {
                    ClientReply::Partition(Response {
                        reply: Reply::Value { value, .. },
                        ..
                    }) => unpadded_value(value.as_ref()),
                    other => describe_reply(&other),
                };
                compare(&what, [model], [real])?;
            }
        }
        Ok(committed)
    }
}
