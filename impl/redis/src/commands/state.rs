//! What a connection remembers for the next command. Commands read and change it.

use super::listing::ListingTimes;
use super::queue::Queue;
use super::timeouts::Timeouts;
use super::user::User;
use crate::Gateway;
use crate::answer::Protocol;
use crate::commands::keyspace::CONCURRENT_READS_MAX;
use crate::failure::Failure;
use crate::settings::Reads;
use katakv_client::client::{AckLevel, Client, Condition, Partition, Session};
use katakv_core::{Bytes, PARTITIONS};
use katakv_listener::capacity::budget::Share;
use katakv_listener::handle::ConnectionHandle;
use katakv_policy::connection::{MinReadPosition, Observation, Positions};
use katakv_wire::wire::AccessToken;
use parking_lot::Mutex;
use std::mem;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use tokio::time::Instant;

/// What a connection's users have read and written in each partition. Its forks share that.
type SharedPositions = Arc<Mutex<[Positions; PARTITIONS as usize]>>;

/// What a connection remembers.
pub(crate) struct Connection {
    pub(crate) gateway: Arc<Gateway>,
    pub(crate) handle: Arc<ConnectionHandle>,
    /// This connection's slot among those that the process may have.
    pub(crate) place: Arc<Share>,
    /// The address that the client has connected to.
    pub(crate) own_address: SocketAddr,
    /// The host name that the client has asked for in its TLS handshake.
    pub(crate) own_name: Option<String>,
    /// Sends requests with the client's access token.
    pub(crate) client: Client,
    pub(crate) access_token: Option<AccessToken>,
    /// Whether the access token has the role `write`, once a node has said so.
    pub(crate) is_writer: Option<bool>,
    /// The user of the requests without a session token.
    pub(crate) user: User,
    pub(crate) positions: SharedPositions,
    /// When the access token was last checked. `None` until the client has shown a valid one.
    pub(crate) token_checked: Option<Instant>,
    pub(crate) protocol: Protocol,
    pub(crate) name: Bytes,
    /// The name and the version of the client's library.
    pub(crate) library: [Bytes; 2],
    /// When writes are acknowledged.
    pub(crate) level: AckLevel,
    pub(crate) reads: Reads,
    /// How many reads of a pipeline are tried at the same time: fewer after they had to be repeated.
    pub(crate) reads_together: usize,
    /// How many writes are tried as one entry: fewer after large values were read for some that did not fit.
    pub(crate) writes_together: usize,
    /// Whether a pipeline keeps its order only within each partition.
    pub(crate) splits_pipelines: bool,
    /// How many of the next writes get an entry each, because they have failed together.
    pub(crate) one_by_one: usize,
    /// Whether the last commands have taken long.
    pub(crate) has_stalled: bool,
    /// Whether any request has had a session token, in which case several users may share the connection.
    pub(crate) is_shared: bool,
    /// The timeouts in the current pipeline. `None` unless a command of any session has timed out in it.
    pub(crate) timeouts: Option<Timeouts>,
    /// Whether the client may have left: the current commands take long, and the client has closed its end,
    /// or unread requests may hide that.
    pub(crate) may_have_left: Arc<AtomicBool>,
    /// Whether the keys that were last read one by one had too many bytes for one reply. The next ones
    /// probably do, too.
    pub(crate) reads_large_values: Arc<AtomicBool>,
    /// The versions that keys had when they were watched.
    pub(crate) watched: Vec<Condition>,
    /// Whether a `WATCH` has timed out in this pipeline. The next `EXEC` must then fail, whichever token it
    /// has.
    pub(crate) has_missed_watch: bool,
    /// The commands that are queued between `MULTI` and `EXEC`. `None` outside of a transaction.
    pub(crate) queue: Option<Queue>,
    /// The memory of the reply.
    pub(crate) reply_memory: Vec<Share>,
    /// Whether the client has yet to read earlier replies.
    pub(crate) has_unread: bool,
    /// Whether this server answers reads even if another node leads the partition.
    pub(crate) reads_anywhere: bool,
    pub(super) listing: ListingTimes,
    /// Counts the beginnings and the ends of commands. So it is odd while one is being executed.
    pub(crate) activity: Arc<AtomicU64>,
    /// Whether the connection ends once its answers are sent, as after `QUIT` or when its access token has
    /// been revoked.
    pub(crate) quits: bool,
}

impl Connection {
    pub(crate) fn new(
        gateway: Arc<Gateway>,
        handle: Arc<ConnectionHandle>,
        own_address: SocketAddr,
        place: Arc<Share>,
    ) -> Connection {
        Connection::with_history(
            gateway,
            handle,
            own_address,
            place,
            User::default(),
            Arc::default(),
        )
    }

