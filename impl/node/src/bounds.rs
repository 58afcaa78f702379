//! The bounds of a node: how much may queue up, and how long to wait. Those of its connections are in
//! [`katakv_listener::bounds`].

use katakv_core::PARTITIONS;
use katakv_storage::{store, wal};
use katakv_wire::wire::limits;
use std::num::NonZeroUsize;
use std::time::Duration;

// Every key and record that the wire format allows must fit the store and the WAL.
const _: () = {
    assert!(limits::STORABLE_KEY_BYTES_MAX == store::KEY_BYTES_MAX);
    assert!(limits::RECORD_BYTES_MAX <= wal::PAYLOAD_BYTES_MAX);
};

// HTTP, for operators' tools.

/// The most HTTP connections at a time. Beyond this, a new one replaces the oldest.
pub const HTTP_CONNECTIONS_MAX: usize = 64;
/// How long the headers of a request may take.
pub const HTTP_HEADER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long an HTTP connection, which carries one request, may last. The wait that a request asks for with
/// `/stopz?wait=SECONDS` is added.
pub const HTTP_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a worker may be busy with one iteration. After that, the node is not alive.
pub const ITERATION_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the workers may take to report the state of the node.
pub const GATHER_TIMEOUT: Duration = Duration::from_secs(2);

// Requests of clients.

/// Requests of one connection in flight, with the replies that are not sent yet. Above this, no request is
/// read.
pub const REQUESTS_PER_CONNECTION_MAX: usize = 256;
/// How many reads become one step. Each may have a value of 1 MiB, and all replies of a step exist at the
/// same time.
pub(crate) const READS_PER_STEP_MAX: usize = 32;
/// How many scans of a partition are read at a time. Each has its own list of the changes that the engine
/// lacks, and these may be very many.
pub(crate) const OPEN_SCANS_MAX: usize = 2;
/// How many bytes of replies a worker collects before it sends them.
pub(crate) const REPLY_BYTES_PER_STEP: usize = 1 << 20;
/// After how many bytes of replies a worker lets the connections run. A connection that was closed to make
/// room keeps its memory until then.
pub(crate) const REPLY_BYTES_PER_ITERATION: usize = 32 << 20;
/// The longest time that a session read waits for the replica to catch up, or an `AwaitLevel` for its level,
/// whatever the request asks for.
pub(crate) const READ_WAIT_MAX: Duration = Duration::from_secs(10);
/// How many requests a node defers. Above this, they are answered `NotCaughtUp` or `NotYet` at once.
pub(crate) const DEFERRED_REQUESTS_MAX: usize = 16 << 10;

/// How many snapshots are open for clients.
pub(crate) const CLIENT_SNAPSHOTS_MAX: usize = 16;
/// How long a client's snapshot may go unread before it can be closed to make room for another client's.
pub(crate) const CLIENT_SNAPSHOT_KEPT_FOR: Duration = Duration::from_secs(2);
/// How long a client's snapshot stays open without a request for a page.
pub(crate) const CLIENT_SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a router that watches for elections waits before it gets a reply without news.
pub(crate) const WATCH_TIMEOUT: Duration = Duration::from_secs(10);
/// How many routers watch. Above this, the one that has waited longest gets a reply without news.
pub(crate) const WATCHERS_MAX: usize = 256;

// Peers.

/// Messages that wait to be sent to one peer, in bytes. Above this, messages to it are dropped.
pub(crate) const PEER_QUEUE_BYTES_MAX: usize = 16 << 20;
/// The first pause between two attempts to connect to a peer. It doubles each time.
pub(crate) const RECONNECT_DELAY_MIN: Duration = Duration::from_millis(20);
/// The longest pause between two attempts to connect to a peer.
pub(crate) const RECONNECT_DELAY_MAX: Duration = Duration::from_secs(1);
/// How long each stage of an attempt to connect to a peer may take.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a connection to a peer counts as new. An older one is replaced when the peer connects to this
/// node. Without this delay, two nodes would replace their connections in turn, for ever.
pub(crate) const PEER_CONNECTION_NEW_FOR: Duration = Duration::from_secs(5);
/// For how long a peer's answer about its health counts. After that the peer is silent.
pub(crate) const HEALTH_ANSWER_VALID_FOR: Duration = Duration::from_secs(1);

// The node itself.

/// How often the node checks its own health, and asks its peers for theirs.
pub(crate) const HEALTH_CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// How long a replica may lack a leader, or leave committed entries unapplied, before it counts as far
/// behind. An election takes less time.
pub(crate) const REPLICA_LAG_MAX: Duration = Duration::from_secs(1);
/// How many events a worker handles in one iteration.
pub(crate) const EVENTS_PER_ITERATION_MAX: usize = 4096;
/// How often a node measures the free space on its disk while it writes. Between two measurements it writes
/// no more than a quarter of the reserve.
pub(crate) const DISK_CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// How often a node measures the size of its own files.
pub(crate) const FILES_MEASURED_EVERY: Duration = Duration::from_secs(2);
/// How long a node that is stopping tries to transfer its leadership.
pub const LEADERSHIP_TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a stopping node waits, after the transfer, for its requests in flight, and for the clients to
/// read the replies and close. A Redis pipeline may begin commands during the first second.
pub const DRAIN_TIMEOUT: Duration = Duration::from_millis(1500);
/// How long a node that has failed waits for its background writes. A hung write must not hide the error.
pub(crate) const LAST_WRITES_TIMEOUT: Duration = Duration::from_secs(2);

/// The largest `ServerConfig::workers`. With more than one for each partition, some would have nothing to
/// do.
pub const WORKERS_MAX: NonZeroUsize = NonZeroUsize::new(PARTITIONS as usize).expect("there are partitions");
