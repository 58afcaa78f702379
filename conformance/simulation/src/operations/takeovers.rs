//! Phases about nodes that answer and vote, but cannot take over: they are far behind, or their links are
//! bad.

use super::convergence::get;
use super::links::{put, unused_partitions};
use super::world::{
    APPLICATIONS, ConfigFile, HTTP_PORT, INSPECTOR, OPERATORS, ROUTER, RunResult, SECOND, World,
};
use crate::plan::FaultKind;
use katakv_client::client::{AckLevel, Error, Session};
use katakv_core::{NodeId, Partition, REPLICAS};
use katakv_machines::Fate;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// The longest wait of a write during a failover on a fast network.
const FAILOVER_WAIT_MAX: Duration = Duration::from_millis(1500);
/// How many values of `VALUE_BYTES` a node misses. Over the narrow link they take six seconds.
const MISSED_VALUES: usize = 60;
const VALUE_BYTES: usize = 2 << 10;
const NARROW_BYTES_PER_SECOND: u32 = 20 << 10;
/// The share of its packets that a bad cable loses.
const BAD_CABLE_LOSS_RATE: f64 = 0.15;
/// How long nodes may take to notice a fault.
pub const NOTICED_WITHIN: Duration = Duration::from_secs(8);
/// The ways in which a node comes to miss writes.
pub const ABSENCES: [FaultKind; 3] = [FaultKind::Stop, FaultKind::Pause, FaultKind::Isolation];

/// What is wrong with the links of one machine.
#[derive(Clone, Copy, Debug)]
pub enum BadLink {
    /// The machine receives from the other nodes with little bandwidth.
    Narrow(usize),
    /// Some packets to and from the other nodes are lost.
    Lossy(usize),
    /// Nothing gets from the first machine to the second.
    Cut(usize, usize),
    /// Nothing gets from or to the other nodes.
    CutFromPeers(usize),
    /// Neither the router nor a client reaches the machine.
    CutFromClients(usize),
}

impl BadLink {
    /// What becomes of a packet, if this fault decides that.
    pub fn fate(self, from: usize, to: usize, rng: &mut StdRng) -> Option<Fate> {
        let is_between_nodes = from != to && from.max(to) < ROUTER;
        let is_lost = match self {
            BadLink::Narrow(machine) => {
                let bytes_per_second = NARROW_BYTES_PER_SECOND;
                return (is_between_nodes && to == machine).then_some(Fate::Trickles { bytes_per_second });
            }
            BadLink::Lossy(machine) => {
                is_between_nodes && [from, to].contains(&machine) && rng.random_bool(BAD_CABLE_LOSS_RATE)
            }
            BadLink::Cut(one, other) => [from, to] == [one, other],
            BadLink::CutFromPeers(machine) => is_between_nodes && [from, to].contains(&machine),
            BadLink::CutFromClients(machine) => {
                from.min(to) == machine && (ROUTER..INSPECTOR).contains(&from.max(to))
            }
        };
        is_lost.then_some(Fate::Lost)
    }
}

