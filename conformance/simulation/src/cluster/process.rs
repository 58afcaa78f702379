//! The processes: what runs on each machine.

use crate::history::History;
use crate::plan::{Fault, Plan, Settings, WEB_CLIENTS};
use crate::workload::{
    Habits, REDIS_CLIENTS, read_final_state, run_client, run_redis_client, run_web_application,
};
use katakv_client::client::{Client, ClientOptions, ClusterId, EntryId, Epoch, NodeId, Partition};
use katakv_core::Message;
use katakv_machines::{DATA, Machine, STEP, TcpStream};
use katakv_model_process::text::joined;
use katakv_node::driver::Driver;
use katakv_node::event_log::EventLogConfig;
use katakv_policy::bootstrap::Origin;
use katakv_server::router::{ConnectionBounds, Router, RouterConfig};
use katakv_server::server::{RedisSettings, ServeError, ServerConfig, WORKERS_MAX, serve_with};
use katakv_wire::placement::{Layout, Nodes, Placement};
use katakv_wire::security::SecuritySettings;
use katakv_wire::wire::ClientReply;
use katakv_wire::wire::greeting::{BOOTSTRAPS, Greeting, UPGRADES};
use katakv_wire::wire::{
    Hello, Introduction, LayoutChange, NodeFrame, PartitionStatus, PeerFrame, PeerNews, frame,
};
use rand::SeedableRng;
use rand::rngs::StdRng;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::num::{NonZeroU64, NonZeroUsize};
use std::path::Path;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

pub const CLUSTER: ClusterId = ClusterId(1);
/// The port on which servers listen.
pub const PORT: u16 = 7;
const REDIS_PORT: u16 = 8;
pub const HTTP_PORT: u16 = 9;
/// This is so small that logs are compacted all the time, and a node that is away for a moment needs a
/// snapshot.
const CHECKPOINT_BYTES: u64 = 4 << 10;
/// How many workers the nodes have, in turn. With `WORKERS_MAX` and more than three nodes, some workers have
/// no partition.
const WORKERS: [NonZeroUsize; 3] = [NonZeroUsize::MIN, WORKERS_MAX, NonZeroUsize::new(2).unwrap()];
/// This is small enough for every append to fit into the smallest segment.
const APPEND_BYTES_MAX: u32 = 4 << 10;
/// The rate limit of some moves, which then take about a second.
const MOVE_BYTES_PER_SECOND: u64 = 2 << 10;

const RECORD_BYTES_MAX: u64 = 1 << 30;

/// The main function of a simulated process.
pub type Main = Pin<Box<dyn Future<Output = Result<(), ServeError>> + Send>>;

pub fn address(machine: &Machine) -> SocketAddr {
    (machine.address(), PORT).into()
}

pub fn redis_address(machine: &Machine) -> SocketAddr {
    (machine.address(), REDIS_PORT).into()
}

pub fn http_address(machine: &Machine) -> SocketAddr {
    (machine.address(), HTTP_PORT).into()
}

pub fn nodes(machines: &[Machine]) -> Nodes {
    Nodes {
        addresses: machines.iter().map(|machine| address(machine).into()).collect(),
        placement: Placement::spread(machines.len()).expect("there are three to five nodes"),
    }
}

/// The configuration of a node that records to `record`.
pub fn node_config(number: usize, nodes: &Nodes, plan: &Plan, record: &Path) -> ServerConfig {
    let mut config = ServerConfig::new(CLUSTER, NodeId(number as u8), nodes.clone(), DATA.into());
    config.timing = plan.settings.timing();
    config.timing.heartbeat *= plan.timer_factor;
    config.timing.election_min *= plan.timer_factor;
    config.timing.election_max *= plan.timer_factor;
    config.balance_after = plan.balance_after;
    config.workers = WORKERS[number % WORKERS.len()];
    config.wal.segment_bytes = plan.segment_bytes;
    config.limits = plan.limits;
    config.limits.append_bytes_max = plan.limits.append_bytes_max.min(APPEND_BYTES_MAX);
    config.checkpoint_bytes = CHECKPOINT_BYTES;
    config.security.insecure = true;
    config.record = plan.settings.records.then(|| EventLogConfig {
        dir: record.to_owned(),
        bytes_max: RECORD_BYTES_MAX,
    });
    config.scrub = plan.settings.scrub;
    config
}

