//! The first minute of a cluster. Three to five nodes start at different times, stop, and lose their disks, while a client writes.
//!
//! The nodes are new, or restored from a backup. A lost disk gets the same command again, or `init` or `rebuild`.
//! Nothing is planned ahead. A disk is lost whenever `survives` allows that in each of its partitions, so a run may lose many.
//! At the end all nodes run. Then every replica must count, and every acknowledged write must be there.

use super::operator::DirectorySetup;
use super::world::{RunResult, SECOND, World};
use crate::cluster::process::PORT;
use crate::plan::{FaultKind, LeftOut, Part};
use crate::saved::Saved;
use katakv_client::client::{AckLevel, Client, ClientOptions, ClusterStatus, Session};
use katakv_core::{Index, NodeId, Partition};
use katakv_machines::{STEP, accept_and_close};
use katakv_policy::faults::{FaultClass, survives};
use katakv_wire::placement::Placement;
use rand::RngExt;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::task::JoinSet;

const STEPS: usize = 24;
const WRITES_IN_A_STEP: usize = 3;
/// The possible pauses between two steps. The short ones hit the bootstrap itself, and the longest outlasts
/// its timeout.
const PAUSES_MS: [u64; 8] = [0, 10, 20, 40, 300, 1000, 1500, 6000];
/// Within this time after a replica reports that it is a voter, the record of that is synced.
const VOTER_SYNCED_WITHIN: Duration = Duration::from_millis(100);
const ANSWERS_WITHIN: Duration = Duration::from_millis(600);
const SERVES_WITHIN: Duration = Duration::from_secs(30);

struct BootstrapRun<'a, 'b> {
    world: &'a mut World<'b>,
    placement: Placement,
    init: DirectorySetup,
    running: BTreeSet<NodeId>,
    /// The nodes that count as having lost their disks: those that have, and those that may have missed the bootstrap.
    lacking: BTreeSet<NodeId>,
    has_had_quorums: bool,
    acknowledged: Vec<String>,
}

/// Runs the first minute of a cluster. Returns how many acknowledged writes were read back.
pub fn run(world: &mut World<'_>, left_out: &LeftOut) -> RunResult<usize> {
    let placement = world.file.lock().nodes.placement;
    let restores = [false, true].map(|waits_for_all| DirectorySetup::Restore { waits_for_all });
    let init = world.one_of(
        &[
            [DirectorySetup::Init, DirectorySetup::InitWaitingForAll],
            restores,
        ]
        .concat(),
    );
    if let DirectorySetup::Restore { .. } = init {
        world.saved = Some(Saved::new().map_err(|error| format!("cannot write a backup: {error}"))?);
    }
    let saved_keys = world.saved.iter().flat_map(|saved| saved.keys.clone());
    let acknowledged = saved_keys.collect();
    world.add_to_story(format!("all nodes get {init:?}"));
    for node in world.members() {
        world.make_data_dir(node, init)?;
    }
    let mut beginning = BootstrapRun {
        world,
        placement,
        init,
        running: BTreeSet::new(),
        lacking: BTreeSet::new(),
        has_had_quorums: false,
        acknowledged,
    };
    for step in 0..STEPS {
        beginning.world.phase = step;
        beginning.step(left_out)?;
    }
    beginning.end()?;
    Ok(beginning.acknowledged.len())
}

