//! The fixed bounds on the connections of nodes and routers. The configurable ones are in
//! [`ConnectionBounds`](super::capacity::ConnectionBounds).

use katakv_core::limits;
use std::time::Duration;

/// The most connections from peers: one from each of up to 29 peers, and older ones that are about to end.
/// Peers have their own limit, so that clients cannot stop the replication.
pub(crate) const PEERS_MAX: usize = 48;
/// How many new connections may wait to send their hello while all client slots are taken. Some may be peers.
pub(crate) const ARRIVING_CONNECTIONS_MAX: usize = 64;
/// How long a connection without a slot may take to send its hello before a newer one can evict it.
pub(crate) const ARRIVING_KEPT_FOR: Duration = Duration::from_millis(100);
/// How many connections without a slot may be getting a last reply. Further ones are closed at once.
pub(crate) const LEAVING_CONNECTIONS_MAX: usize = 64;
/// How long an idle connection keeps its slot, even if others need it. If no client has been idle for that
/// long, a new client is answered "busy".
pub const PLACE_KEPT_FOR: Duration = Duration::from_secs(1);
/// For how long a connection without progress keeps the memory of its requests or replies, even if others need it.
pub const MEMORY_KEPT_FOR: Duration = Duration::from_millis(250);

/// How long a new connection may take to send its hello.
pub const HELLO_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a program of an unknown version has to read the greeting, before its connection is closed.
pub const LAST_WORDS_TIMEOUT: Duration = Duration::from_millis(200);
/// How long a client may take to complete a request that it has begun to send.
pub const FRAME_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a connection may take to accept what is sent to it.
pub const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a client that sends no more requests may wait for its replies.
pub(crate) const REPLY_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a client may take to close its connection after a `GoAway`.
pub(crate) const GO_AWAY_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a Redis client may be silent before a stopping server stops waiting for it to close the
/// connection. The wait begins once the server has sent all replies.
pub const LINGER_SILENCE: Duration = Duration::from_millis(200);
/// How long a server that stops waits for a client to take its replies. Nobody else is served meanwhile.
pub const STOP_PATIENCE: Duration = Duration::from_millis(500);

/// The longest frame that a client may send. It exceeds any valid frame, so that a value which is slightly
/// too long gets an error and not a closed connection.
pub const CLIENT_FRAME_BYTES_MAX: usize = 2 * limits::VALUE_BYTES_MAX;
/// Requests are read in parts of this size. Memory for each part but the first is taken from the budget when
/// the part before it has arrived. So small requests never wait, and an announced length takes no memory.
pub const FRAME_PART_BYTES: usize = 64 << 10;
/// A reply up to this size takes no memory from the budget, if no other reply of its connection waits
/// or is being written.
pub(crate) const SMALL_REPLY_BYTES_MAX: usize = 4 << 10;
/// How often a partly read request checks whether there is memory for its next part.
pub const ROOM_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// The budget for requests in flight, in KiB. Each request is rounded up. Reads, writes, and writes at level
/// `all` each have such a budget, so that they cannot block each other: writes wait while there is no
/// majority, and those at level `all` while a follower is away. A write that was acknowledged at level
/// `leader` is in flight until it is applied.
pub const REQUESTS_KIB_MAX: usize = 64 << 10;
/// The size of a page of a snapshot that a client reads, except for its last item.
pub const SNAPSHOT_PAGE_BYTES: usize = 256 << 10;
/// Messages from peers that the workers have not handled, in KiB. Above this, the connections of peers are
/// not read.
pub(crate) const PEER_MESSAGES_KIB_MAX: usize = 32 << 10;
