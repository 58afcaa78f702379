//! A whole cluster on simulated machines: nodes, a router, clients, an operator, and the faults of a plan.
//!
//! Everything runs on one thread, in steps. In a step, each process runs for that long on its own clock, and
//! then the network carries what the processes have sent.
//!
//! - `step.rs`: one such step;
//! - `host.rs`: a machine, and what has happened to it;
//! - `process.rs`: what runs there;
//! - `packets.rs`: what becomes of what they send;
//! - `manual.rs`: lets a caller decide which clock runs, and when faults begin and end.

pub mod host;
mod manual;
pub mod packets;
pub mod process;
pub mod step;
#[cfg(test)]
mod tests;

use super::history::History;
use super::plan::{Fault, FaultKind, Plan};
use super::workload::Habits;
use host::{Host, Role};
use katakv_client::client::{AckLevel, Partition};
use katakv_machines::{Fate, Network, Power};
use katakv_platform::Mechanism;
use katakv_server::server::ServerConfig;
use katakv_wire::placement::Nodes;
use process::{Main, Target};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use step::{Incident, Step};

/// How long after the last fault everything must be answered.
const RECOVERY_TIME_MAX: Duration = Duration::from_secs(3);
const RECOVERED: Duration = Duration::from_secs(60);
/// The partitions whose leadership operators transfer: those that the clients use.
const PARTITIONS: u8 = 2;

pub struct Cluster<'a> {
    pub plan: Plan,
    pub nodes: Nodes,
    /// Where the nodes record what they do.
    pub record: &'a Path,
    pub history: History,
    /// The nodes, the router, two applications and an operator.
    pub hosts: Vec<Host>,
    /// Dropped after the processes that use it.
    network: Network,
    rng: StdRng,
    pub now: Duration,
    /// How long a packet between the router and a node takes, if they are far apart.
    pub router_distance: Option<Duration>,
    /// Each mechanism that a machine has reached, with the time and the machine.
    pub reached: Vec<(Duration, usize, Mechanism)>,
    /// Whether each fault of the plan has begun. The next field says whether it has ended.
    begun: Vec<bool>,
    ended: Vec<bool>,
    /// Descriptions of what went wrong in any process.
    problems: Vec<String>,
}

/// The result of a run that has ended.
pub struct Ended {
    pub history: History,
    /// How many acknowledged writes were read back without being part of the history.
    pub read_back: usize,
    pub problems: Vec<String>,
    /// How long the run took on the simulated clocks.
    pub time: Duration,
    /// The mechanisms that the servers have reached.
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
    /// Creates the machines of a plan, and initializes the disks of the nodes. Nothing runs yet.
    pub fn new(plan: &Plan, record: &'a Path) -> Cluster<'a> {
        let mut rng = StdRng::seed_from_u64(plan.seed.first());
        let seeds: Vec<u64> = (0..plan.nodes + 4).map(|_| rng.random()).collect();
        let (network, machines) = Network::new(seeds, plan.settings.tcp_timeout);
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
            router_distance: None,
            reached: Vec::new(),
            begun: vec![false; plan.faults.len()],
            ended: vec![false; plan.faults.len()],
            problems: Vec::new(),
        };
        for number in 0..plan.nodes {
            let config = cluster.node_config(number);
            cluster.hosts[number].initialize(config);
            if plan.seed.has_former_bootstrap() {
                cluster.hosts[number].forget_bootstrap();
            }
        }
        cluster
    }

    /// Runs a plan from its first moment until everything is answered.
    pub fn run(plan: &Plan, record: &'a Path) -> Ended {
        let mut cluster = Cluster::new(plan, record);
        while cluster.now < plan.ends {
            cluster.step();
        }
        cluster.finish()
    }

    /// Lets the clients end after the last fault, reads the final state, and checks the disks.
    pub fn finish(&mut self) -> Ended {
        self.read_final_state();
        self.await_released_budgets();
        for node in 0..self.plan.nodes {
            let problem = self.hosts[node].check_data();
            self.note_problem(node, problem);
        }
        Ended {
            reached: self
                .hosts
                .iter()
                .flat_map(|host| host.machine.reached())
                .collect(),
            history: self.history.clone(),
            read_back: 0,
            problems: self.problems.clone(),
            time: self.now,
        }
    }

    pub fn node_config(&self, node: usize) -> ServerConfig {
        process::node_config(node, &self.nodes, &self.plan, self.record)
    }