impl BootstrapRun<'_, '_> {
    fn step(&mut self, left_out: &LeftOut) -> RunResult {
        // Prefer a node that is down. More nodes must start than stop, or every partition would rarely have a
        // quorum at once.
        let drawn = [self.world.any_member(), self.world.any_member()];
        let down = drawn.into_iter().find(|node| !self.running.contains(node));
        let node = down.unwrap_or(drawn[0]);
        let kinds = [
            FaultKind::Kill,
            FaultKind::PowerFailure,
            FaultKind::LostDisk,
            FaultKind::LostDisk,
            FaultKind::LateConnection,
        ];
        let kind = self.world.one_of(&kinds);
        let step = Part::Fault(self.world.phase);
        let is_left_out = |kind| left_out.contains(&Part::Kind(kind)) || left_out.contains(&step);
        match kind {
            _ if !self.running.contains(&node) => self.start(node),
            _ if is_left_out(kind) => {}
            FaultKind::LostDisk if self.may_lose_disk(node) => self.lose_disk(node)?,
            FaultKind::LateConnection => {
                let now = self.world.now;
                let fault = self.world.fault(kind, node, now..now + 2 * SECOND);
                self.world.plan.faults.push(fault);
            }
            FaultKind::LostDisk => {}
            _ => self.stop(node, kind),
        }
        let pause = Duration::from_millis(self.world.one_of(&PAUSES_MS));
        if is_left_out(FaultKind::PowerFailure) {
            self.world.wait(pause)?;
        } else {
            self.wait_with_power_failures(pause)?;
        }
        if pause >= VOTER_SYNCED_WITHIN {
            self.write()?;
            self.note_voters()?;
        }
        Ok(())
    }

    /// Waits for `time`. Meanwhile a node sometimes loses power right after it has told its peers of a step
    /// of the bootstrap.
    fn wait_with_power_failures(&mut self, time: Duration) -> RunResult {
        let end = self.world.now + time;
        // Ignore what the nodes have told their peers before.
        self.take_nodes_with_news();
        while self.world.now < end {
            self.world.wait(STEP)?;
            for node in self.take_nodes_with_news() {
                if self.world.rng.random_ratio(1, 4) {
                    self.world
                        .add_to_story(format!("{node} loses power right after it has told its peers"));
                    self.world.host(node).lose_power();
                    self.start(node);
                }
            }
        }
        Ok(())
    }

    /// The running nodes that have told their peers of a step of the bootstrap since the last call.
    fn take_nodes_with_news(&mut self) -> Vec<NodeId> {
        let has_told = |node: &NodeId| self.world.host(*node).machine.has_told_news();
        self.running.iter().copied().filter(has_told).collect()
    }

    fn start(&mut self, node: NodeId) {
        self.world.add_to_story(format!("{node} starts"));
        self.world.host(node).kill();
        self.world.start(node);
        self.running.insert(node);
        let has_quorum = |partition| {
            let replicas = self.placement.replicas(partition);
            replicas.iter().filter(|node| self.running.contains(node)).count() > replicas.len() / 2
        };
        if !self.has_had_quorums && Partition::all().all(has_quorum) {
            self.has_had_quorums = true;
            if matches!(
                self.init,
                DirectorySetup::Init | DirectorySetup::Restore { waits_for_all: false }
            ) {
                self.lacking.extend(self.world.members());
            }
        }
    }

    /// Stops `node`. Sometimes a port forwarder stays in its place, which accepts connections and closes
    /// them.
    fn stop(&mut self, node: NodeId, kind: FaultKind) {
        self.running.remove(&node);
        match kind {
            FaultKind::PowerFailure => self.world.host(node).lose_power(),
            _ => self.world.host(node).kill(),
        }
        let has_forwarder = self.world.rng.random();
        let forwarder = if has_forwarder {
            ", and its port closes each connection at once"
        } else {
            ""
        };
        self.world
            .add_to_story(format!("{node} is down: {kind}{forwarder}"));
        if has_forwarder {
            let machine = self.world.nodes[&node].machine;
            let address = self.world.address(machine, PORT);
            self.world.begin(machine, accept_and_close(address));
        }
    }

    fn may_lose_disk(&self, node: NodeId) -> bool {
        let held = Partition::all().filter(|partition| self.placement.holds(node, *partition));
        let replicas = held.flat_map(|partition| self.placement.replicas(partition));
        let mut lacking = replicas.filter(|other| self.lacking.contains(other));
        lacking.all(|other| survives((other, FaultClass::LostDisk), (node, FaultClass::LostDisk)))
    }

