//! Why a node ends, and why it closes a connection.

use super::config::{Timing, WORKERS_MAX};
use super::driver::OpenError;
use super::event_log::EventLogError;
use crate::net::capacity::BoundTooSmall;
use crate::net::listener::ListenError;
use crate::placement::SameAddress;
use crate::security::{Holder, SecurityError};
use crate::store::StoreError;
use crate::wal::WalError;
use crate::wire::ClusterId;
use crate::wire::frame::FrameError;
use crate::wire::greeting::VersionMismatch;
use crate::wire::limits::LimitError;
use katakv_core::{NodeId, Partition};
use std::io;
use std::num::NonZeroUsize;
use std::sync::Arc;

/// Why a node did not start, or ended.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each message explains its fields")]
pub enum ServeError {
    /// The configuration has no address for this node. Correct it.
    #[error("the configuration has no address for {0}. Correct it")]
    NoSuchNode(NodeId),
    /// The times are out of order. Correct the configuration.
    #[error("the times must be 0 < heartbeat < election_min < election_max, but are {0:?}. Correct them")]
    Timing(Timing),
    /// There are more workers than partitions. Correct the configuration.
    #[error("workers is {0}, but must be at most {WORKERS_MAX}. Correct the configuration")]
    TooManyWorkers(NonZeroUsize),
    /// The node could fill its disk before it notices. Correct the configuration.
    #[error(
        "reserve_bytes is {reserve_bytes}, but must be at least {min}, or 0 for no reserve. \
         Correct the configuration"
    )]
    ReserveTooSmall { reserve_bytes: u64, min: u64 },
    /// Clients of Redis cannot reach every node. Correct the configuration.
    #[error("redis_nodes must have one address on the network for each node. Correct the configuration")]
    RedisNodes,
    /// Two servers have the same address. Correct the configuration.
    #[error(transparent)]
    SameAddress(#[from] SameAddress),
    /// A bound on connections leaves no room to work. Correct the configuration.
    #[error(transparent)]
    Connections(#[from] BoundTooSmall),
    /// The node would be open to everybody, or its credentials cannot be used. Correct the configuration.
    #[error(transparent)]
    Security(#[from] SecurityError),
    /// The address is not available. Free it, or correct the configuration.
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// The node's data does not open: see the error.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The event log cannot be created. Correct its directory, or do not record.
    #[error("cannot record: {0}")]
    Record(#[from] EventLogError),
    /// The WAL has failed, or did not accept a record: end the process, and start it again when the disk is in order.
    /// Or the largest record does not fit into one of its segments: correct the configuration.
    #[error(transparent)]
    Wal(#[from] WalError),
    /// The store has failed. End the process. Start it again when the disk is in order.
    #[error(transparent)]
    Store(Arc<StoreError>),
    /// A task has panicked: the node came to a state that must be impossible. End the process, keep its data
    /// directory and its log, and report it.
    #[error("an impossible state; the panic's message is on the standard error output. Report it")]
    Panicked,
}

impl ServeError {
    /// Whether the node has lost durable data, so that it has to be rebuilt.
    pub fn needs_rebuild(&self) -> bool {
        match self {
            ServeError::Open(error) => error.needs_rebuild(),
            ServeError::Store(error) => error.needs_rebuild(),
            _ => false,
        }
    }
}

/// Why the node closed a connection. It logs this with the address, and continues.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each message explains its fields")]
pub enum ConnectionError {
    /// The bytes cannot be decoded. The other end is not KataKV, or another version.
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// A peer's message is larger than any valid one.
    #[error(transparent)]
    Limit(#[from] LimitError),
    /// The connection failed.
    #[error("connection lost: {0}")]
    Io(#[from] io::Error),
    /// It sent no hello in time.
    #[error("no hello in time")]
    HelloTimeout,
    /// It belongs to another cluster. Correct the configuration of one of the two.
    #[error("it belongs to cluster {found:?}, this node to {own:?}")]
    WrongCluster { own: ClusterId, found: ClusterId },
    /// It wants to reach another node. Correct the addresses in its configuration.
    #[error(
        "{from} wants to reach {to}, and this is {own}: its `nodes` are out of order. Correct its configuration"
    )]
    WrongNode { own: NodeId, from: NodeId, to: NodeId },
    /// It says that it is a node, and its certificate is that of somebody else.
    #[error("it says that it is {from}, but its certificate is that of {holder}")]
    Impostor { from: NodeId, holder: Holder },
    /// It says that it is a node, but that node shares no partition with this one. Correct the configuration
    /// of one of them.
    #[error("{0} is not a peer")]
    NotAPeer(NodeId),
    /// Too many connections of its kind are open.
    #[error("too many connections")]
    TooManyConnections,
    /// The same peer has opened another connection.
    #[error("the peer has a newer connection")]
    Replaced,
    /// It sent a message for a partition that this node does not hold. The two nodes have different
    /// configurations: correct one of them.
    #[error("{0} is not on this node")]
    PartitionNotHeld(Partition),
    /// It sent a message for a partition that does not exist.
    #[error("there is no partition {0}")]
    NoSuchPartition(Partition),
    /// It has sent no request for long, or another client needs its place.
    #[error("it is idle")]
    Idle,
    /// It holds memory without progress, and another client needs that.
    #[error("it makes no progress, and others need its memory")]
    Stalled,
    /// A node connected to a router. Its configuration names the router's address as that of a peer: correct
    /// it.
    #[error("a node connected; routers talk to clients only")]
    NotAClient,
    /// It has begun a frame and does not complete it.
    #[error("it does not complete a frame")]
    IncompleteFrame,
    /// It sent a message that no well-behaved peer sends. The log has the details.
    #[error("refused by the protocol")]
    Refused,
    /// It does not read what is sent to it.
    #[error("it does not read what is sent to it")]
    WriteTimeout,
    /// The node is stopping.
    #[error("the node stops")]
    Stopping,
}

impl From<VersionMismatch> for ConnectionError {
    fn from(error: VersionMismatch) -> ConnectionError {
        io::Error::new(io::ErrorKind::Unsupported, error).into()
    }
}