    fn with_history(
        gateway: Arc<Gateway>,
        handle: Arc<ConnectionHandle>,
        own_address: SocketAddr,
        place: Arc<Share>,
        user: User,
        positions: SharedPositions,
    ) -> Connection {
        Connection {
            client: gateway.client.clone(),
            level: gateway.settings.level,
            reads: gateway.settings.reads,
            reads_together: CONCURRENT_READS_MAX,
            writes_together: usize::MAX,
            splits_pipelines: gateway.settings.split_pipelines,
            one_by_one: 0,
            has_stalled: false,
            is_shared: false,
            timeouts: None,
            may_have_left: Arc::default(),
            reads_large_values: Arc::default(),
            access_token: None,
            is_writer: None,
            gateway,
            handle,
            place,
            own_address,
            own_name: None,
            user,
            positions,
            token_checked: None,
            protocol: Protocol::default(),
            name: Bytes::default(),
            library: Default::default(),
            watched: Vec::new(),
            has_missed_watch: false,
            queue: None,
            reply_memory: Vec::new(),
            has_unread: false,
            reads_anywhere: false,
            listing: ListingTimes::new(),
            activity: Arc::default(),
            quits: false,
        }
    }

    /// Returns a copy that can execute commands concurrently. The copy's reads and writes count for this
    /// connection.
    pub(crate) fn fork(&self) -> Connection {
        let gateway = Arc::clone(&self.gateway);
        let handle = Arc::clone(&self.handle);
        let place = Arc::clone(&self.place);
        let positions = Arc::clone(&self.positions);
        Connection {
            client: self.client.clone(),
            access_token: self.access_token,
            may_have_left: Arc::clone(&self.may_have_left),
            reads_large_values: Arc::clone(&self.reads_large_values),
            level: self.level,
            reads: self.reads,
            has_unread: self.has_unread,
            writes_together: self.writes_together,
            ..Connection::with_history(
                gateway,
                handle,
                self.own_address,
                place,
                self.user.clone(),
                positions,
            )
        }
    }

    /// Forgets everything that the client has said and seen.
    pub(crate) fn reset(&mut self) {
        Partition::all().for_each(|partition| self.observe(&self.user, partition, Observation::Reset));
        *self = Connection {
            positions: Arc::clone(&self.positions),
            reply_memory: mem::take(&mut self.reply_memory),
            own_name: self.own_name.take(),
            timeouts: self.timeouts.take(),
            listing: self.listing,
            activity: Arc::clone(&self.activity),
            ..self.fresh()
        };
    }

    /// Returns this connection in its initial state.
    pub(crate) fn fresh(&self) -> Connection {
        let gateway = Arc::clone(&self.gateway);
        let handle = Arc::clone(&self.handle);
        Connection::new(gateway, handle, self.own_address, Arc::clone(&self.place))
    }

    /// Whether a new connection would behave differently from this one. Libraries reconnect silently, so such
    /// a connection is not closed when it is idle.
    pub(crate) fn has_client_state(&self) -> bool {
        let settings = &self.gateway.settings;
        let has_min_read = || {
            self.positions
                .lock()
                .iter()
                .any(|it| it.min_read != MinReadPosition::default())
        };
        (self.level, self.reads, self.splits_pipelines)
            != (settings.level, settings.reads, settings.split_pipelines)
            || (self.level == AckLevel::Leader || self.reads == Reads::Session)
                && (self.user.session() != Session::default() || has_min_read())
            || self.queue.is_some()
            || !self.watched.is_empty()
    }

    pub(crate) fn unwatch(&mut self) {
        self.watched.clear();
        self.has_missed_watch = false;
    }

    /// Takes memory for a part of the reply, until that is in the output.
    pub(crate) fn take_reply_memory(&mut self, bytes: usize) -> Result<(), Failure> {
        let memory = self.try_reserve_memory(bytes)?;
        self.reply_memory.extend(memory);
        Ok(())
    }

    /// Takes `bytes` from the memory budget for replies, and fails instead of waiting. Returns `None` for 0
    /// bytes.
    pub(crate) fn try_reserve_memory(&self, bytes: usize) -> Result<Option<Share>, Failure> {
        if bytes == 0 {
            return Ok(None);
        }
        let memory = self.gateway.capacity.unread_replies.take(&self.handle, bytes);
        let none = || {
            Failure::error(
                "no memory for the reply: it is too large, or too many wait to be read. \
                 Ask for less, or try again",
            )
        };
        let memory = memory.ok_or_else(none)?;
        if !self.has_unread {
            // Protect the memory from eviction: the client is waiting for this process, and not the other way
            // round.
            memory.keep();
        }
        Ok(Some(memory))
    }

    /// Whether the client has to show an access token before it may do anything else.
    pub(crate) fn must_authenticate(&self) -> bool {
        self.gateway.credentials.is_some() && self.token_checked.is_none()
    }

    /// Sends further requests with this access token.
    pub(crate) fn authenticate(&mut self, token: AccessToken) {
        self.client = self.gateway.client.with_token(token);
        (self.access_token, self.is_writer) = (Some(token), None);
        self.token_checked = Some(Instant::now());
    }
}
