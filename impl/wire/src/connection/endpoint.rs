//! The connections to one address. An endpoint connects when needed, and again after a connection broke. When
//! a connection has its maximum of requests in flight, the endpoint opens another, so that slow requests do
//! not hold up the others. Requests that ask the node to wait may use only some of the connections.

use super::backoff::SILENCE;
use super::calls::{Call, CallError};
use super::versions;
use crate::Address;
use crate::connection::Connection;
use crate::security::{Credentials, Holder};
use crate::stream::{ReadHalf, Socket, WriteHalf, in_process};
use crate::timeout::Timeout;
use crate::wire::{
    AccessToken, ClientReply, ClientRequest, ClusterId, Error, UpgradeFrame, UpgradeReply, UpgradeRequest,
    Wait, progress,
};
use katakv_core::RequestBody;
use katakv_platform::tcp::BoxFuture;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout_at};

/// How long a failure to connect also fails further calls. Without it, calls to a node that does not even
/// refuse would run into the connection's timeout one after the other.
const RECONNECT_AFTER: Duration = Duration::from_millis(100);

/// The maximum number of connections of one endpoint.
pub const CONNECTIONS_MAX: usize = 16;

/// Only this many connections, the first ones, take requests that ask the node to wait. So however many
/// requests wait, the other connections have room for requests that are answered at once.
const WAITING_CONNECTIONS_MAX: usize = CONNECTIONS_MAX / 2;

#[derive(Debug)]
pub struct Endpoint {
    address: Address,
    /// Set if the server runs in this process. Connections then go through memory, and `address` is only a
    /// label.
    in_process: Option<in_process::Connector>,
    /// This process's credentials, and who must be at the other end.
    security: Option<(Credentials, Holder)>,
    connections: [Mutex<State>; CONNECTIONS_MAX],
    /// Whether the server is more likely to be at another address.
    is_guess: bool,
    has_had_sign: AtomicBool,
    /// Whether a connection that had worked has fallen silent, and [`Endpoint::take_loss`] has not reported
    /// that yet.
    has_lost_one: AtomicBool,
}

#[derive(Debug, Default)]
enum State {
    /// No connection was tried yet, or the last one was discarded.
    #[default]
    Idle,
    /// A connection was opened. It may have broken since.
    Connected(Arc<Connection>),
    /// The last attempt to connect failed at this time, with this error.
    Failed(Instant, CallError),
}

impl Endpoint {
    pub fn new(address: Address, security: Option<(Credentials, Holder)>) -> Endpoint {
        Endpoint {
            address,
            in_process: None,
            security,
            connections: Default::default(),
            is_guess: false,
            has_had_sign: AtomicBool::new(false),
            has_lost_one: AtomicBool::new(false),
        }
    }

    /// Marks an address that is tried only because a more likely one has failed. Connecting to it gets no more time than
    /// in a first attempt: after a long outage, the server may be back at the other address while this one stays silent.
    #[must_use]
    pub fn with_guess(self, is_guess: bool) -> Endpoint {
        Endpoint { is_guess, ..self }
    }

    /// Makes the endpoint connect through memory instead of the network, if `in_process` is set.
    #[must_use]
    pub fn with_in_process(self, in_process: Option<in_process::Connector>) -> Endpoint {
        Endpoint { in_process, ..self }
    }

    pub fn address(&self) -> &Address {
        &self.address
    }

    /// Returns a new endpoint for the same server, with connections of its own.
    pub fn again(&self) -> Endpoint {
        Endpoint::new(self.address.clone(), self.security.clone()).with_in_process(self.in_process.clone())
    }

    /// This process's own access token.
    pub fn own_token(&self) -> Option<AccessToken> {
        self.security.as_ref()?.0.token()
    }

    /// Whether the server has shown that it sends signs of progress.
    pub fn sends_signs(&self) -> bool {
        self.has_had_sign.load(Ordering::Relaxed)
    }

    /// Sends one request and waits for the reply. Connects first if necessary.
    pub async fn call(
        &self,
        cluster: Option<ClusterId>,
        token: Option<AccessToken>,
        mut request: ClientRequest,
        within: Timeout,
    ) -> Result<ClientReply, CallError> {
        let (connection, call) = self.begin_call(&mut request, within).await?;
        // A node of 0.9.0 would close the connection, and so fail the other calls.
        if let ClientRequest::Partition {
            body: RequestBody::ReadKeys { .. },
            ..
        } = request
            && !connection.calls.is_after_0_9_0()
        {
            let why = "the node may not know reads of several keys. Read them one by one";
            return Ok(ClientReply::Failed(Error::Invalid(why.to_owned())));
        }
        let result = super::send(call, (cluster, token), request, within).await;
        if !self.sends_signs() && connection.calls.has_had_sign() {
            self.has_had_sign.store(true, Ordering::Relaxed);
        }
        match result {
            Err(CallError::TimedOut { .. }) => {
                let had_worked = connection
                    .calls
                    .inflow
                    .heard_at()
                    .is_some_and(|at| at < within.began());
                self.has_lost_one.fetch_or(had_worked, Ordering::Relaxed);
                self.discard_connections(|other| Arc::ptr_eq(other, &connection));
            }
            // A program that cannot read the hello closes the connection, and has executed nothing.
            Err(CallError::Broken { sent: true, .. }) if connection.calls.claim_version_probe() => {
                let within = within
                    .or_silence(super::CONNECT_TIMEOUT)
                    .with_wait(Duration::ZERO);
                let probe = async { versions::probe(self.connect(within).await.ok()?).await };
                let (end, _) = within.reply_deadline(Instant::now());
                if let Ok(Some(mismatch)) = Box::pin(timeout_at(end, probe)).await {
                    return Ok(ClientReply::Failed(mismatch.into()));
                }
            }
            _ => {}
        }
        result
    }

