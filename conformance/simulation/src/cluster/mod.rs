//! A whole cluster on simulated machines: nodes, a router, clients, an operator, and the faults of a plan.
//!
//! Everything runs on one thread, in steps: each process works for [`STEP`] of its own time, then the network
//! carries what they have sent.
//!
//! - `host.rs`: a machine, and what has happened to it;
//! - `process.rs`: what runs there;
//! - `packets.rs`: what becomes of what they send;
//! - `manual.rs`: lets a caller decide which clock runs, and when faults begin and end.

pub mod host;
mod manual;
pub mod packets;
pub mod process;
#[cfg(test)]
mod tests;

use super::history::History;
use super::plan::{Fault, FaultKind, Plan};
use host::{Host, Role};
use katakv_client::client::{AckLevel, Partition};
use katakv_common::placement::Nodes;
use katakv_machines::{Network, Power, STEP};
use katakv_platform::Mechanism;
use katakv_server::server::ServerConfig;
use packets::{fate, machine};
use process::{Main, Target};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// How long after the last fault everything must be answered.
const RECOVERY: Duration = Duration::from_secs(3);
const RECOVERED: Duration = Duration::from_secs(60);
/// The partitions whose leadership operators transfer: those that the clients use.
const PARTITIONS: u8 = 2;

pub struct Cluster<'a> {
    plan: Plan,
    pub nodes: Nodes,
    /// Where the nodes record what they do.
    pub record: &'a Path,
    history: History,
    /// The nodes, the router, two applications and an operator.
    pub hosts: Vec<Host>,
    /// Dropped after the processes that use it.
    network: Network,
    rng: StdRng,
    now: Duration,
    /// Which faults have begun, and which of them have ended.
    begun: Vec<bool>,
    ended: Vec<bool>,
    /// What must not happen to any process.
    problems: Vec<String>,
}

/// What is left of a run.
pub struct Ended {
    pub history: History,
    /// How many acknowledged writes were read back without being part of the history.
    pub read_back: usize,
    pub problems: Vec<String>,
    /// How long it was on the simulated clocks.
    pub time: Duration,
    /// What the servers have done.
    pub reached: BTreeSet<Mechanism>,
}

/// The name of a machine of a cluster with `nodes` nodes.
pub fn name(machine: usize, nodes: usize) -> String {
    match machine.checked_sub(nodes) {
        None => format!("n{machine}"),
        Some(0) => "the router".into(),
        Some(1) => "the first application".into(),
        Some(2) => "the second application".into(),
        Some(_) => "the operator".into(),
    }
}