    fn lose_disk(&mut self, node: NodeId) -> RunResult {
        let empty = match self.init {
            DirectorySetup::Restore { .. } => DirectorySetup::InitWaitingForAll,
            init => init,
        };
        let making = self.world.one_of(&[self.init, empty, DirectorySetup::Rebuild]);
        self.world
            .add_to_story(format!("{node} loses its disk, and gets {making:?}"));
        self.running.remove(&node);
        self.world.host(node).kill();
        self.world.host(node).machine.replace_disk();
        // Before any bootstrap can have begun, a directory that is made in the same way is as good as the old one.
        if self.has_had_quorums || making != self.init {
            self.lacking.insert(node);
        }
        // A restored disk is not empty, but rolled back to the backup. Declare that as a fault, because a
        // recording cannot show the cause.
        if let DirectorySetup::Restore { .. } = making {
            self.world.with_fault(FaultKind::OldDisk, node, |_| Ok(()))?;
        }
        self.world.make_data_dir(node, making)
    }

    fn client(&self, timeout: Duration) -> Client {
        let options = ClientOptions {
            timeout,
            ..ClientOptions::default()
        };
        Client::with_nodes(self.world.file.lock().nodes.clone(), options)
    }

    fn write(&mut self) -> RunResult {
        let client = self.client(ANSWERS_WITHIN);
        let phase = self.world.phase;
        let put_all = async move |_| {
            let mut puts = JoinSet::new();
            for number in 0..WRITES_IN_A_STEP {
                let client = client.clone();
                let key = format!("key-{phase}-{number}");
                puts.spawn(async move {
                    let mut session = Session::default();
                    let put = client.put(&mut session, key.as_str(), "value", AckLevel::Quorum);
                    put.await.is_ok().then_some(key)
                });
            }
            puts.join_all().await
        };
        let acknowledged = self.world.ask(put_all)?;
        self.acknowledged.extend(acknowledged.into_iter().flatten());
        Ok(())
    }

    /// Removes a node from `lacking` once each of its replicas is a voter with entries.
    fn note_voters(&mut self) -> RunResult {
        let client = self.client(ANSWERS_WITHIN);
        let status = self.world.ask(async move |_| client.status().await)?;
        self.world.wait(VOTER_SYNCED_WITHIN)?;
        if let Ok(status) = status {
            self.lacking.retain(|node| !is_voter_everywhere(&status, *node));
        }
        Ok(())
    }

    fn end(&mut self) -> RunResult {
        let members = self.world.members();
        for node in &members {
            if !self.running.contains(node) {
                self.start(*node);
            }
        }
        self.world
            .await_status(SERVES_WITHIN, "every replica counts", |status| {
                members.iter().all(|node| is_voter_everywhere(status, *node))
            })?;
        for key in self.acknowledged.clone() {
            let client = self.client(SERVES_WITHIN);
            let read = key.clone();
            let get = async move |_| {
                client
                    .get_linearizable(&mut Session::default(), read.as_str())
                    .await
            };
            match self.world.ask(get)? {
                Ok(got) if got.value.is_some() => {}
                other => {
                    return Err(format!(
                        "{key} was acknowledged at quorum, and a read says {other:?}"
                    ));
                }
            }
        }
        let hindrances = self.world.ask(async |client| client.hindrances().await)?;
        match hindrances
            .into_iter()
            .find_map(|node| Some((node.node, node.stopped?)))
        {
            Some((node, why)) => Err(format!("{node} {why}")),
            None => Ok(()),
        }
    }
}

fn is_voter_everywhere(status: &ClusterStatus, node: NodeId) -> bool {
    let own = status.nodes.get(usize::from(node.0)).and_then(Option::as_ref);
    own.is_some_and(|own| {
        own.partitions.iter().all(|replica| {
            replica.membership.is_voter() && !replica.checks_rollback && replica.applied.index > Index::ZERO
        })
    })
}