impl World<'_> {
    /// A partition that the applications do not use, and its replicas in any order.
    pub(super) fn any_group(&mut self) -> RunResult<(Partition, [NodeId; REPLICAS])> {
        let partition = self.one_of(&Vec::from_iter(unused_partitions()));
        let mut replicas = self.layout()?.replicas(partition);
        replicas.shuffle(&mut self.rng);
        Ok((partition, replicas))
    }

    /// Transfers the leadership of `partition` to `node`, in as many attempts as that takes.
    pub fn make_leader(&mut self, node: NodeId, partition: Partition) -> RunResult {
        let end = self.now + 30 * SECOND;
        while let Err(error) =
            self.ask(async move |client| client.transfer_leadership(partition, node).await)?
        {
            if self.now > end {
                return Err(format!("{node} never leads: {error}"));
            }
        }
        Ok(())
    }

    /// Makes `node` lag: it misses many writes to `partition` during the fault `absence`, and then returns on
    /// a link with little bandwidth.
    pub fn fall_behind(&mut self, node: NodeId, partition: Partition, absence: FaultKind) -> RunResult {
        // The link would be too narrow for the applications.
        for machine in APPLICATIONS {
            self.hosts[machine].kill();
        }
        self.with_node_away(node, absence, |world| {
            world.wait(2 * SECOND)?;
            let written = world.ask(async move |client| {
                let keys = (0..).map(|number| format!("missed-{number}"));
                let keys = keys.filter(|key| Partition::of_key(key.as_bytes()) == partition);
                for key in Vec::from_iter(keys.take(MISSED_VALUES)) {
                    let session = &mut Session::default();
                    client
                        .put(session, key, vec![0; VALUE_BYTES], AckLevel::Quorum)
                        .await?;
                }
                Ok::<_, Error>(())
            })?;
            world.add_to_story(format!(
                "{node} has missed much of {partition}, and its link is narrow"
            ));
            written.map_err(|error| format!("a write fails while one node is away: {error}"))
        })?;
        self.bad_link = Some(BadLink::Narrow(self.nodes[&node].machine));
        Ok(())
    }

    /// Whether the HTTP `probe` of `node` succeeds within `time`.
    pub fn probe_succeeds_within(
        &mut self,
        node: NodeId,
        probe: &'static str,
        time: Duration,
    ) -> RunResult<bool> {
        let end = self.now + time;
        let server = self.address(self.nodes[&node].machine, HTTP_PORT);
        while self.now < end {
            if let Ok(Ok(_)) = self.ask(async move |_| timeout(5 * SECOND, get(server, probe)).await)? {
                return Ok(true);
            }
            self.wait(SECOND / 5)?;
        }
        Ok(false)
    }

    /// A client writes to `partition` while `meanwhile` happens. No write may take longer than `wait_max`.
    fn with_write_load(
        &mut self,
        partition: Partition,
        wait_max: Duration,
        meanwhile: impl FnOnce(&mut Self) -> RunResult,
    ) -> RunResult {
        // Give the client the current addresses. With only the original ones, it would wait for those
        // whatever happens meanwhile.
        let nodes = self.converged.1.to_nodes();
        let file = ConfigFile {
            nodes,
            join: Vec::new(),
        };
        let client = self.both_clients_with(&file)[self.rng.random_range(0..2)].clone();
        let is_over = Arc::new(AtomicBool::new(false));
        let ends = Arc::clone(&is_over);
        let longest = self.begin(OPERATORS[1], async move {
            let mut longest = Duration::ZERO;
            while !ends.load(Ordering::Relaxed) {
                let began = Instant::now();
                put(&client, partition, 1).await?;
                longest = longest.max(began.elapsed());
                sleep(SECOND / 10).await;
            }
            Ok::<_, Error>(longest)
        });
        meanwhile(self)?;
        is_over.store(true, Ordering::Relaxed);
        match self.finish(&longest)? {
            Ok(longest) if longest <= self.with_round_trips(wait_max) => Ok(()),
            Ok(longest) => Err(format!("a write to {partition} waits for {longest:?}")),
            Err(error) => Err(format!("a write to {partition} fails: {error}")),
        }
    }

    /// Restarts `node` while a client writes to `partition`. No write may wait for longer than a failover.
    pub fn restart_under_load(&mut self, node: NodeId, partition: Partition) -> RunResult {
        self.with_write_load(partition, FAILOVER_WAIT_MAX, |world| {
            world.with_node_away(node, FaultKind::Stop, |world| world.wait(2 * FAILOVER_WAIT_MAX))
        })
    }

    /// Restarts `node` under load if `/stopz` allows that within `time`. Returns whether it did.
    fn restart_if_allowed(&mut self, node: NodeId, partition: Partition, time: Duration) -> RunResult<bool> {
        let may_stop = self.probe_succeeds_within(node, "/stopz", time)?;
        if may_stop {
            self.restart_under_load(node, partition)?;
        }
        Ok(may_stop)
    }
}

/// One node returns far behind, and then another one is restarted. The operator waits for the first one's
/// `/readyz`, or for the second one's `/stopz`, or leaves the stop to Kubernetes.
pub fn a_restart_follows_a_long_absence(world: &mut World<'_>) -> RunResult {
    let (partition, [first, second, _]) = world.any_group()?;
    let absence = world.one_of(&ABSENCES);
    world.fall_behind(first, partition, absence)?;
    let may_stop = match world.rng.random_range(0..4) {
        0 => world.probe_succeeds_within(first, "/readyz", 30 * SECOND)?,
        1 => world.probe_succeeds_within(second, "/stopz", 30 * SECOND)?,
        2 => world.begin_eviction(second)?,
        _ => world.run_pre_stop_hook(second)?,
    };
    if !may_stop {
        return Err(format!("{second} may never stop"));
    }
    world.restart_under_load(second, partition)?;
    world.bad_link = None;
    world.start_clients();
    Ok(())
}

/// The operator wants to restart each replica of a partition while one of them has a fault.
pub fn restarts_meet_another_fault(world: &mut World<'_>) -> RunResult {
    let (partition, replicas @ [faulty, other, _]) = world.any_group()?;
    let [machine, other] = [faulty, other].map(|node| world.nodes[&node].machine);
    let (kind, bad_link) = world.one_of(&[
        (FaultKind::CutLink, Some(BadLink::Cut(machine, other))),
        (FaultKind::PacketLoss, Some(BadLink::Lossy(machine))),
        (FaultKind::FullDisk, None),
    ]);
    world.add_to_story(format!("{faulty} has a fault: {kind}"));
    world.bad_link = bad_link;
    world.with_fault(kind, faulty, |world| {
        world.wait(NOTICED_WITHIN)?;
        let mut in_turn = replicas.into_iter().rev();
        in_turn.try_for_each(|node| world.restart_if_allowed(node, partition, 2 * SECOND).map(drop))
    })?;
    world.bad_link = None;
    Ok(())
}