    fn note_problem(&mut self, node: usize, problem: Option<String>) {
        self.problems
            .extend(problem.map(|problem| format!("n{node}: {problem}")));
    }

    /// Waits for the clients to end after the last fault, and runs the final reader. Everything must be
    /// answered in bounded time.
    fn read_final_state(&mut self) {
        let end = self.now + RECOVERED;
        while self.now < self.plan.ends + RECOVERY_TIME_MAX || self.hosts.iter().any(Host::is_application) {
            self.step();
            if self.now > end {
                return self.problems.push("the clients have not ended".into());
            }
        }
        self.run_as_operator(process::final_reader(self.nodes.clone(), self.history.clone()));
        while self.hosts.last().is_some_and(Host::is_running) {
            self.step();
            if self.now > end {
                self.problems.push("the last reader has not ended".into());
                return self.ask_for_status();
            }
        }
    }

    /// Waits until every budget is back at zero, as it must be once the clients have left.
    fn await_released_budgets(&mut self) {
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

    /// Adds the cluster's status to the problems, to explain why nobody answers.
    fn ask_for_status(&mut self) {
        let found = Arc::<Mutex<Vec<String>>>::default();
        let ask = process::status(Target::Nodes(self.nodes.clone()), Arc::clone(&found));
        self.run_as_operator(ask);
        while self.hosts.last().is_some_and(Host::is_running) {
            self.step();
        }
        let mut found = found.lock().unwrap_or_else(PoisonError::into_inner);
        self.problems.append(&mut found);
    }

    fn step(&mut self) {
        self.begin_and_end_faults();
        (0..self.hosts.len()).for_each(|number| self.start_if_due(number));
        let began = self.now;
        let router = self.plan.nodes;
        let distance = self.router_distance;
        let link = |from: usize, to: usize, _: &mut StdRng| {
            let is_far = from != to && from.max(to) == router;
            distance.filter(|_| is_far).map(Fate::Arrives)
        };
        let step = Step {
            hosts: &mut self.hosts,
            nodes: self.plan.nodes,
            faults: &self.plan.faults,
            network: &mut self.network,
            rng: &mut self.rng,
            now: &mut self.now,
            history: &self.history,
        };
        for (number, incident) in step.take(link) {
            self.handle_incident(number, incident, began);
        }
        for (number, host) in self.hosts.iter_mut().enumerate() {
            let reached = host.machine.take_reached().into_iter();
            self.reached
                .extend(reached.map(|mechanism| (began, number, mechanism)));
            if host.machine.power() == Power::HasFailed {
                host.lose_power();
            }
        }
    }

    fn begin_and_end_faults(&mut self) {
        for place in 0..self.plan.faults.len() {
            let fault = self.plan.faults[place].clone();
            if !self.begun[place] && fault.begins <= self.now {
                self.begun[place] = true;
                self.begin_fault(&fault);
            }
            if !self.ended[place] && fault.ends <= self.now {
                self.ended[place] = true;
                self.end_fault(&fault);
            }
        }
    }

    fn begin_fault(&mut self, fault: &Fault) {
        let nodes = self.plan.nodes;
        let host = &mut self.hosts[fault.machine];
        match fault.kind {
            FaultKind::Kill | FaultKind::FlippedBit | FaultKind::FlippedTail | FaultKind::LostSegment => {
                host.kill();
                let problem = host.check_log();
                self.note_problem(fault.machine, problem);
            }
            FaultKind::PowerFailure => host.lose_power(),
            FaultKind::Blackout => self.hosts[..nodes].iter_mut().for_each(Host::lose_power),
            FaultKind::AimedPowerFailure => {
                host.kill();
                let (aim, calls) = fault.aim();
                host.machine.set_power(Power::FailsAt(aim, calls));
            }
            FaultKind::ColdBlock => self.hosts[fault.other].kill(),
            FaultKind::LostQuorum => {
                self.hosts[fault.other].kill();
                self.hosts[fault.third].kill();
            }
            FaultKind::DeadConnections if fault.variant() == 0 => {
                self.network.forget_connections_of(host.machine.address())
            }
            FaultKind::DeadConnections => self.network.forget_connections(),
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
                self.run_as_operator(main);
            }
            FaultKind::Move => {
                self.run_as_operator(process::move_replica(Target::Nodes(self.nodes.clone()), fault))
            }
            _ => {}
        }
    }

    /// Runs `main` on the operator's machine. The operator does one thing at a time, so this aborts the
    /// previous command.
    pub fn run_as_operator(&mut self, main: Main) {
        self.hosts
            .last_mut()
            .expect("there is an operator")
            .start(main, None);
    }

