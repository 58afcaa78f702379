//! The machines of an operations run, what runs on them, and the passing of time.

use super::takeovers::BadLink;
use crate::cluster::host::{self, Host, Role};
pub use crate::cluster::process::HTTP_PORT;
use crate::cluster::process::{self, CLUSTER, PORT};
use crate::cluster::step::{Incident, Step};
use crate::history::History;
use crate::plan::{Fault, FaultKind, Plan};
use crate::saved::Saved;
use crate::workload::{Habits, run_client};
use katakv_client::client::{Client, ClientOptions, Session, any_key_in};
use katakv_core::{NodeId, Partition};
use katakv_machines::{Fate, Network};
use katakv_node::driver::Driver;
use katakv_server::router::Router;
use katakv_server::server::{ServeError, ServerConfig, serve_with};
use katakv_wire::Address;
use katakv_wire::placement::{Layout, Nodes};
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The router's machine. The machines with lower numbers are for nodes.
pub const ROUTER: usize = 14;
pub const APPLICATIONS: [usize; 2] = [15, 16];
/// The machine of a client that knows only the addresses that it started with, and reads one partition.
pub const OLD_CLIENT: usize = 17;
pub const OPERATORS: [usize; 2] = [18, 19];
pub const INSPECTOR: usize = 20;

pub const SECOND: Duration = Duration::from_secs(1);
/// The round trips of a failover: to connect, to time out, to be elected, and to commit the barrier and a
/// write.
const FAILOVER_ROUND_TRIPS: u32 = 12;
/// A wait that takes longer than this counts as a hang.
const HANG_TIMEOUT: Duration = Duration::from_secs(120);

/// The result of a part of an operations run. An error describes a broken guarantee, and ends the run.
pub type RunResult<T = ()> = Result<T, String>;
/// Where a process leaves its result.
pub type ResultSlot<T> = Arc<Mutex<Option<T>>>;

/// The configuration file. Operators keep `join` current, and leave `nodes` as it was at the bootstrap.
#[derive(Clone)]
pub struct ConfigFile {
    pub nodes: Nodes,
    pub join: Vec<Address>,
}

impl ConfigFile {
    pub fn client(&self) -> Client {
        let client = Client::with_nodes(self.nodes.clone(), ClientOptions::default());
        client.with_cluster_id(CLUSTER).with_join(self.join.clone())
    }
}

/// A node that has a machine.
#[derive(Clone, Copy)]
pub struct Node {
    pub machine: usize,
    pub address: SocketAddr,
    /// Whether the node is started with `--listen`, because it cannot know its address.
    pub is_told_address: bool,
    /// Whether an operator has begun to remove the node, so that it may stop by itself.
    pub is_retired: bool,
}

pub struct World<'a> {
    /// The plan of the run. Its faults name nodes by their ids, not by their machines.
    pub plan: &'a mut Plan,
    pub record: &'a Path,
    pub history: History,
    pub hosts: Vec<Host>,
    /// Dropped after the processes that use it.
    pub network: Network,
    pub rng: StdRng,
    pub now: Duration,
    pub phase: usize,
    /// How many nodes the first configuration has.
    pub bootstrap_members: usize,
    pub nodes: BTreeMap<NodeId, Node>,
    pub file: Arc<Mutex<ConfigFile>>,
    /// When the cluster last converged, and to which layout.
    pub converged: (Duration, Layout),
    /// The nodes of another cluster.
    pub neighbour: Option<Nodes>,
    /// How much longer than usual a packet between two nodes takes.
    pub link_takes: Duration,
    /// The minimum of that extra time throughout the run, if the nodes are far apart.
    pub distance: Duration,
    /// What becomes of every packet between two machines, if that is the same for all.
    pub all_packets: Option<Fate>,
    pub bad_link: Option<BadLink>,
    /// How often the old client was answered.
    pub old_reads: Arc<Mutex<u64>>,
    /// The backup, if the cluster begins with one.
    pub saved: Option<Saved>,
}