impl<'a> Cluster<'a> {
    /// The machines of a plan. The disks of the nodes are initialized, and nothing runs yet.
    pub fn new(plan: &Plan, record: &'a Path) -> Cluster<'a> {
        let mut rng = StdRng::seed_from_u64(plan.seed.first());
        let seeds: Vec<u64> = (0..plan.nodes + 4).map(|_| rng.random()).collect();
        let (network, machines) = Network::new(seeds);
        let nodes = process::nodes(&machines[..plan.nodes]);
        let hosts = machines.into_iter().enumerate();
        let hosts = hosts.map(|(number, machine)| Host::new(machine, Role::of(number, plan.nodes)));
        let mut cluster = Cluster {
            plan: plan.clone(),
            nodes,
            record,
            history: History::default(),
            network,
            hosts: hosts.collect(),
            rng,
            now: Duration::ZERO,
            begun: vec![false; plan.faults.len()],
            ended: vec![false; plan.faults.len()],
            problems: Vec::new(),
        };
        for number in 0..plan.nodes {
            let config = cluster.node_config(number);
            cluster.hosts[number].initialize(config);
            if plan.seed.has_former_founding() {
                cluster.hosts[number].forget_founding();
            }
        }
        if plan.has_moves() {
            cluster.operate(process::allow_moves(Target::Nodes(cluster.nodes.clone())));
        }
        cluster
    }

    /// Runs a plan from its first moment until everything is answered.
    pub fn run(plan: &Plan, record: &'a Path) -> Ended {
        let mut cluster = Cluster::new(plan, record);
        while cluster.now < plan.ends {
            cluster.step();
        }
        cluster.read_final_state();
        cluster.await_budgets();
        for node in 0..plan.nodes {
            let problem = cluster.hosts[node].check_data();
            cluster.note(node, problem);
        }
        Ended {
            reached: cluster
                .hosts
                .iter()
                .flat_map(|host| host.machine.reached())
                .collect(),
            history: cluster.history,
            read_back: 0,
            problems: cluster.problems,
            time: cluster.now,
        }
    }

    fn node_config(&self, node: usize) -> ServerConfig {
        process::node_config(node, &self.nodes, &self.plan, self.record)
    }

    fn note(&mut self, node: usize, problem: Option<String>) {
        self.problems
            .extend(problem.map(|problem| format!("n{node}: {problem}")));
    }

    /// The faults are over. Everything must be answered in bounded time.
    fn read_final_state(&mut self) {
        let end = self.now + RECOVERED;
        while self.now < self.plan.ends + RECOVERY || self.hosts.iter().any(Host::is_application) {
            self.step();
            if self.now > end {
                return self.problems.push("the clients have not ended".into());
            }
        }
        self.operate(process::final_reader(self.nodes.clone(), self.history.clone()));
        while self.hosts.last().is_some_and(Host::is_running) {
            self.step();
            if self.now > end {
                self.problems.push("the last reader has not ended".into());
                return self.ask_for_status();
            }
        }
    }

    /// The clients have left, so every budget must return to zero.
    fn await_budgets(&mut self) {
        let end = self.now + RECOVERED;
        for number in 0..self.hosts.len() {
            while let [budget, ..] = self.hosts[number].machine.budgets_in_use()[..] {
                if self.now > end {
                    let name = name(number, self.plan.nodes);
                    return self
                        .problems
                        .push(format!("{name} keeps a share of its budget for {budget}"));
                }
                self.step();
            }
        }
    }

    /// Finds out why nobody answers.
    fn ask_for_status(&mut self) {
        let found = Arc::<Mutex<Vec<String>>>::default();
        let ask = process::status(Target::Nodes(self.nodes.clone()), Arc::clone(&found));
        self.operate(ask);
        while self.hosts.last().is_some_and(Host::is_running) {
            self.step();
        }
        let mut found = found.lock().unwrap_or_else(PoisonError::into_inner);
        self.problems.append(&mut found);
    }

    fn step(&mut self) {
        self.begin_and_end_faults();
        self.set_conditions();
        for number in 0..self.hosts.len() {
            self.run_host(number, STEP);
        }
        self.now += STEP;
        self.history.set_time(self.now);
        let (plan, now, rng) = (&self.plan, self.now, &mut self.rng);
        let active: Vec<&Fault> = plan.faults.iter().filter(|fault| fault.is_active(now)).collect();
        let fate = |from, to| fate(&active, plan.nodes, machine(from), machine(to), rng);
        self.network.step(now, fate);
    }

    fn begin_and_end_faults(&mut self) {
        for place in 0..self.plan.faults.len() {
            let fault = self.plan.faults[place].clone();
            if !self.begun[place] && fault.begins <= self.now {
                self.begun[place] = true;
                self.begin(&fault);
            }
            if !self.ended[place] && fault.ends <= self.now {
                self.ended[place] = true;
                self.end(&fault);
            }
        }
    }

    fn begin(&mut self, fault: &Fault) {
        let nodes = self.plan.nodes;
        let host = &mut self.hosts[fault.machine];
        match fault.kind {
            FaultKind::Kill | FaultKind::FlippedBit | FaultKind::FlippedTail => {
                host.kill();
                let problem = host.check_log();
                self.note(fault.machine, problem);
            }
            FaultKind::PowerFailure => host.lose_power(),
            FaultKind::Blackout => self.hosts[..nodes].iter_mut().for_each(Host::lose_power),
            FaultKind::AimedPowerFailure => {
                host.kill();
                let (aim, calls) = fault.aim();
                host.machine.set_power(Power::FailsAt(aim, calls));
            }
            FaultKind::ColdBlock => self.hosts[fault.other].kill(),
            FaultKind::Stop => host.stop(),
            FaultKind::LostDisk => {
                host.kill();
                host.machine.replace_disk();
            }
            FaultKind::OldDisk => host.copy_disk(),
            FaultKind::LeadershipTransfer | FaultKind::InvalidMessage => {
                let partition = Partition(fault.other as u8 % PARTITIONS);
                let replicas = self.nodes.placement.replicas(partition);
                let [to, peer] = [0, 1].map(|next| replicas[(fault.machine + next) % replicas.len()]);
                let target = Target::Nodes(self.nodes.clone());
                let main = match fault.kind {
                    FaultKind::LeadershipTransfer => process::transfer_leadership(target, partition, to),
                    _ => {
                        let node = &self.hosts[usize::from(to.0)];
                        process::invalid_message((process::address(&node.machine), to), peer, partition)
                    }
                };
                self.operate(main);
            }
            FaultKind::Move => self.operate(process::move_replica(Target::Nodes(self.nodes.clone()), fault)),
            _ => {}
        }
    }

    /// The operator does one thing at a time, and gives up the last one.
    pub fn operate(&mut self, main: Main) {
        self.hosts
            .last_mut()
            .expect("there is an operator")
            .start(main, None);
    }

    fn end(&mut self, fault: &Fault) {
        let config = self.node_config(fault.machine);
        let host = &mut self.hosts[fault.machine];
        match fault.kind {
            FaultKind::LostDisk => {
                // Another fault may have ended meanwhile, and put something there.
                host.machine.replace_disk();
                match fault.is_taken_for_new() {
                    true => host.initialize(config),
                    false => host.rebuild(config),
                }
            }
            FaultKind::OldDisk => {
                let problem = host.restore_disk();
                self.note(fault.machine, problem);
            }
            FaultKind::FlippedBit => host.flip_bit(false, fault.severity),
            FaultKind::FlippedTail => host.flip_bit(true, fault.severity),
            FaultKind::AimedPowerFailure => host.machine.set_power(Power::Stays),
            FaultKind::FailingDisk | FaultKind::HungDisk => host.lose_power(),
            _ => {}
        }
    }

    /// Makes disks and clocks as the faults say.
    fn set_conditions(&mut self) {
        let (faults, now) = (&self.plan.faults, self.now);
        for (number, host) in self.hosts.iter_mut().enumerate() {
            let of_machine = faults.iter().filter(|fault| fault.machine == number);
            let stops = faults.iter().any(|fault| fault.stops_disk(number, now));
            host.set_conditions(of_machine.filter(|fault| fault.is_active(now)), stops, now);
        }
    }

    fn run_host(&mut self, number: usize, time: Duration) {
        let (faults, now) = (&self.plan.faults, self.now);
        let host = &mut self.hosts[number];
        let is_node = number < self.plan.nodes;
        if faults.iter().any(|fault| fault.pauses(number, now)) {
            return host.pause(time);
        }
        let mut active = faults.iter().filter(|fault| fault.is_active(now));
        if !host.is_running()
            && host.may_start(self.now)
            && !active.any(|fault| fault.keeps_down(number, is_node, now))
        {
            self.start(number);
        }
        let host = &mut self.hosts[number];
        let had_waited = host.machine.has_waited_for_output();
        let ended = host.run(time);
        if !had_waited && host.machine.has_waited_for_output() {
            self.note(number, Some("it waits for output that blocks".into()));
        }
        self.note(number, self.hosts[number].machine.told_too_early());
        let host = &mut self.hosts[number];
        if host.ignores_damage(time) {
            self.note(number, Some("it has met a damaged block, and goes on".into()));
        }
        if let Some(ended) = ended {
            let config = self.node_config(number);
            if let Err(problem) = self.hosts[number].ended(ended, config, self.now) {
                let name = name(number, self.plan.nodes);
                self.problems
                    .push(format!("{name} has ended by itself: {problem}"));
            }
        }
        if self.hosts[number].machine.power() == Power::HasFailed {
            self.hosts[number].lose_power();
        }
    }

    fn start(&mut self, number: usize) {
        let host = &mut self.hosts[number];
        let (stop, stopped) = host::stop();
        let main = match host.role {
            Role::Node => {
                let redis = (number == 0).then(|| process::redis_address(&host.machine).into());
                process::node(
                    ServerConfig {
                        redis,
                        ..self.node_config(number)
                    },
                    stopped,
                )
            }
            Role::Router => process::router(process::address(&host.machine), self.nodes.clone(), stopped),
            Role::Application { first } => {
                let Some(time) = self
                    .plan
                    .ends
                    .checked_sub(self.now)
                    .filter(|time| !time.is_zero())
                else {
                    return;
                };
                // After a restart they are other clients.
                let clients = self
                    .plan
                    .clients
                    .iter()
                    .filter(|client| (*client % 2 == 0) == first);
                let clients = clients.map(|client| client + 100 * host.starts).collect();
                let target = match first {
                    true => Target::Nodes(self.nodes.clone()),
                    false => Target::Router(process::address(&self.hosts[self.plan.nodes].machine)),
                };
                let seed = self.plan.seed.first();
                let levels: &[AckLevel] = match self.plan.lasting_from {
                    // The third level needs the sick node.
                    Some(_) => &[AckLevel::Leader, AckLevel::Quorum],
                    None => &[AckLevel::Leader, AckLevel::Quorum, AckLevel::All],
                };
                let mut redis = vec![process::redis_address(&self.hosts[self.plan.nodes].machine); 2];
                // Where faults stay, every command must succeed. So no client asks a node that may be the sick one.
                redis.extend(
                    self.plan
                        .lasting_from
                        .is_none()
                        .then(|| process::redis_address(&self.hosts[0].machine)),
                );
                process::clients(
                    clients,
                    (target, redis),
                    (seed, levels),
                    self.history.clone(),
                    time,
                )
            }
            Role::Operator => return,
        };
        self.hosts[number].start(main, Some(stop));
    }
}
