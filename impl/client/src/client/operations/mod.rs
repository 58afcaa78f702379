//! The operations of a client. Each makes one request, and applies the reply to the caller's session.
//!
//! - `read.rs`: reads of one key, and questions about a write; `read_keys.rs`: of several keys;
//! - `scan.rs` and `cursor.rs`: pages of many keys;
//! - `confirm.rs`: finds out which writes of a session are lost; `merge.rs` combines two sessions;
//! - `absence.rs`: whether a key has stayed absent; `log_end.rs`: how far a leader's log reaches;
//! - `keys.rs`: puts keys into one partition, for transactions;
//! - `write.rs`: writes; `write_ids.rs` numbers them, so that sending one again is harmless.

pub(crate) mod absence;
mod confirm;
pub(crate) mod cursor;
pub(crate) mod keys;
mod log_end;
mod merge;
pub(crate) mod read;
mod read_keys;
pub(crate) mod scan;
pub(crate) mod write;
pub(crate) mod write_ids;

use crate::client::operations::write_ids::WriteIds;
use crate::client::routing::cluster::Cluster;
use crate::client::routing::to_replicas::Pins;
use crate::client::routing::via_router::RouterClient;
use katakv_core::session::answers;
use katakv_core::{AckLevel, EntryId, Partition, Reply, RequestBody};
use katakv_wire::Address;
use katakv_wire::connection::attempts::AttemptError;
use katakv_wire::options::ClientOptions;
use katakv_wire::placement::Nodes;
use katakv_wire::security::Credentials;
use katakv_wire::wire::{
    AccessToken, BootstrapId, ClientReply, ClientRequest, ClusterId, Error, HistoryId, Response,
    UpgradeReply, UpgradeRequest, Wait,
};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// A client of one cluster. Cheap to clone and to share: every operation takes `&self`.
#[derive(Clone, Debug)]
pub struct Client {
    route: Route,
    /// Two sets of write ids. The second set is for writes at level `all`: while a replica is down, their ids
    /// stay open for long, and would hold up other writes.
    write_ids: Arc<[WriteIds; 2]>,
    options: ClientOptions,
    /// See [`Client::pin_reads`].
    pins: Option<Arc<Pins>>,
    /// See [`Client::checking_positions`].
    checks_positions: bool,
}

#[derive(Clone, Debug)]
enum Route {
    Router(Arc<RouterClient>),
    Nodes(Arc<Cluster>),
}

impl Client {
    /// Creates a client that goes through the router at `address`. The router decides which replica it
    /// prefers for reads.
    pub fn with_router(address: Address, options: ClientOptions) -> Client {
        let router = RouterClient::new(address, None, options.timeout);
        Client::new(Route::Router(Arc::new(router)), options)
    }

    /// Creates a client that sends its requests directly to the nodes.
    pub fn with_nodes(nodes: impl Into<Nodes>, options: ClientOptions) -> Client {
        Client::new(Route::Nodes(Arc::new(Cluster::new(nodes, options))), options)
    }

    /// Sets the credentials, if any, for a cluster that uses TLS. Call this before the first request.
    #[must_use]
    pub fn with_credentials(self, credentials: impl Into<Option<Credentials>>) -> Client {
        let route = match self.route {
            Route::Router(router) => {
                let mut secured =
                    RouterClient::new(router.address().clone(), credentials.into(), self.options.timeout);
                secured.cluster = router.cluster;
                Route::Router(Arc::new(secured))
            }
            Route::Nodes(nodes) => {
                let nodes = Cluster::clone(&nodes).with_credentials(credentials);
                Route::Nodes(Arc::new(nodes))
            }
        };
        Client::new(route, self.options)
    }

    /// Binds the client to the cluster with this id, so that no other cluster executes its requests if an
    /// address is reused. Without an id, the first reply decides which cluster the client belongs to. Call
    /// this before the first request.
    #[must_use]
    pub fn with_cluster_id(mut self, id: impl Into<Option<ClusterId>>) -> Client {
        match &mut self.route {
            Route::Router(router) => Arc::make_mut(router).cluster = id.into(),
            Route::Nodes(nodes) => *nodes = Arc::new(Cluster::clone(nodes).with_cluster_id(id)),
        }
        self
    }

