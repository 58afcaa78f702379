//! Replays a trace of the model on whole servers.
//!
//! The cluster is the simulation's: the code of `katakv serve` on each node, a router with its Redis port, and real
//! clients. But no seed decides what happens. All clocks stand still, frames and syncs wait, and each step of the trace
//! releases one of them. The comments in `messages` and `requests` say how a server may differ from the
//! model.
//!
//! | file | what it does |
//! |---|---|
//! | `skip_reason` | says which traces a server cannot take |
//! | `gate` | holds back messages, requests and replies |
//! | `disk` | holds back a node's syncs and flushes |
//! | `steps` | takes one step, and compares the state with the model's |
//! | `messages`, `snapshots` | compares and delivers what nodes send to each other |
//! | `operator` | rebuilds nodes, transfers leadership and moves replicas |
//! | `requests` | has real clients send the trace's requests |
//! | `sessions`, `rust`, `redis` | those clients, and what they were told |
//! | `ending` | heals all faults after the last step, and lets the cluster run by itself |
//! | `workload`, `outage` | what the clients do then, and a further fault that some endings have |
//! | `oracle` | checks what the clients were told against the committed log |
//! | `connection` | replays another model, that of a Redis connection, with the gate in the nodes' place |

mod connection;
mod disk;
mod ending;
mod gate;
mod messages;
mod operator;
mod oracle;
mod outage;
mod redis;
mod requests;
mod rust;
mod sessions;
mod skip_reason;
mod snapshots;
mod steps;
mod workload;

pub use connection::replay_on_redis_port;
pub use skip_reason::{SkipReason, skip_reason_of_step, skip_reason_of_trace};

use crate::cluster::{Cluster, host, process};
use crate::data_dir::DataDir;
use crate::outage::{Outage, random};
use crate::plan::{Plan, SEGMENT_BYTES};
use crate::watchdog;
use anyhow::{Context, ensure};
use disk::Disk;
use gate::{Gate, SentMessage};
use katakv_core::{Limits, MembershipChange, Message, NodeId, Partition, REPLICAS};
use katakv_model_actors::{Action, Cluster as ModelCluster, ControlInput, MEMBERS};
use katakv_model_ui::diagram::TraceSteps;
use katakv_server::server::ServerConfig;
use katakv_validate::excerpt::{Selection, excerpt};
use katakv_wire::placement::Placement;
use requests::Requests;
use serde::{Deserialize, Serialize};
use sessions::Sessions;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// The numbers of the machines that are not nodes.
#[derive(Clone, Copy, Default)]
struct Machines {
    router: usize,
    application: usize,
    /// The machine that sends the operator's requests about the layout.
    admin: usize,
    /// The machine that has the replay's own connections.
    operator: usize,
}

impl Machines {
    fn of(cluster: &Cluster<'_>) -> Machines {
        let nodes = cluster.nodes.addresses.len();
        Machines {
            router: nodes,
            application: nodes + 1,
            admin: nodes + 2,
            operator: nodes + 3,
        }
    }
}

/// The key that every scope writes. The trace runs in its partition.
const KEY: &str = "k";

fn partition() -> Partition {
    Partition::of_key(KEY.as_bytes())
}

/// What a replay needs besides its trace.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Setup {
    /// Decides the machines' randomness, and what the clients do after the trace.
    pub seed: u32,
    /// Whether a Redis connection is the first choice for the trace's requests, and not a Rust client.
    pub through_redis: bool,
    /// The name of an [`Outage`], which follows the trace.
    pub outage: Option<String>,
}

/// How a replay has ended.
#[derive(Debug)]
pub enum Verdict {
    Passed,
    /// The servers cannot follow the trace, so it says nothing about them.
    NotFollowed(SkipReason),
    Diverged(Divergence),
}

/// The first thing that the servers or their clients have done wrong.
#[derive(Debug, thiserror::Error)]
#[error("{}: {difference}", self.place())]
pub struct Divergence {
    /// How many steps of the trace have begun.
    pub step: usize,
    /// The step or the phase of the ending that has failed, in words.
    during: String,
    difference: String,
    /// The faults, the servers' mechanisms and the clients' operations after the trace, one per line.
    pub timeline: String,
    /// The nodes' event logs, and the partition under test. `None` if the nodes did not record, or if a disk
    /// has rolled back, which an excerpt cannot follow.
    record: Option<(DataDir, Partition)>,
}

