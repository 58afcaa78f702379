//! The configuration of one node.

pub use super::bounds::WORKERS_MAX;
use super::driver::DriverConfig;
use super::driver::layout_file::{self, Saved};
use super::error::ServeError;
use super::event_log::EventLogConfig;
pub use super::timing::Timing;
use katakv_core::{Limits, NodeId, Partition, REPLICAS};
use katakv_listener::capacity::ConnectionBounds;
use katakv_platform as platform;
use katakv_storage::store::MEMTABLE_BYTES_MAX;
use katakv_storage::wal::{WalConfig, WalError};
use katakv_wire::Address;
use katakv_wire::placement::{Layout, Nodes};
use katakv_wire::security::{Credentials, Holder, SecuritySettings};
use katakv_wire::wire::ClusterId;
use serde::Deserialize;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::slice;
use std::time::Duration;

/// The default of [`ServerConfig::checkpoint_bytes`]: 64 MiB.
pub const CHECKPOINT_BYTES: u64 = 64 << 20;
/// The default of [`ServerConfig::disk_reserve_bytes`]: 1 GiB. The store needs up to a third of it for a
/// moment while it compacts its files.
pub const DISK_RESERVE_BYTES: u64 = 1 << 30;
/// The default of [`ServerConfig::balance_after`]. Long enough for a rolling restart to end.
pub const BALANCE_AFTER: Duration = Duration::from_secs(60);
/// The default of [`ServerConfig::ttl_keys_max`]. It gives a cluster room for ten million keys with a TTL,
/// although keys do not spread evenly over the partitions.
pub const TTL_KEYS_MAX: u32 = 1_100_000;
/// The default of [`ServerConfig::workers`]: one for every two cores, and at most [`WORKERS_MAX`]. The other
/// cores are for the WAL, the sockets and the storage engine. One worker also combines records and messages that
/// two would send separately.
pub fn workers_by_cores() -> NonZeroUsize {
    let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let half = NonZeroUsize::new(cores / 2).unwrap_or(NonZeroUsize::MIN);
    half.min(WORKERS_MAX)
}

/// The configuration of one node.
#[derive(Clone, Debug)]
pub struct ServerConfig {
    /// The cluster that the node belongs to.
    pub cluster: ClusterId,
    /// The node's id, which is its index in `nodes`.
    pub id: NodeId,
    /// The nodes of the cluster, as they reach each other, and the placement with which it has begun.
    pub nodes: Nodes,
    /// Where the node listens for peers and clients. If this is empty, it listens at its address in `nodes`.
    pub listen: Vec<Address>,
    /// The node's data directory. No other node may use it.
    pub data: PathBuf,
    /// Where the node serves `/metrics`, `/livez` and `/readyz` over HTTP, if anywhere.
    pub http: Option<Address>,
    /// Where to listen for clients of Redis, if anywhere.
    pub redis: Option<Address>,
    /// Where clients of Redis reach the nodes, in order of their ids. If this is not empty, each node has the slots of
    /// the partitions that it leads, for clients of Redis Cluster.
    pub redis_nodes: Vec<Address>,
    /// The heartbeat interval and the election timeouts.
    pub timing: Timing,
    /// After how long a leader transfers its leadership to the node that should lead. `None` is never.
    pub balance_after: Option<Duration>,
    /// How many threads share the partitions.
    pub workers: NonZeroUsize,
    /// The bounds of each replica.
    pub limits: Limits,
    /// How many keys of a partition may have a TTL, while this node leads it. Each takes about 100 bytes of
    /// memory, and the key.
    pub ttl_keys_max: u32,
    /// How the log lays out its files.
    pub wal: WalConfig,
    /// How many bytes of records are appended between two checkpoints. The log takes about twice as many on
    /// the disk, and as many in memory.
    pub checkpoint_bytes: u64,
    /// Where to record what the node does, if anywhere.
    pub record: Option<EventLogConfig>,
    /// While less than this is free on the disk, the node rejects writes, except deletes. Below a quarter of
    /// it, it rejects all. 0 is no reserve.
    pub disk_reserve_bytes: u64,
    /// Where the node's credentials are. A node on a loopback address needs none.
    pub security: SecuritySettings,
    /// The bounds on client connections.
    pub connections: ConnectionBounds,
    /// While a peer is silent, the node asks at these addresses which nodes there are, and where.
    pub join: Vec<Address>,
    /// How fast and how often the node verifies its files.
    pub scrub: ScrubSettings,
}

impl ServerConfig {
    /// A configuration with all defaults.
    pub fn new(cluster: ClusterId, id: NodeId, nodes: impl Into<Nodes>, data: PathBuf) -> ServerConfig {
        ServerConfig {
            cluster,
            id,
            nodes: nodes.into(),
            listen: Vec::new(),
            data,
            http: None,
            redis: None,
            redis_nodes: Vec::new(),
            timing: Timing::default(),
            balance_after: Some(BALANCE_AFTER),
            workers: workers_by_cores(),
            limits: Limits::of_server(),
            ttl_keys_max: TTL_KEYS_MAX,
            wal: WalConfig::default(),
            checkpoint_bytes: CHECKPOINT_BYTES,
            record: None,
            disk_reserve_bytes: DISK_RESERVE_BYTES,
            security: SecuritySettings::default(),
            connections: ConnectionBounds::default(),
            join: Vec::new(),
            scrub: ScrubSettings::default(),
        }
    }