/// Runs a node, as `katakv serve` does.
pub fn node(
    config: ServerConfig,
    settings: &Settings,
    stop: impl Future<Output = ()> + Send + 'static,
) -> Main {
    let redis = settings.redis;
    Box::pin(async move {
        Driver::check_directory(&config.data)?;
        serve_with(config, redis, stop).await
    })
}

pub fn router_config(listen: SocketAddr, nodes: Nodes) -> RouterConfig {
    RouterConfig {
        listen: vec![listen.into()],
        redis: Some(SocketAddr::new(listen.ip(), REDIS_PORT).into()),
        http: None,
        nodes,
        options: ClientOptions::default(),
        connections: ConnectionBounds::default(),
        security: SecuritySettings {
            insecure: true,
            ..SecuritySettings::default()
        },
    }
}

/// Runs a router, as `katakv router` does.
pub fn router(
    listen: SocketAddr,
    nodes: Nodes,
    redis: RedisSettings,
    stop: impl Future<Output = ()> + Send + 'static,
) -> Main {
    Box::pin(async move {
        let router = Router::bind(router_config(listen, nodes))
            .await
            .expect("its address is free");
        router
            .with_redis_settings(redis)
            .run(stop)
            .await
            .map_err(|_| ServeError::Panicked)
    })
}

/// The servers to which a client connects.
#[derive(Clone)]
pub enum Target {
    Nodes(Nodes),
    Router(SocketAddr),
}

impl Target {
    pub(crate) fn client(&self) -> Client {
        let options = ClientOptions::default();
        match self {
            Target::Nodes(nodes) => Client::with_nodes(nodes.clone(), options),
            Target::Router(address) => Client::with_router((*address).into(), options),
        }
    }
}

/// How long a linearizable read takes if it goes straight to the leader, which asks its followers before it
/// answers.
pub fn direct_read_latency(is_routed: bool) -> Duration {
    STEP * if is_routed { 6 } else { 4 }
}

/// An application with several clients, which end after `time`. Clients with even numbers ask the first of
/// `targets`, and Redis clients connect to `redis`.
pub fn clients(
    numbers: Vec<u32>,
    (targets, redis): ([Target; 2], Vec<SocketAddr>),
    (seed, habits): (u64, Habits),
    history: History,
    time: Duration,
) -> Main {
    Box::pin(async move {
        let until = Instant::now() + time;
        let mut clients = JoinSet::new();
        for number in numbers {
            let target = targets[number as usize % 2].clone();
            let redis = redis.clone();
            let history = history.clone();
            let rng = StdRng::seed_from_u64(seed ^ u64::from(number) << 32);
            clients.spawn(async move {
                if REDIS_CLIENTS.contains(&(number % 100)) {
                    return run_redis_client(number, &redis, rng, &history, until).await;
                }
                if WEB_CLIENTS.contains(&number) {
                    return run_web_application(number, redis[0], rng, &history, until).await;
                }
                let connect = || target.client();
                run_client(
                    number,
                    connect,
                    direct_read_latency(matches!(target, Target::Router(_))),
                    habits,
                    rng,
                    &history,
                    until,
                )
                .await;
            });
        }
        clients.join_all().await;
        Ok(())
    })
}

/// An operator who transfers the leadership of `partition` to the node `to`. The transfer may be refused.
pub fn transfer_leadership(target: Target, partition: Partition, to: NodeId) -> Main {
    Box::pin(async move {
        let client = target.client();
        let _ = client.transfer_leadership(partition, to).await;
        Ok(())
    })
}

/// An operator who requests the move that `fault` describes, and keeps trying until the fault ends. The move
/// may be refused.
pub fn move_replica(target: Target, fault: &Fault) -> Main {
    let [partition, from, to] = [fault.third, fault.machine, fault.other].map(|number| number as u8);
    let partition = Partition(partition);
    let from = NodeId(from);
    let to = NodeId(to);
    let lasts = fault.ends - fault.begins;
    let undone_after = fault.undo_delay();
    let bytes_per_second = NonZeroU64::new(MOVE_BYTES_PER_SECOND).filter(|_| fault.severity > 0.75);
    let work = async move {
        let client = target.client();
        let make = async |change: LayoutChange, is_moving: bool| {
            let is_made = |layout: Layout| layout.members(partition).moving.is_some() == is_moving;
            while !client.change_layout(change.clone()).await.is_ok_and(is_made) {
                sleep(STEP).await;
            }
        };
        make(
            LayoutChange::Move {
                partition,
                from,
                to,
                bytes_per_second,
            },
            true,
        )
        .await;
        if let Some(time) = undone_after {
            sleep(time).await;
            make(LayoutChange::Undo(partition), false).await;
        }
    };
    Box::pin(async move {
        let _ = timeout(lasts, work).await;
        Ok(())
    })
}