    fn end_fault(&mut self, fault: &Fault) {
        let config = self.node_config(fault.machine);
        let host = &mut self.hosts[fault.machine];
        match fault.kind {
            FaultKind::LostDisk => {
                // Another fault may have ended meanwhile, and written to the disk.
                host.machine.replace_disk();
                match fault.is_initialized_as_new() {
                    true => host.initialize(config),
                    false => host.rebuild(config),
                }
            }
            FaultKind::OldDisk => {
                let problem = host.restore_disk();
                self.note_problem(fault.machine, problem);
            }
            FaultKind::LostSegment => host.lose_segment(fault),
            FaultKind::FlippedBit => host.flip_bit(false, fault.severity),
            FaultKind::FlippedTail => host.flip_bit(true, fault.severity),
            FaultKind::AimedPowerFailure => host.machine.set_power(Power::Stays),
            FaultKind::FailingDisk | FaultKind::HungDisk | FaultKind::DiskError => host.lose_power(),
            // A replica that has met a wrong checksum stays halted until an operator restarts the repaired node.
            FaultKind::DamagedTable if !self.plan.settings.records => host.kill(),
            _ => {}
        }
    }

    fn handle_incident(&mut self, number: usize, incident: Incident, now: Duration) {
        match incident {
            Incident::Problem(problem) => self.note_problem(number, Some(problem)),
            Incident::Ended(result) => {
                let config = self.node_config(number);
                if let Err(problem) = self.hosts[number].handle_exit(result, config, now) {
                    let name = name(number, self.plan.nodes);
                    self.problems
                        .push(format!("{name} has ended by itself: {problem}"));
                }
            }
        }
    }

    fn start_if_due(&mut self, number: usize) {
        let host = &self.hosts[number];
        let now = self.now;
        let is_node = number < self.plan.nodes;
        let prevents = |fault: &Fault| {
            fault.pauses(number, now) || fault.is_active(now) && fault.keeps_down(number, is_node, now)
        };
        if !host.is_running() && host.may_start(now) && !self.plan.faults.iter().any(prevents) {
            self.start(number);
        }
    }

    fn start(&mut self, number: usize) {
        let host = &self.hosts[number];
        let settings = &self.plan.settings;
        let (stop, stopped) = host::stop();
        let main = match host.role {
            Role::Node => {
                let redis = (number == 0).then(|| process::redis_address(&host.machine).into());
                let http = settings
                    .has_http
                    .then(|| process::http_address(&host.machine).into());
                let config = ServerConfig {
                    redis,
                    http,
                    ..self.node_config(number)
                };
                process::node(config, settings, stopped)
            }
            Role::Router => process::router(
                process::address(&host.machine),
                self.nodes.clone(),
                settings.redis,
                stopped,
            ),
            Role::Application { first } => {
                let Some(time) = self
                    .plan
                    .ends
                    .checked_sub(self.now)
                    .filter(|time| !time.is_zero())
                else {
                    return;
                };
                // A restarted application has new clients, with different numbers.
                let clients = self
                    .plan
                    .clients
                    .iter()
                    .filter(|client| (*client % 2 == 0) == first);
                let clients = clients.map(|client| client + 100 * host.starts).collect();
                let mut habits = Habits::USUAL;
                if self.plan.lasting_from.is_some() {
                    // Level `all` would need the faulty node.
                    habits.levels = &[AckLevel::Leader, AckLevel::Quorum];
                }
                self.clients(clients, habits, time)
            }
            Role::Operator => return,
        };
        self.hosts[number].start(main, Some(stop));
    }

    /// An application with the clients of these `numbers`, which end after `time`.
    pub fn clients(&self, numbers: Vec<u32>, habits: Habits, time: Duration) -> Main {
        let router = &self.hosts[self.plan.nodes].machine;
        let targets = [
            Target::Nodes(self.nodes.clone()),
            Target::Router(process::address(router)),
        ];
        let mut redis = vec![process::redis_address(router); 2];
        // During lasting faults every command must succeed, so no client asks a node that may be the faulty
        // one.
        if self.plan.lasting_from.is_none() {
            redis.push(process::redis_address(&self.hosts[0].machine));
        }
        let seed = self.plan.seed.first();
        process::clients(
            numbers,
            (targets, redis),
            (seed, habits),
            self.history.clone(),
            time,
        )
    }
}
