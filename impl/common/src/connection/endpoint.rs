//! One address: connects when needed, and again after a connection broke. When a connection has as many requests in
//! flight as it takes, there is another one, so requests that wait for long do not hold up the others. Those that ask
//! the node to wait use only a part of the connections.

use super::calls::{Call, CallError};
use super::versions::{self, Answer, PROBE_TIMEOUT};
use crate::Address;
use crate::connection::Connection;
use crate::security::{Credentials, Holder};
use crate::stream::{Lookup, ReadHalf, WriteHalf};
use crate::wire::{AccessToken, ClientReply, ClientRequest, ClusterId, UpgradeFrame, UpgradeRequest};
use katakv_platform::wait;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

/// How long a failure to connect also fails further calls. Without it, calls to a node that does not even
/// refuse would run into the connection's timeout one after the other.
const RECONNECT_AFTER: Duration = Duration::from_millis(100);

/// How many connections there are at most.
pub const CONNECTIONS_MAX: usize = 16;

/// How many of them, the first ones, take requests that ask the node to wait. However many of these there are, the
/// other connections have room for requests that are answered at once.
const WAITING_CONNECTIONS_MAX: usize = CONNECTIONS_MAX / 2;

#[derive(Debug)]
pub struct Endpoint {
    address: Address,
    lookup: Lookup,
    /// This process's credentials, and who must be at the other end.
    security: Option<(Credentials, Holder)>,
    connections: [Mutex<State>; CONNECTIONS_MAX],
}

#[derive(Debug, Default)]
enum State {
    /// Not tried, or given up.
    #[default]
    Idle,
    /// Connected, unless it has broken since.
    Connected(Arc<Connection>),
    /// The last attempt failed then, and so.
    Failed(Instant, CallError),
}

impl Endpoint {
    pub fn new(address: Address, security: Option<(Credentials, Holder)>) -> Endpoint {
        Endpoint {
            address,
            lookup: Lookup::default(),
            security,
            connections: Default::default(),
        }
    }

    pub fn address(&self) -> &Address {
        &self.address
    }

    /// The same address, for another connection.
    pub fn again(&self) -> Endpoint {
        Endpoint::new(self.address.clone(), self.security.clone())
    }

    /// This process's own access token.
    pub fn own_token(&self) -> Option<AccessToken> {
        self.security.as_ref()?.0.token()
    }

    /// Sends one request and waits for the reply, `within` at most, connecting included.
    pub async fn call(
        &self,
        cluster: Option<ClusterId>,
        token: Option<AccessToken>,
        mut request: ClientRequest,
        within: Duration,
    ) -> Result<ClientReply, CallError> {
        let began = Instant::now();
        let (connection, call) = match wait::timeout(within, pin!(self.begin_call(&mut request))).await {
            Ok(begun) => begun?,
            Err(_) => return Err(CallError::TimedOut { sent: false, within }),
        };
        let left = within.saturating_sub(began.elapsed());
        let result = super::send(call, (cluster, token), request, left).await;
        match result {
            Err(CallError::TimedOut { .. }) => self.discard(&connection),
            // A program that cannot read the hello closes the connection, and has executed nothing.
            Err(CallError::Broken { sent: true, .. }) if connection.calls.take_doubt_about_version() => {
                let left = within.saturating_sub(began.elapsed()).min(PROBE_TIMEOUT);
                let probe = async { versions::probe(self.connect().await.ok()?).await };
                if let Ok(Some(mismatch)) = Box::pin(timeout(left, probe)).await {
                    return Ok(ClientReply::Failed(mismatch.into()));
                }
            }
            _ => {}
        }
        result
    }

    /// Sends a request about upgrades on a connection of its own, and waits for the answer, `within` at most.
    pub async fn ask_about_upgrades(
        &self,
        (cluster, token): (Option<ClusterId>, Option<AccessToken>),
        request: UpgradeRequest,
        within: Duration,
    ) -> Result<Answer, CallError> {
        let frame = UpgradeFrame {
            cluster,
            token,
            request,
        };
        let answer = timeout(within, async {
            versions::ask(self.connect().await?, &frame).await
        })
        .await;
        answer.unwrap_or(Err(CallError::TimedOut { sent: true, within }))
    }

    async fn connect(&self) -> Result<(ReadHalf, WriteHalf), CallError> {
        super::connect(&self.address, &self.lookup, self.security.as_ref()).await
    }

    /// Begins a call on a connection with room for `request`. If too many requests wait at the node already, this one no
    /// longer asks it to wait. If every connection is full, the request queues up behind those that are answered at once.
    async fn begin_call(&self, request: &mut ClientRequest) -> Result<(Arc<Connection>, Call), CallError> {
        for (place, connection) in self.connections.iter().enumerate() {
            if place == WAITING_CONNECTIONS_MAX
                && let ClientRequest::Partition { wait_ms, .. } = request
            {
                *wait_ms = 0;
            }
            let connection = self.open(connection).await?;
            if let Some(call) = connection.calls.try_begin() {
                return Ok((connection, call));
            }
        }
        let connection = self.open(&self.connections[WAITING_CONNECTIONS_MAX]).await?;
        let call = connection.calls.begin();
        Ok((connection, call))
    }

    async fn open(&self, state: &Mutex<State>) -> Result<Arc<Connection>, CallError> {
        // Held while connecting: other calls wait for the same connection.
        let mut state = state.lock().await;
        match &*state {
            State::Connected(connection) if connection.is_open() => return Ok(connection.clone()),
            State::Failed(at, error) if at.elapsed() < RECONNECT_AFTER => return Err(error.clone()),
            _ => {}
        }
        // In a box, because it is large: the future of every call would have room for it.
        let open = Connection::open_secured(&self.address, &self.lookup, self.security.as_ref());
        match Box::pin(open).await {
            Ok(connection) => {
                let connection = Arc::new(connection);
                *state = State::Connected(connection.clone());
                Ok(connection)
            }
            Err(error) => {
                *state = State::Failed(Instant::now(), error.clone());
                Err(error)
            }
        }
    }

    /// A connection that leaves a request unanswered may be dead. Later calls get a new one. Calls that are
    /// on it stay there.
    fn discard(&self, connection: &Arc<Connection>) {
        for state in &self.connections {
            // Where another call is connecting, this connection is not. That may take longer than the caller waits.
            if let Ok(mut state) = state.try_lock()
                && matches!(&*state, State::Connected(current) if Arc::ptr_eq(current, connection))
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
        let opens = async || endpoint.open(&endpoint.connections[0]).await.is_ok();
        assert!(!opens().await);
        let _listener = tokio::net::UnixListener::bind(path).unwrap();
        assert!(!opens().await);
        tokio::time::advance(RECONNECT_AFTER).await;
        assert!(opens().await);
    }
}
