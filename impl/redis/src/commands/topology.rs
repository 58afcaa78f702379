//! Which server has which slots, for clients of Redis Cluster.
//!
//! A router finds the right node by itself, so it has all slots. Nodes can do the same, or each can have the
//! slots of the partitions that it leads: then clients send their commands directly to the leader.

use crate::answer::Answer;
use crate::commands::state::Connection;
use crate::commands::{Access, Command};
use crate::failure::{Code, Failure};
use crate::settings::Reads;
use katakv_client::client::Cluster;
use katakv_core::{Bytes, NodeId, Partition, SLOTS, slot_of_key};
use katakv_wire::Address;
use katakv_wire::local_leaders::LocalLeaders;
use katakv_wire::wire::Status;
use std::ops::Range;
use std::sync::Arc;

/// The nodes, as clients of Redis reach them.
#[derive(Clone, Debug)]
pub struct RedisNodes {
    /// This node.
    pub own: NodeId,
    /// The Redis address of each node, indexed by node id.
    pub addresses: Vec<Address>,
    /// What the replicas of this node know of their leaders.
    pub leaders: Arc<LocalLeaders>,
}

/// A server that clients can ask.
pub(crate) struct Server {
    /// Forty hexadecimal digits, as in Redis.
    pub(crate) id: String,
    pub(crate) host: String,
    pub(crate) port: u16,
    /// Whether the server has answered just now.
    pub(crate) is_up: bool,
    /// The last index of the shard's partition that the server has applied. 0 if the server has not answered,
    /// or stands for all nodes.
    pub(crate) applied: u64,
}

/// A range of slots and its servers, with the leader first.
pub(crate) struct Shard {
    pub(crate) slots: Range<u16>,
    pub(crate) servers: Vec<Server>,
}

impl RedisNodes {
    /// Returns the server to which to send commands for `partition`, if another node leads it.
    ///
    /// A replica names only the leader that it follows, and never one that it merely expects. That leader is
    /// in the same epoch or a later one, so it cannot send the client back.
    fn remote_leader(&self, cluster: &Cluster, partition: Partition) -> Option<Server> {
        let layout = cluster.known.now();
        let leader = if layout.holds(self.own, partition) {
            self.leaders.of(partition).leader
        } else {
            cluster
                .leaders
                .get(partition)
                .filter(|it| layout.holds(*it, partition))
        };
        drop(layout);
        self.server(cluster, leader.filter(|leader| *leader != self.own)?, None)
    }

    fn id(node: NodeId) -> String {
        format!("{:040x}", u64::from(node.0) + 1)
    }

    /// Describes `node` for Redis clients. `applied` is `None` if the node has not answered.
    fn server(&self, cluster: &Cluster, node: NodeId, applied: Option<u64>) -> Option<Server> {
        let layout = cluster.known.now();
        let (host, port) = match layout
            .redis_address(node)
            .or(self.addresses.get(usize::from(node.0)))?
        {
            Address::Ip(address) => (address.ip().to_string(), address.port()),
            Address::Name(name, port) => (name.clone(), *port),
            // The configuration allows no Unix socket here.
            Address::Unix(_) => return None,
        };
        let id = RedisNodes::id(node);
        Some(Server {
            id,
            host,
            port,
            is_up: applied.is_some(),
            applied: applied.unwrap_or(0),
        })
    }
}

impl Connection {
    /// Returns the `MOVED` error that redirects a command to its leader, if each node has its own slots and
    /// this node does not answer the command itself.
    pub(crate) fn moved_error(&self, command: &Command, words: &[Bytes]) -> Option<Failure> {
        let nodes = self.gateway.nodes.as_ref()?;
        let mut keys = command.keys.select_from(words);
        let first = keys.next()?;
        let partition = Partition::of_key(first);
        let is_answered_here = (self.reads_anywhere && command.access == Access::Reads)
            || keys.any(|key| Partition::of_key(key) != partition);
        // Clients expect no brackets around an IPv6 address.
        let Server { host, port, .. } = nodes.remote_leader(&self.gateway.cluster, partition)?;
        (!is_answered_here)
            .then(|| Failure::new(Code::Moved, format_args!("{} {host}:{port}", slot_of_key(first))))
    }

    pub(crate) fn set_reads_anywhere(&mut self, anywhere: bool) -> Result<Answer, Failure> {
        self.reads_anywhere = anywhere;
        self.reads = if anywhere {
            Reads::Session
        } else {
            self.gateway.settings.reads
        };
        Ok(Answer::OK)
    }

    /// The server's mode in Redis's terms, which tells clients whether they have to follow `MOVED`.
    pub(crate) fn mode(&self) -> &'static str {
        if self.gateway.nodes.is_some() {
            "cluster"
        } else {
            "standalone"
        }
    }

    /// This server's node id in Redis Cluster.
    pub(crate) fn id(&self) -> String {
        let gateway = &self.gateway;
        gateway
            .nodes
            .as_ref()
            .map_or_else(|| gateway.id.clone(), |nodes| RedisNodes::id(nodes.own))
    }

    /// Returns the slot ranges with their servers. `status` has each node's status, indexed by node id.
    pub(crate) fn shards(&self, status: &[Option<Status>]) -> Vec<Shard> {
        let gateway = &self.gateway;
        let Some(nodes) = &gateway.nodes else {
            let own = Server {
                id: gateway.id.clone(),
                // Prefer the name that the client has asked for, because it will look for this host in the
                // certificate.
                host: self
                    .own_name
                    .clone()
                    .unwrap_or_else(|| self.own_address.ip().to_canonical().to_string()),
                port: self.own_address.port(),
                is_up: true,
                applied: 0,
            };
            return vec![Shard {
                slots: 0..SLOTS,
                servers: vec![own],
            }];
        };
        let shard = |partition: Partition| {
            let mut replicas = gateway.cluster.known.now().replicas(partition);
            let serving = status.iter().flatten().filter_map(|node| {
                let replica = node
                    .partitions
                    .iter()
                    .find(|replica| replica.partition == partition && replica.serving)?;
                Some((replica.epoch, node.node))
            });
            let leader = serving
                .max()
                .map(|(_, node)| node)
                .or(gateway.cluster.leaders.get(partition));
            let applied = |node: NodeId| {
                let held = &status.get(usize::from(node.0))?.as_ref()?.partitions;
                let replica = held.iter().find(|replica| replica.partition == partition);
                Some(replica.map_or(0, |replica| replica.applied.index.0))
            };
            replicas.sort_by_key(|node| (Some(*node) != leader, applied(*node).is_none()));
            Shard {
                slots: partition.slots(),
                servers: replicas
                    .into_iter()
                    .filter_map(|node| nodes.server(&gateway.cluster, node, applied(node)))
                    .collect(),
            }
        };
        Partition::all().map(shard).collect()
    }
}