    /// Sends a request about upgrades on a connection of its own, and waits for the answer.
    pub async fn ask_about_upgrades(
        &self,
        (cluster, token): (Option<ClusterId>, Option<AccessToken>),
        request: UpgradeRequest,
        within: Timeout,
    ) -> Result<UpgradeReply, CallError> {
        let frame = UpgradeFrame {
            cluster,
            token,
            request,
        };
        let connected = self.connect(within).await?;
        let (end, within) = within.reply_deadline(Instant::now());
        let answer = timeout_at(end, versions::send_upgrade_request(connected, &frame)).await;
        answer.unwrap_or(Err(CallError::TimedOut { sent: true, within }))
    }

    /// Opens a new connection. The future is boxed because it is large: otherwise the future of every call
    /// would have room for it, and every crate would compile it.
    fn connect(&self, within: Timeout) -> BoxFuture<'_, Result<(ReadHalf, WriteHalf), CallError>> {
        let within = if self.is_guess {
            within.or_silence(SILENCE)
        } else {
            within
        };
        Box::pin(async move {
            let socket = match &self.in_process {
                Some(connector) => connector.connect(),
                None => Socket::connect(&self.address, within).await,
            };
            super::establish_stream(socket, self.security.as_ref(), within).await
        })
    }

    /// Begins a call on a connection with room for `request`. If too many requests wait at the node already, this one no
    /// longer asks it to wait. If every connection is full, the request queues up behind those that are answered at once.
    async fn begin_call(
        &self,
        request: &mut ClientRequest,
        within: Timeout,
    ) -> Result<(Arc<Connection>, Call), CallError> {
        for (place, connection) in self.connections.iter().enumerate() {
            if place == WAITING_CONNECTIONS_MAX
                && let ClientRequest::Partition { wait, .. } = request
            {
                *wait = Wait::NONE;
            }
            let connection = self.open(connection, within).await?;
            if let Some(call) = connection.calls.try_begin() {
                return Ok((connection, call));
            }
        }
        let connection = self
            .open(&self.connections[WAITING_CONNECTIONS_MAX], within)
            .await?;
        let call = connection.calls.begin();
        Ok((connection, call))
    }

    async fn open(&self, state: &Mutex<State>, within: Timeout) -> Result<Arc<Connection>, CallError> {
        // The lock is held while connecting, so that other calls wait for the same connection.
        let mut state = match state.try_lock() {
            Ok(state) => state,
            Err(_) => {
                let what = || format!("the wait for a connection to {}", self.address);
                let locked = Box::pin(within.stage(what, async { Ok(state.lock().await) })).await;
                locked.map_err(|why| CallError::Unreachable(why.to_string()))?
            }
        };
        match &*state {
            State::Connected(connection) if connection.is_open() => return Ok(connection.clone()),
            State::Failed(at, error) if at.elapsed() < RECONNECT_AFTER => return Err(error.clone()),
            _ => {}
        }
        match self.connect(within).await {
            Ok(connected) => {
                let connection = Arc::new(Connection::from_stream(connected, progress::FIRST_ID));
                *state = State::Connected(connection.clone());
                Ok(connection)
            }
            Err(error) => {
                *state = State::Failed(Instant::now(), error.clone());
                Err(error)
            }
        }
    }

    /// Whether a connection that had worked has fallen silent since this method was last called. The same
    /// cause may have killed all connections, as when a firewall forgets them.
    pub fn take_loss(&self) -> bool {
        self.has_lost_one.swap(false, Ordering::Relaxed)
    }

    /// Discards the connections that have been silent since `attempt` began.
    pub fn discard_silent(&self, attempt: Timeout) {
        self.discard_connections(|connection| connection.calls.inflow.heard_at() < Some(attempt.began()));
    }

    /// Discards the connections that `may_be_dead`, so that later calls get new ones. Calls in flight stay on
    /// their connections.
    fn discard_connections(&self, may_be_dead: impl Fn(&Arc<Connection>) -> bool) {
        for state in &self.connections {
            // Skip a locked slot: another call is connecting there, so it does not hold the dead connection.
            // Waiting for that call may take longer than the caller's timeout.
            if let Ok(mut state) = state.try_lock()
                && matches!(&*state, State::Connected(current) if may_be_dead(current))
            {
                *state = State::Idle;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn after_a_failure_it_connects_again_only_after_a_pause() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("socket");
        let endpoint = Endpoint::new(Address::Unix(path.clone()), None);
        let opens = async || {
            endpoint
                .open(&endpoint.connections[0], Timeout::of(Duration::MAX))
                .await
                .is_ok()
        };
        assert!(!opens().await);
        let _listener = tokio::net::UnixListener::bind(path).unwrap();
        assert!(!opens().await);
        tokio::time::advance(RECONNECT_AFTER).await;
        assert!(opens().await);
    }
}