impl Divergence {
    /// Describes what is wrong. The name of a broken guarantee is on the first line, together with the
    /// reason.
    pub fn cause(&self) -> String {
        match self
            .difference
            .strip_prefix("broken: ")
            .and_then(|it| it.split_once('\n'))
        {
            Some((guarantee, why)) => format!("“{guarantee}” is violated: {}", why.trim_start()),
            None => self.difference.clone(),
        }
    }

    /// Names the step or the phase that has failed. There is no step number if no step has begun, as in an
    /// outage that follows no trace.
    pub fn place(&self) -> String {
        match self.step {
            0 => self.during.clone(),
            step => format!("step {step}, {}", self.during),
        }
    }

    /// The replicas' last steps before the event that the validator rejects, or else before the end.
    pub fn last_steps(&self, count: usize) -> Option<TraceSteps> {
        let (record, partition) = self.record.as_ref()?;
        let of = |partition| excerpt(record.path(), None, &Selection { partition, key: None }, count).ok();
        of(None).or_else(|| of(Some(*partition)))
    }
}

/// The real side of a replay.
struct Servers<'a> {
    model: &'a ModelCluster,
    gate: Gate,
    machines: Machines,
    configs: Vec<ServerConfig>,
    disks: Vec<Disk>,
    sessions: Sessions,
    requests: Requests,
    /// Every message of the model so far, and what a server has sent in its place.
    sent: BTreeMap<SentMessage, Message>,
    /// What is under way, for the report of a divergence.
    during: String,
    /// Dropped last, because it owns the network.
    cluster: Cluster<'a>,
}

/// Replays `steps` of `model`, and then the ending.
///
/// # Errors
/// If the steps are no path of the model, the outage is unknown, or the machine has no room for the event logs.
pub fn replay(model: &ModelCluster, steps: &[Action], setup: &Setup) -> anyhow::Result<Verdict> {
    let outage = setup.outage.as_deref().map(Outage::named).transpose()?;
    if let Some(reason) = skip_reason_of_trace(model, steps)? {
        return Ok(Verdict::NotFollowed(reason));
    }
    let record = DataDir::in_memory(None)?;
    let prelude = model.prelude();
    let mut begun: usize = 0;
    let command = Vec::from_iter(std::env::args_os().map(|word| word.display().to_string())).join(" ");
    if let Some(outage) = outage.filter(|it| !it.load.follows_trace()) {
        ensure!(
            steps.is_empty(),
            "the outage \"{outage}\" begins with a new cluster: remove the trace's steps"
        );
        let run = || random::run(outage, setup.seed, record.path());
        let (Err(error), timeline) = watchdog::watch(&command, record.path(), run) else {
            return Ok(Verdict::Passed);
        };
        return Ok(Verdict::Diverged(Divergence {
            step: 0,
            during: format!("in the outage \"{outage}\""),
            difference: format!("{error:#}"),
            timeline,
            record: (!outage.kind.may_roll_back_disk() && outage.writes_event_logs(setup.seed))
                .then_some((record, random::partition(outage.load))),
        }));
    }
    let (result, during, timeline) = watchdog::watch(&command, record.path(), || {
        let mut servers = Servers::new(model, &[&prelude, steps].concat(), setup, record.path());
        let actions = prelude.iter().chain(steps).inspect(|_| begun += 1);
        let result = servers
            .follow_trace(actions)
            .and_then(|last| servers.end(&last, setup.seed, outage.as_ref()));
        let operations = servers.sessions.history().into_iter();
        let operations = String::from_iter(operations.map(|it| format!("session {}: {it}\n", it.session)));
        (result, servers.during, servers.cluster.timeline() + &operations)
    });
    // The validator knows the first wrong event, which is nearer to the cause than a client's wrong answer.
    let validated =
        katakv_validate::validate(record.path()).context("the validator rejects the nodes' event logs");
    let difference = match (result, validated) {
        (Ok(()), Ok(_)) => return Ok(Verdict::Passed),
        (Err(error), Ok(_)) | (Ok(()), Err(error)) => match error.downcast() {
            Ok(reason) => return Ok(Verdict::NotFollowed(reason)),
            Err(error) => format!("{error:#}"),
        },
        (Err(error), Err(rejected)) => format!("{error:#}\nBesides, {rejected:#}"),
    };
    Ok(Verdict::Diverged(Divergence {
        step: begun.saturating_sub(prelude.len()),
        during,
        difference,
        timeline,
        record: Some((record, partition())),
    }))
}