impl<'a> World<'a> {
    /// Creates the machines, and gives each of the `bootstrap_members` an empty disk. Nothing runs yet.
    pub fn new(plan: &'a mut Plan, record: &'a Path, bootstrap_members: usize) -> World<'a> {
        let mut rng = StdRng::seed_from_u64(plan.seed.first());
        let (network, machines) = Network::new((0..=INSPECTOR).map(|_| rng.random()), Network::SHORT_TIMEOUT);
        let nodes = process::nodes(&machines[..bootstrap_members]);
        let join = Vec::new();
        let mut world = World {
            plan,
            record,
            history: History::default(),
            hosts: machines
                .into_iter()
                .map(|machine| Host::new(machine, Role::Node))
                .collect(),
            network,
            rng,
            now: Duration::ZERO,
            phase: 0,
            bootstrap_members,
            nodes: BTreeMap::new(),
            converged: (Duration::ZERO, Layout::of(&nodes)),
            file: Arc::new(Mutex::new(ConfigFile { nodes, join })),
            neighbour: None,
            link_takes: Duration::ZERO,
            distance: Duration::ZERO,
            all_packets: None,
            bad_link: None,
            old_reads: Arc::default(),
            saved: None,
        };
        for machine in 0..bootstrap_members {
            world.place_node(machine);
        }
        world
    }

    /// Starts the bootstrap members and their clients.
    pub fn bootstrap_cluster(&mut self) {
        for id in self.members() {
            let config = self.config(id);
            self.host(id).initialize(config);
            if self.plan.seed.has_former_bootstrap() {
                self.host(id).forget_bootstrap();
            }
            self.start(id);
        }
        self.start_clients();
    }

    /// Places a node with the next id on `machine`, with an empty disk.
    pub fn place_node(&mut self, machine: usize) -> NodeId {
        let id = NodeId(self.plan.nodes as u8);
        let address = self.address(machine, PORT);
        self.plan.nodes += 1;
        self.hosts[machine].machine.replace_disk();
        self.nodes.insert(
            id,
            Node {
                machine,
                address,
                is_told_address: false,
                is_retired: false,
            },
        );
        id
    }

    pub fn address(&self, machine: usize, port: u16) -> SocketAddr {
        (self.hosts[machine].machine.address(), port).into()
    }

    pub fn host(&mut self, id: NodeId) -> &mut Host {
        &mut self.hosts[self.nodes[&id].machine]
    }

    /// The nodes that are to stay, oldest first.
    pub fn members(&self) -> Vec<NodeId> {
        self.nodes
            .iter()
            .filter_map(|(id, node)| (!node.is_retired).then_some(*id))
            .collect()
    }

    /// The machines on which a node could be placed.
    pub fn free_machines(&self) -> Vec<usize> {
        let is_free = |machine: &usize| {
            !self.hosts[*machine].is_running() && self.nodes.values().all(|node| node.machine != *machine)
        };
        (0..ROUTER).filter(is_free).collect()
    }

    pub fn config(&self, id: NodeId) -> ServerConfig {
        let node = self.nodes[&id];
        let config = process::node_config(id.0.into(), &self.file.lock().nodes, self.plan, self.record);
        ServerConfig {
            listen: Vec::from_iter(node.is_told_address.then(|| node.address.into())),
            http: Some(self.address(node.machine, HTTP_PORT).into()),
            join: self.file.lock().join.clone(),
            ..config
        }
    }

    /// Starts a node as `katakv serve` does, with the current configuration file.
    pub fn start(&mut self, id: NodeId) {
        let config = self.config(id);
        let (stop, stopped) = host::stop();
        let redis = self.plan.settings.redis;
        let main = async move {
            Driver::check_directory(&config.data)?;
            serve_with(config, redis, stopped).await
        };
        self.host(id).start(Box::pin(main), Some(stop));
    }

    /// Starts the router and all clients, or starts them again.
    pub fn start_clients(&mut self) {
        let (file, router) = (self.file.lock().clone(), self.address(ROUTER, PORT));
        let mut config = process::router_config(router, file.nodes.clone());
        config.http = Some(self.address(ROUTER, HTTP_PORT).into());
        let client = file.client();
        let reads = Arc::clone(&self.old_reads);
        self.begin(ROUTER, async move {
            let router = Router::bind(config).await.expect("its address is free");
            let router = router.with_cluster_id(CLUSTER).with_join(file.join);
            router
                .run(std::future::pending())
                .await
                .expect("it does not panic");
        });
        self.begin::<()>(OLD_CLIENT, async move {
            loop {
                let read = client
                    .get_linearizable(&mut Session::default(), any_key_in(Partition(7)))
                    .await;
                *reads.lock() += u64::from(read.is_ok());
                sleep(SECOND / 2).await;
            }
        });
        for number in self.plan.clients.clone() {
            let machine = APPLICATIONS[number as usize % 2];
            let is_routed = number % 2 == 1;
            let file = Arc::clone(&self.file);
            let history = self.history.clone();
            let connect = move || match is_routed {
                true => Client::with_router(router.into(), ClientOptions::default()),
                false => file.lock().client(),
            };
            let number = number + 100 * self.hosts[machine].starts;
            let rng = StdRng::seed_from_u64(self.plan.seed.first() ^ u64::from(number) << 32);
            self.begin(machine, async move {
                let until = Instant::now() + 100 * HANG_TIMEOUT;
                run_client(
                    number,
                    connect,
                    process::direct_read_latency(is_routed),
                    Habits::USUAL,
                    rng,
                    &history,
                    until,
                )
                .await;
            });
        }
    }

    /// Starts a process on `machine`, in place of the one that runs there.
    pub fn begin<T: Send + 'static>(
        &mut self,
        machine: usize,
        work: impl Future<Output = T> + Send + 'static,
    ) -> ResultSlot<T> {
        let slot = ResultSlot::default();
        let result = Arc::clone(&slot);
        self.hosts[machine].kill();
        let main = async move {
            let done = work.await;
            *result.lock() = Some(done);
            Ok::<_, ServeError>(())
        };
        self.hosts[machine].start(Box::pin(main), None);
        slot
    }

    /// Lets time pass until a process has its result.
    pub fn finish<T>(&mut self, slot: &ResultSlot<T>) -> RunResult<T> {
        self.wait_until("a command ends", |_| slot.lock().is_some())?;
        Ok(slot.lock().take().expect("it is there"))
    }

    /// Runs `question` with a client that has the current configuration file, and waits for the result.
    pub fn ask<F>(&mut self, question: impl FnOnce(Client) -> F) -> RunResult<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let client = self.file.lock().client();
        let slot = self.begin(INSPECTOR, question(client));
        self.finish(&slot)
    }

    /// Like [`World::ask`], but fetches the layout first, as `katakv status` does. Until then, the client
    /// knows only the addresses in the file.
    pub fn ask_all_nodes<F>(
        &mut self,
        question: impl FnOnce(Client) -> F + Send + 'static,
    ) -> RunResult<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        self.ask(|client| async move {
            drop(client.layout().await);
            question(client).await
        })
    }

    /// Extends the time limit of a failover by the round trips that it takes between distant nodes.
    pub fn with_round_trips(&self, time: Duration) -> Duration {
        time + FAILOVER_ROUND_TRIPS * 2 * self.distance
    }

    pub fn wait(&mut self, time: Duration) -> RunResult {
        let end = self.now + time;
        self.wait_until("time passes", |world| world.now >= end)
    }

    pub fn wait_until(&mut self, what: &str, holds: impl Fn(&mut World<'_>) -> bool) -> RunResult {
        let end = self.now + HANG_TIMEOUT;
        while !holds(self) {
            self.step()?;
            if self.now > end {
                return Err(format!("it never happens that {what}"));
            }
        }
        Ok(())
    }

    /// Adds a line to the story, which is printed if the run fails.
    pub fn add_to_story(&mut self, what: String) {
        self.plan.told.push((self.now, self.phase, what));
    }

    /// Keeps a fault of `node` active while `meanwhile` runs. The checkers excuse its effects as in any other
    /// run.
    pub fn with_fault<T>(
        &mut self,
        kind: FaultKind,
        node: NodeId,
        meanwhile: impl FnOnce(&mut Self) -> RunResult<T>,
    ) -> RunResult<T> {
        let place = self.plan.faults.len();
        self.plan
            .faults
            .push(self.fault(kind, node, self.now..Duration::MAX));
        let result = meanwhile(self);
        self.plan.faults[place].ends = self.now;
        result
    }

    pub fn fault(&self, kind: FaultKind, node: NodeId, time: std::ops::Range<Duration>) -> Fault {
        Fault {
            number: self.phase,
            kind,
            begins: time.start,
            ends: time.end,
            machine: node.0.into(),
            other: 0,
            third: 0,
            severity: 1.0,
        }
    }

    /// The active faults, each on the machine of its node.
    fn faults_of_machines(&self) -> Vec<Fault> {
        use FaultKind::{CutLink, Isolation, PacketLoss, SlowNetwork};
        // A phase simulates these network faults itself. The fault in the plan only excuses the consequences.
        let is_shaped = |kind| matches!(kind, CutLink | Isolation | PacketLoss | SlowNetwork);
        let on_machine = |fault: &Fault| {
            let machine = self.nodes.get(&NodeId(fault.machine as u8))?.machine;
            Some(Fault { machine, ..*fault })
        };
        let active = self.plan.faults.iter().filter(|fault| fault.is_active(self.now));
        active
            .filter(|fault| !is_shaped(fault.kind))
            .filter_map(on_machine)
            .collect()
    }

    fn step(&mut self) -> RunResult {
        let step = Step {
            faults: &self.faults_of_machines(),
            hosts: &mut self.hosts,
            nodes: ROUTER,
            network: &mut self.network,
            rng: &mut self.rng,
            now: &mut self.now,
            history: &self.history,
        };
        let incidents = step.take(|from, to, rng| {
            let usual = Fate::Arrives(self.link_takes.max(self.distance) * u32::from(from.max(to) < ROUTER));
            let of_link = self.bad_link.and_then(|link| link.fate(from, to, rng));
            self.all_packets
                .filter(|_| from != to)
                .or(of_link)
                .or(Some(usual))
        });
        for (machine, incident) in incidents {
            let node = self.nodes.iter().find(|(_, node)| node.machine == machine);
            let who = node.map_or(format!("machine {machine}"), |(id, _)| id.to_string());
            let may_end = node.is_none_or(|(_, node)| node.is_retired) || self.hosts[machine].is_stopped();
            match incident {
                Incident::Problem(problem) => return Err(format!("{who}: {problem}")),
                Incident::Ended(Some(Ok(()))) if may_end => {}
                Incident::Ended(result) => {
                    let result = result.ok_or("it has panicked");
                    return Err(format!("{who} has ended by itself: {result:?}"));
                }
            }
        }
        Ok(())
    }
}
