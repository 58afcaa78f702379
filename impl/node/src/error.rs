//! Why a node ends.

use super::bounds::WORKERS_MAX;
use super::driver::OpenError;
use super::event_log::EventLogError;
use super::timing::Timing;
use katakv_core::NodeId;
use katakv_listener::capacity::BoundTooSmall;
use katakv_listener::listener::ListenError;
use katakv_storage::store::StoreError;
use katakv_storage::wal::WalError;
use katakv_wire::placement::SameAddress;
use katakv_wire::security::SecurityError;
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
            ServeError::Wal(error) => matches!(error, WalError::MissingSegment { .. }),
            _ => false,
        }
    }
}