impl<'a> Servers<'a> {
    /// A cluster with the limits of `model`, and the nodes that `actions` need. No node has run yet.
    fn new(model: &'a ModelCluster, actions: &[Action], setup: &Setup, record: &'a Path) -> Servers<'a> {
        // The real clients must not evict each other.
        let limits = Limits {
            clients_max: Limits::of_server().clients_max,
            ..model.scope.limits
        };
        let named = actions.iter().map(|action| match action {
            Action::Ask {
                input: ControlInput::ChangeMembers(MembershipChange::Move { to, .. }),
                ..
            } => usize::from(to.0) + 1,
            _ => REPLICAS,
        });
        let plan = Plan {
            limits,
            segment_bytes: setup
                .outage
                .as_ref()
                .map_or(SEGMENT_BYTES, |_| Outage::SEGMENT_BYTES),
            ..Plan::manual(setup.seed, named.fold(REPLICAS, usize::max))
        };
        let mut cluster = Cluster::new(&plan, record);
        let configs = configure(&mut cluster, &plan, actions);
        let nodes = Vec::from_iter(cluster.nodes.placement.nodes());
        let mut servers = Servers {
            model,
            gate: Gate::install(&cluster),
            machines: Machines::of(&cluster),
            configs,
            disks: Vec::from_iter(nodes.iter().map(|node| Disk::install(&cluster, *node, record))),
            sessions: Sessions::start(&mut cluster, setup.seed),
            requests: Requests::new(model, setup),
            sent: BTreeMap::new(),
            during: "before the first step".to_owned(),
            cluster,
        };
        nodes.into_iter().for_each(|node| servers.restart(node));
        servers
    }

    /// Starts a process of `node`, whose disk the trace controls.
    fn restart(&mut self, node: NodeId) {
        let machine = usize::from(node.0);
        self.disks[machine] = Disk::install(&self.cluster, node, self.cluster.record);
        let (stop, stopped) = host::stop();
        let main = process::node(
            self.configs[machine].clone(),
            &self.cluster.plan.settings,
            stopped,
        );
        self.cluster.hosts[machine].start(main, Some(stop));
    }

    /// Lets the processes of `machines`, and all that get a packet, work until they wait. No time passes.
    fn settle(&mut self, machines: &[usize]) -> anyhow::Result<()> {
        self.cluster.run_only(machines, Duration::ZERO)
    }
}

/// Puts the trace's partition on the model's first members, and returns the configuration of each node.
fn configure(cluster: &mut Cluster<'_>, plan: &Plan, actions: &[Action]) -> Vec<ServerConfig> {
    let ids = |nodes: [NodeId; REPLICAS]| nodes.map(|node| node.0).to_vec();
    let mut replicas = Vec::from_iter(Partition::all().map(|of| ids(cluster.nodes.placement.replicas(of))));
    replicas[usize::from(partition().0)] = ids(MEMBERS);
    cluster.nodes.placement =
        Placement::new(plan.nodes, Some(&replicas)).expect("each node has other partitions");
    let mut configs = Vec::new();
    for (number, host) in cluster.hosts[..plan.nodes].iter_mut().enumerate() {
        let mut config = process::node_config(number, &cluster.nodes, plan, cluster.record);
        let compacts = actions.contains(&Action::Compact { node: config.id });
        if compacts {
            config.checkpoint_bytes = snapshots::CHECKPOINT_BYTES;
            config.wal.segment_bytes = snapshots::SEGMENT_BYTES;
        }
        if compacts || plan.nodes > REPLICAS {
            host.machine.replace_disk();
            host.initialize(config.clone());
        }
        configs.push(config);
    }
    configs
}