/// Sends a node a message in the name of a peer, from an epoch that no cluster reaches. The node must refuse
/// it.
pub fn invalid_message((address, to): (SocketAddr, NodeId), peer: NodeId, partition: Partition) -> Main {
    Box::pin(async move {
        let cluster = CLUSTER;
        let from = peer;
        let epoch = Epoch::LIMIT;
        let last = EntryId::ZERO;
        let message = PeerFrame::new(partition, Message::RequestVote { epoch, last });
        let introduction = Introduction {
            origin: Origin::Joining,
            has_changed: false,
        };
        let mut bytes = Vec::new();
        frame::encode_as(UPGRADES, &mut bytes, &Greeting::OWN);
        frame::encode(&mut bytes, &Hello::Peer { cluster, from, to });
        frame::encode_as(BOOTSTRAPS, &mut bytes, &PeerNews::Introduction(introduction));
        frame::encode(&mut bytes, &NodeFrame::Message(message));
        if let Ok(mut node) = TcpStream::connect(address).await {
            // If the node runs, it reads the message before the connection ends.
            let _ = node.write_all(&bytes).await;
            let _ = node.read_to_end(&mut Vec::new()).await;
        }
        Ok(())
    })
}

/// Describes the status that `node` reports for its replica, in one clause.
pub fn describe_replica_status(node: NodeId, replica: &PartitionStatus) -> String {
    let role = match replica.leader {
        _ if replica.serving => "serves".to_owned(),
        _ if replica.checks_rollback => "waits for its peers' answers".to_owned(),
        Some(leader) if leader == node => "leads without serving".to_owned(),
        Some(leader) => format!("follows {leader}"),
        None => "knows no leader".to_owned(),
    };
    let learner = if replica.membership.is_voter() {
        ""
    } else {
        " as a learner"
    };
    format!(
        "{node} {role}{learner} in epoch {}, and has applied {} of a log up to {}",
        replica.epoch.0, replica.applied, replica.last
    )
}

pub fn describe_reply(reply: &ClientReply) -> String {
    match reply {
        ClientReply::Partition(response) => response.reply.to_string(),
        ClientReply::Failed(error) => error.to_string(),
        ClientReply::GoAway => "the notice that it stops".to_owned(),
        _ => "a reply of another kind".to_owned(),
    }
}

/// Asks for the status, as `katakv status` does. Adds to `problems` what the replicas say of each partition
/// that nobody serves.
pub fn status(target: Target, problems: Arc<Mutex<Vec<String>>>) -> Main {
    Box::pin(async move {
        let status = target.client().status().await.unwrap_or_default();
        let mut replicas: BTreeMap<Partition, Vec<(NodeId, PartitionStatus)>> = BTreeMap::new();
        for node in status.nodes.into_iter().flatten() {
            for replica in node.partitions {
                let of = replicas.entry(replica.partition).or_default();
                of.push((node.node, replica));
            }
        }
        let mut problems = problems.lock().unwrap_or_else(PoisonError::into_inner);
        for (partition, replicas) in replicas {
            if !replicas.iter().any(|(_, replica)| replica.serving) {
                let replicas = joined(
                    replicas
                        .iter()
                        .map(|(node, it)| describe_replica_status(*node, it)),
                    "; ",
                );
                problems.push(format!("nobody serves {partition}: {replicas}"));
            }
        }
        problems.extend(status.failures);
        Ok(())
    })
}

/// The final reader, which reads the whole final state into the history.
pub fn final_reader(nodes: Nodes, history: History) -> Main {
    Box::pin(async move {
        let client = Target::Nodes(nodes.clone()).client();
        read_final_state(&client, &nodes.placement, &history).await;
        Ok(())
    })
}