/// The operator transfers leadership to a node that is far behind. Writes go on, and the node leads in the
/// end.
pub fn leadership_goes_to_a_node_far_behind(world: &mut World<'_>) -> RunResult {
    let (partition, [node, ..]) = world.any_group()?;
    world.fall_behind(node, partition, FaultKind::Stop)?;
    world.add_to_story(format!("transfer-leadership {partition} --to {node}"));
    world.with_write_load(partition, FAILOVER_WAIT_MAX, |world| {
        world.make_leader(node, partition)
    })?;
    world.bad_link = None;
    world.start_clients();
    Ok(())
}

/// A node loses some of its packets. Once the others have noticed, it gets no leadership.
pub fn a_cable_is_bad(world: &mut World<'_>) -> RunResult {
    let (_, [node, ..]) = world.any_group()?;
    world.add_to_story(format!("{node} loses some of its packets"));
    world.bad_link = Some(BadLink::Lossy(world.nodes[&node].machine));
    world.with_fault(FaultKind::PacketLoss, node, |world| {
        world.wait(NOTICED_WITHIN)?;
        let reports = world.ask_all_nodes(async |client| client.health_reports().await)?;
        if !reports
            .iter()
            .flat_map(|report| &report.peers)
            .any(|(peer, _)| *peer == node)
        {
            return Err(format!("no peer reports the bad link of {node}"));
        }
        let end = world.now + 12 * SECOND;
        let mut before = world.leaders()?;
        while world.now < end {
            world.wait(SECOND / 4)?;
            for (before, leader) in before.iter_mut().zip(world.leaders()?) {
                if leader == Some(node) && before.is_some_and(|before| before != node) {
                    return Err(format!("{node} gets a leadership in spite of its bad link"));
                }
                *before = leader.or(*before);
            }
        }
        Ok(())
    })?;
    world.bad_link = None;
    Ok(())
}

/// The link between the preferred leader of a partition and another replica is cut, while the third replica
/// leads. The balancer must leave the leadership there, or the partition would lose one of its copies.
pub fn the_balancer_meets_a_cut_link(world: &mut World<'_>) -> RunResult {
    let (partition, mut replicas) = world.any_group()?;
    let place = usize::from(partition.0);
    let preferred = world.layout()?.placement().leaders()[place];
    replicas.sort_by_key(|node| *node != preferred);
    let [_, other, third] = replicas;
    world.add_to_story(format!(
        "the link between {preferred} and {other} is cut, and {third} gets {partition}"
    ));
    let [from, to] = [preferred, other].map(|node| world.nodes[&node].machine);
    world.bad_link = Some(BadLink::Cut(from, to));
    world.with_fault(FaultKind::CutLink, preferred, |world| {
        world.wait(2 * SECOND)?;
        world.make_leader(third, partition)?;
        world.wait(NOTICED_WITHIN)?;
        if world.leaders()?[place] == Some(preferred) {
            return Err(format!(
                "{preferred} gets {partition}, although it does not reach {other}"
            ));
        }
        Ok(())
    })?;
    world.bad_link = None;
    Ok(())
}

/// A node needs a snapshot, but the time between two network outages is too short to send all of it.
pub fn outages_interrupt_a_snapshot(world: &mut World<'_>) -> RunResult {
    let (partition, [node, ..]) = world.any_group()?;
    for host in &world.hosts {
        host.machine.set_real_transfer_timeout(true);
    }
    world.fall_behind(node, partition, FaultKind::Stop)?;
    let mut outages = 0;
    while !world.probe_succeeds_within(node, "/readyz", world.with_round_trips(4 * SECOND))? {
        if outages == 8 {
            return Err(format!("{node} never gets its snapshot of {partition}"));
        }
        outages += 1;
        world.with_node_away(node, FaultKind::Isolation, |world| world.wait(2 * SECOND))?;
    }
    for host in &world.hosts {
        host.machine.set_real_transfer_timeout(false);
    }
    world.bad_link = None;
    world.start_clients();
    Ok(())
}

/// A leader is reachable only by its peers. The applications go on, so their retries are forwarded too.
pub fn clients_cannot_reach_a_leader(world: &mut World<'_>) -> RunResult {
    let (partition, [other, ..]) = world.any_group()?;
    let node = world.leaders()?[usize::from(partition.0)].unwrap_or(other);
    world.add_to_story(format!("neither the router nor a client reaches {node}"));
    world.bad_link = Some(BadLink::CutFromClients(world.nodes[&node].machine));
    world.with_fault(FaultKind::CutLink, node, |world| {
        world.with_write_load(partition, 2 * FAILOVER_WAIT_MAX, |world| world.wait(6 * SECOND))
    })?;
    world.bad_link = None;
    Ok(())
}