    /// Sets further addresses at which the client asks for the current nodes if its known nodes do not
    /// answer. A client of a router does not need them. Call this before the first request.
    #[must_use]
    pub fn with_join(mut self, addresses: Vec<Address>) -> Client {
        if let Route::Nodes(nodes) = &mut self.route {
            *nodes = Arc::new(Cluster::clone(nodes).with_join(addresses));
        }
        self
    }

    fn new(route: Route, options: ClientOptions) -> Client {
        Client {
            route,
            write_ids: Arc::default(),
            options,
            pins: None,
            checks_positions: false,
        }
    }

    /// Creates a client that sends requests on behalf of others. Each clone from [`Client::with_token`] has
    /// its own access token, and all clones share their connections and write ids.
    pub fn for_others(cluster: Cluster) -> Client {
        let options = cluster.options;
        Client::new(Route::Nodes(Arc::new(cluster.for_client(None))), options)
    }

    /// Returns a clone of this client that sends `token` with its requests. This has no effect on a client of
    /// a router.
    #[must_use]
    pub fn with_token(&self, token: AccessToken) -> Client {
        let mut client = self.clone();
        if let Route::Nodes(nodes) = &self.route {
            client.route = Route::Nodes(Arc::new(nodes.for_client(Some(token))));
        }
        client
    }