    /// Checks everything except the credentials, before the node touches its disk.
    pub fn check(&self) -> Result<(), ServeError> {
        let name = self.id.to_string();
        let own = self.listen()?.iter().map(|address| (name.as_str(), address));
        let http = self.http.iter().map(|address| ("HTTP", address));
        let redis = self.redis.iter().map(|address| ("the Redis protocol", address));
        self.nodes
            .check_addresses(Some(self.id), own.chain(http).chain(redis))?;
        self.driver().check()?;
        let is_on_network = |address: &Address| !matches!(address, Address::Unix(_));
        let count = self.redis_nodes.len();
        if count != 0
            && (!(self.redis_nodes_min()..=self.nodes.addresses.len()).contains(&count)
                || !self.redis_nodes.iter().all(is_on_network))
        {
            return Err(ServeError::RedisNodes);
        }
        self.connections.check()?;
        let Timing {
            heartbeat,
            election_min,
            election_max,
        } = self.timing;
        if heartbeat.is_zero() || heartbeat >= election_min || election_min >= election_max {
            return Err(ServeError::Timing(self.timing));
        }
        if self.workers > WORKERS_MAX {
            return Err(ServeError::TooManyWorkers(self.workers));
        }
        // Every record must fit into a segment, or it would end the node. The minimum also leaves room for
        // headers.
        let (segment_bytes, min) = (self.wal.segment_bytes, platform::sizes().segment_bytes_min);
        if segment_bytes < min {
            return Err(WalError::SegmentTooSmall { segment_bytes, min }.into());
        }
        let (reserve_bytes, min) = (self.disk_reserve_bytes, self.disk_reserve_bytes_min());
        if (1..min).contains(&reserve_bytes) {
            return Err(ServeError::ReserveTooSmall { reserve_bytes, min });
        }
        Ok(())
    }

    /// How many addresses `redis_nodes` must have. Nodes that were added later bring their own.
    fn redis_nodes_min(&self) -> usize {
        match layout_file::read(&self.data) {
            Ok(Some(_)) => REPLICAS,
            _ => self.nodes.addresses.len(),
        }
    }

    /// Returns the layout that the node knows at startup. If its directory has a saved layout, this also
    /// updates `nodes`: it takes the placement under which the directory was initialized, and the addresses
    /// that `nodes` lacks or that an operator has replaced.
    ///
    /// # Errors
    /// The file `layout` cannot be read.
    pub fn read_layout(&mut self) -> Result<Layout, ServeError> {
        let Some(Saved {
            initialized_under,
            layout,
            ..
        }) = layout_file::read(&self.data)?
        else {
            return Ok(Layout::of(&self.nodes));
        };
        let saved = layout.to_nodes().addresses.into_iter().zip(0..=u8::MAX);
        let address = |(saved, id): (Address, u8)| {
            let configured = self.nodes.addresses.get(usize::from(id)).filter(|address| {
                !layout.is_removed(NodeId(id)) && !layout.list().is_former(NodeId(id), address)
            });
            configured.cloned().unwrap_or(saved)
        };
        self.nodes = Nodes {
            addresses: saved.map(address).collect(),
            placement: initialized_under,
        };
        Ok(layout)
    }

    /// The smallest valid reserve. Each quarter must hold what the node may write between two checks of the
    /// disk: a full memtable, once as new tables and once when they are merged, and a segment of the log.
    pub fn disk_reserve_bytes_min(&self) -> u64 {
        let store_bytes = 2 * MEMTABLE_BYTES_MAX as u64;
        let quarter = self.wal.segment_bytes.saturating_add(store_bytes);
        quarter.saturating_mul(4)
    }

    /// Loads the node's credentials. `None` if the node may run without any.
    pub fn credentials(&self) -> Result<Option<Credentials>, ServeError> {
        Ok(self.security.open(Holder::Node(self.id), self.own_addresses()?)?)
    }

    /// All addresses at which the node listens.
    pub fn own_addresses(&self) -> Result<impl Iterator<Item = &Address>, ServeError> {
        Ok(self.listen()?.iter().chain(&self.http).chain(&self.redis))
    }

    /// The addresses at which the node listens for peers and clients.
    pub fn listen(&self) -> Result<&[Address], ServeError> {
        let own = self.nodes.addresses.get(usize::from(self.id.0));
        let own = own.ok_or(ServeError::NoSuchNode(self.id))?;
        Ok(match self.listen.as_slice() {
            [] => slice::from_ref(own),
            listen => listen,
        })
    }

    /// Whether this node held `partition` when it was initialized.
    pub fn holds(&self, partition: Partition) -> bool {
        self.nodes.placement.holds(self.id, partition)
    }

    /// The other nodes that hold a partition of this one.
    pub fn peers(&self) -> impl Iterator<Item = (NodeId, &Address)> {
        let peers = self.nodes.placement.peers_of(self.id);
        peers.filter_map(|peer| Some((peer, self.nodes.addresses.get(usize::from(peer.0))?)))
    }

    /// The part of the configuration that the driver needs.
    pub fn driver(&self) -> DriverConfig {
        DriverConfig {
            cluster: self.cluster,
            id: self.id,
            placement: self.nodes.placement,
            limits: self.timing.adjust_limits(self.limits),
            wal: self.wal,
        }
    }
}

/// The section `[scrub]` of the configuration file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct ScrubSettings {
    /// How many bytes the scrub reads in a second, on average. 0 switches it off.
    pub rate_bytes: u64,
    /// The shortest time from the start of one pass to the start of the next.
    pub interval_ms: u32,
    /// Whether the node serves although it may hold outdated values. Only a flag sets this, because all nodes share the file.
    #[serde(skip)]
    pub accept_outdated: bool,
}

impl Default for ScrubSettings {
    fn default() -> ScrubSettings {
        ScrubSettings {
            rate_bytes: 4 << 20,
            interval_ms: 60_000,
            accept_outdated: false,
        }
    }
}