    /// Returns a clone of this client with another timeout for each operation.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Client {
        let mut client = self.clone();
        client.options.timeout = timeout;
        // Let a node wait for at most half of the timeout, so that it can still answer in time.
        client.options.catch_up_timeout = client.options.catch_up_timeout.min(timeout / 2);
        client.route = match &self.route {
            Route::Router(router) => Route::Router(Arc::new(router.with_timeout(timeout))),
            Route::Nodes(nodes) => Route::Nodes(Arc::new(nodes.with_options(client.options))),
        };
        client
    }

    /// Returns a clone of this client that waits at most `wait` for a lagging replica, and then asks the next one.
    #[must_use]
    pub fn waiting_at_most(&self, wait: Duration) -> Client {
        let mut client = self.clone();
        client.options.catch_up_timeout = client.options.catch_up_timeout.min(wait);
        client
    }

    /// Pins the reads of this client and of its later clones to one replica of each partition, until the next
    /// call or until that replica fails. This has no effect on a client of a router.
    pub fn pin_reads(&mut self) {
        self.pins = Some(Arc::default());
    }

    /// Returns a clone of this client whose reads fail early, instead of timing out, if their session names a
    /// position that the cluster has never had. [`Client::await_level`] reports such a position as lost. This
    /// has no effect on a client of a router.
    #[must_use]
    pub fn checking_positions(&self) -> Client {
        Client {
            checks_positions: true,
            ..self.clone()
        }
    }

    /// Whether this client checks positions, and the leader shows in time that `at` was never written.
    async fn is_of_earlier_cluster(&self, partition: Partition, at: EntryId) -> bool {
        let (Route::Nodes(nodes), true) = (&self.route, self.checks_positions) else {
            return false;
        };
        let asking = Box::pin(nodes.is_never_written(partition, at, keys::any_key_in(partition)));
        timeout(self.options.timeout, asking).await == Ok(Some(true))
    }

    fn write_ids(&self, level: AckLevel) -> &WriteIds {
        &self.write_ids[usize::from(level == AckLevel::All)]
    }

    /// How long an operation may take.
    pub fn timeout(&self) -> Duration {
        self.options.timeout
    }

    /// Returns how long to wait for a leader that would answer within `nearby` if it were near. The result is
    /// longer if a node is known to be far away, and is the whole timeout until some node has replied.
    pub fn time_for_question(&self, nearby: Duration) -> Duration {
        match &self.route {
            Route::Nodes(nodes) => nodes.time_for_question(nearby),
            Route::Router(_) => self.options.timeout.max(nearby),
        }
    }

    /// Sends a request to a node or to the router. `cluster` is the cluster that the request is for, if the
    /// session knows it.
    pub(super) async fn send(
        &self,
        cluster: Option<ClusterId>,
        request: ClientRequest,
    ) -> Result<ClientReply, Error> {
        match &self.route {
            Route::Nodes(nodes) => nodes.send(cluster, request).await,
            Route::Router(router) => router.send(cluster, request).await,
        }
    }

    /// Sends a request about upgrades or the layout to the nodes or to the router.
    pub(super) async fn ask_operators_question(
        &self,
        request: UpgradeRequest,
    ) -> Result<UpgradeReply, Error> {
        match &self.route {
            Route::Nodes(nodes) => nodes.answer_upgrade(request).await,
            Route::Router(router) => router.ask_about_upgrades(request).await,
        }
    }

    /// The bootstrap that the latest response has named.
    fn bootstrap(&self) -> Option<BootstrapId> {
        match &self.route {
            Route::Nodes(nodes) => nodes.bootstrap.get(),
            Route::Router(router) => router.bootstrap.get(),
        }
    }

    /// Whether `history` is known, without a request, to fit the cluster's bootstrap. That is so if it names
    /// the same bootstrap as the latest response, or none.
    pub fn knows_bootstrap_of(&self, history: HistoryId) -> bool {
        history.bootstrap.is_none() || history.bootstrap == self.bootstrap()
    }

    /// Asks a replica of `partition` for the history of its cluster, which must have the id `cluster` if that
    /// is given.
    ///
    /// # Errors
    /// Returns an [`Error`] if no replica answers, or if the cluster has another id.
    pub async fn history(
        &self,
        cluster: Option<ClusterId>,
        partition: Partition,
    ) -> Result<HistoryId, Error> {
        // Any replica answers this.
        let body = RequestBody::Fate { at: EntryId::ZERO };
        Ok(self.exchange(cluster, partition, &body).await?.history())
    }

    /// Fails unless the cluster has this `history`.
    async fn check_history(&self, history: HistoryId, partition: Partition) -> Result<(), Error> {
        history.merge(self.history(Some(history.cluster), partition).await?)?;
        Ok(())
    }

    /// Sends `body` to a replica of `partition`, and checks the cluster's history. `history` is the history
    /// that the request is for, if the session knows it.
    async fn request(
        &self,
        history: Option<HistoryId>,
        partition: Partition,
        body: &RequestBody,
    ) -> Result<Response, Error> {
        // The node checks this too, but it closes the connection if a frame is far too large. The outcome
        // would then seem unknown.
        body.check(partition)?;
        if let Some(history) = history.filter(|history| !self.knows_bootstrap_of(*history)) {
            Box::pin(self.check_history(history, partition)).await?;
        }
        let response = self.exchange(history.map(|it| it.cluster), partition, body).await;
        // Check the bootstrap again, because the cluster may have been recreated since the last response.
        // Idempotent writes are exempt: they have been executed by now.
        if let Some(history) = history.filter(|_| !matches!(body, RequestBody::Idempotent { .. })) {
            let bootstrap = self.bootstrap();
            history.merge(HistoryId { bootstrap, ..history })?;
        }
        response
    }

    /// Sends a request to the nodes or the router, and returns a response that answers it.
    async fn exchange(
        &self,
        cluster: Option<ClusterId>,
        partition: Partition,
        body: &RequestBody,
    ) -> Result<Response, Error> {
        let wait_ms = u32::try_from(self.options.catch_up_timeout.as_millis()).unwrap_or(u32::MAX);
        let reply = match &self.route {
            Route::Nodes(nodes) => {
                nodes.expect(cluster).await?;
                let response = pin!(nodes.request_pinned(partition, body, wait_ms, self.pins.as_deref()));
                let Some(seen) = body.seen().filter(|_| self.checks_positions) else {
                    return response.await;
                };
                return tokio::select! {
                    biased;
                    response = response => response,
                    error = nodes.fail_if_never_written(partition, seen, keys::any_key_in) => Err(error),
                };
            }
            Route::Router(router) => {
                let request = ClientRequest::Partition {
                    partition,
                    body: body.clone(),
                    wait: Wait::UpTo(wait_ms),
                };
                let reply = router.send(cluster, request).await;
                // A router's error does not name the bootstrap, so the next request asks for it.
                router.bootstrap.set(match &reply {
                    Ok(ClientReply::Partition(response)) => response.bootstrap,
                    _ => None,
                });
                reply?
            }
        };
        match reply {
            ClientReply::Partition(Response {
                node,
                reply: Reply::Refused(refusal),
                ..
            }) => Err(Error::unanswered(format!("{node}: {refusal}"), false)),
            ClientReply::Partition(response) if answers(body, &response.reply) => Ok(response),
            _ => Err(Error::unanswered(
                AttemptError::UnexpectedReply,
                body.write_level().is_some(),
            )),
        }
    }

    /// Returns the error for a reply that does not fit a read request.
    pub(super) fn unexpected_reply() -> Error {
        Error::unanswered(AttemptError::UnexpectedReply, false)
    }
}
