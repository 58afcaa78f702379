//! The routing tier: takes clients' requests, has the right node answer, and passes the reply on.
//! [`Cluster::send`] does that, for a router as for a client that asks the nodes itself.
//!
//! A router is stateless. Connections to nodes, and who leads which partition, are caches that may be lost at
//! any time. Nodes publish the elections that they win, and every reply corrects the cache. Session tokens
//! pass through and are not kept. So a router may be killed, restarted or replaced in the middle of a
//! session, and no guarantee changes.
//!
//! Its connections have the same bounds as those of a node: see [`ConnectionBounds`]. A client that sends
//! garbage, or does not read its replies, loses its connection. Others are not affected. `slow_reads` keeps a
//! client's backlog from overloading the nodes.

mod connection;
mod slow_reads;

use crate::ops::http::{self, HttpState};
use crate::ops::report_ready;
use katakv_client::client::{ClientOptions, Cluster, NoSuchNode};
use katakv_listener::accept;
pub use katakv_listener::capacity::ConnectionBounds;
use katakv_listener::capacity::counters::BoundCounters;
use katakv_listener::capacity::{BoundTooSmall, Capacity};
use katakv_listener::closing::Closing;
use katakv_listener::listener::{ListenError, Listener};
use katakv_node::worker::panicked;
use katakv_platform::tcp::BoxFuture;
use katakv_platform::wait::serve_until;
use katakv_redis::{Gateway, RedisSettings};
use katakv_wire::Address;
use katakv_wire::clock::Clock;
use katakv_wire::placement::{Nodes, SameAddress};
use katakv_wire::security::{self, Credentials, Holder, SecurityError, SecuritySettings};
use katakv_wire::wire::ClusterId;
use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::timeout;

/// How long a router that stops waits for the requests that it has begun. That is longer than a request's
/// default timeout, and shorter than the ten seconds after which the program gives up stopping in good order.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(8);

/// A router's configuration.
#[derive(Clone, Debug)]
pub struct RouterConfig {
    /// The addresses at which the router listens. Port 0 means any free port.
    pub listen: Vec<Address>,
    /// The address at which the router listens for Redis clients, if any.
    pub redis: Option<Address>,
    /// The address at which the router serves the status page, metrics and health checks over HTTP, if any.
    pub http: Option<Address>,
    /// The nodes.
    pub nodes: Nodes,
    /// How long an operation may take, and which replica to read from first.
    pub options: ClientOptions,
    /// The bounds on the connections of the router's clients.
    pub connections: ConnectionBounds,
    /// Where the router's credentials are. A router on a loopback address needs none.
    pub security: SecuritySettings,
}

impl RouterConfig {
    /// Checks everything except the credentials.
    pub fn check(&self) -> Result<(), RouterError> {
        if self.listen.is_empty() {
            return Err(RouterError::NoAddress);
        }
        self.options.prefer.check(&self.nodes.placement)?;
        let own = self.listen.iter().map(|address| ("the router", address));
        let redis = self.redis.iter().map(|address| ("the Redis protocol", address));
        let http = self.http.iter().map(|address| ("HTTP", address));
        self.nodes.check_addresses(None, own.chain(redis).chain(http))?;
        Ok(self.connections.check()?)
    }

    /// Opens the router's credentials. Returns `None` if the router may run without them.
    pub(crate) fn credentials(&self) -> Result<Option<Credentials>, SecurityError> {
        self.security.open(Holder::Router, self.own_addresses())
    }

    /// All addresses at which the router listens.
    fn own_addresses(&self) -> impl Iterator<Item = &Address> {
        self.listen.iter().chain(&self.redis).chain(&self.http)
    }
}

/// Why a router did not start, or ended.
#[derive(Debug, thiserror::Error)]
pub enum RouterError {
    /// The router has no address to listen at. Give it one.
    #[error("the router listens nowhere. Give it an address")]
    NoAddress,
    /// Reads prefer a node that does not exist. Correct the configuration.
    #[error(transparent)]
    Prefer(#[from] NoSuchNode),
    /// Two servers have the same address. Correct the configuration.
    #[error(transparent)]
    SameAddress(#[from] SameAddress),
    /// A bound on connections is too small for the router to work. Correct the configuration.
    #[error(transparent)]
    Connections(#[from] BoundTooSmall),
    /// An address is in use, or not one of this machine. Choose another one.
    #[error(transparent)]
    Listen(#[from] ListenError),
    /// The router would be open to everybody, or its credentials cannot be used. Correct the configuration.
    #[error(transparent)]
    Security(#[from] SecurityError),
    /// A task has panicked. Start the router again, and report it.
    #[error("an impossible state; the panic's message is on the standard error output. Report it")]
    Panicked,
}

/// A router that listens. It serves clients while [`Router::run`] runs.
#[derive(Debug)]
pub struct Router {
    config: RouterConfig,
    credentials: Option<Credentials>,
    listeners: Vec<Listener>,
    /// The listeners for Redis clients.
    redis: Vec<Listener>,
    redis_settings: RedisSettings,
    http: Vec<Listener>,
    cluster: Cluster,
}

impl Router {
    /// Checks the configuration, and binds the router's listeners.
    pub async fn bind(config: RouterConfig) -> Result<Router, RouterError> {
        config.check()?;
        let credentials = config.credentials()?;
        Ok(Router {
            cluster: Cluster::new(config.nodes.clone(), config.options).with_credentials(credentials.clone()),
            credentials,
            listeners: Listener::bind_all(&config.listen).await?,
            redis: Listener::bind_all(&config.redis).await?,
            redis_settings: RedisSettings::default(),
            http: Listener::bind_all(&config.http).await?,
            config,
        })
    }

    /// Replaces the default settings for Redis clients.
    #[must_use]
    pub fn with_redis_settings(self, redis_settings: RedisSettings) -> Router {
        Router {
            redis_settings,
            ..self
        }
    }

    /// As [`Client::with_cluster_id`](katakv_client::client::Client::with_cluster_id).
    #[must_use]
    pub fn with_cluster_id(self, id: impl Into<Option<ClusterId>>) -> Router {
        let cluster = self.cluster.with_cluster_id(id);
        Router { cluster, ..self }
    }

    /// As [`Client::with_join`](katakv_client::client::Client::with_join).
    #[must_use]
    pub fn with_join(self, addresses: Vec<Address>) -> Router {
        let cluster = self.cluster.with_join(addresses);
        Router { cluster, ..self }
    }

    /// The addresses at which the router listens, with the ports that the system has chosen.
    pub fn addresses(&self) -> io::Result<Vec<Address>> {
        self.listeners.iter().map(Listener::address).collect()
    }

    /// The address at which the router listens for Redis clients, if any.
    pub fn redis_address(&self) -> io::Result<Option<Address>> {
        self.redis.first().map(Listener::address).transpose()
    }

    /// Serves clients until `stop` resolves. Then the router refuses new connections, answers the requests
    /// that it has begun, and closes each connection between two requests. After eight seconds it drops the
    /// remaining connections.
    ///
    /// # Errors
    /// [`RouterError::Panicked`].
    pub async fn run(self, stop: impl Future<Output = ()>) -> Result<(), RouterError> {
        serve_until(stop, |stop| self.boxed(stop)).await
    }

    /// Boxes the future of [`Router::serve`], so that it is compiled only in this crate.
    fn boxed(self, stop: BoxFuture<'static, ()>) -> BoxFuture<'static, Result<(), RouterError>> {
        Box::pin(self.serve(stop))
    }

    async fn serve(self, stop: BoxFuture<'static, ()>) -> Result<(), RouterError> {
        let Router {
            config,
            credentials,
            listeners,
            redis,
            redis_settings,
            http,
            cluster,
        } = self;
        for address in &config.listen {
            tracing::info!(%address, "routing");
        }
        // The router's own requests need no role, so they carry no access token.
        let cluster = Arc::new(cluster.for_client(None));
        // Dropping the set at the end ends every task.
        let mut tasks = JoinSet::new();
        let watching = Arc::clone(&cluster);
        let following = Arc::clone(&cluster);
        tasks.spawn(async move {
            watching
                .for_each_node(|cluster, node| async move { cluster.watch(node).await })
                .await
        });
        tasks.spawn(async move { following.follow_layout().await });
        for address in config.own_addresses() {
            tasks.spawn(security::warn_if_open(address.clone(), credentials.clone()));
        }
        let bounds = BoundCounters::default();
        let mut probes = Vec::new();
        for listener in http {
            let cluster = Cluster::clone(&cluster);
            let http_state = HttpState::new(None, cluster, bounds.clone(), credentials.clone());
            let http_state = http_state.with_host_names(config.own_addresses(), &config.security);
            probes.push(tasks.spawn(http::run(listener, http_state)));
        }
        let connections = config.connections.within_open_files(cluster.connections_max());
        let capacity = Arc::new(Capacity::new(connections, bounds));
        let closing = Closing::default();
        let mut accepting = JoinSet::new();
        for listener in redis {
            let clock = Arc::<Clock>::default();
            let watching = Arc::clone(&cluster);
            let shared_clock = Arc::clone(&clock);
            let watch = move |cluster: Cluster, node| {
                let clock = Arc::clone(&shared_clock);
                async move { cluster.watch_clock(node, &clock).await }
            };
            tasks.spawn(async move { watching.for_each_node(watch).await });
            let cluster = Cluster::clone(&cluster);
            let credentials = credentials.clone();
            let gateway = Gateway::new(
                cluster,
                None,
                credentials,
                Arc::clone(&capacity),
                closing.clone(),
                clock,
            );
            accepting.spawn(gateway.run(redis_settings, listener));
        }
        let shared = Arc::new(connection::Shared::new(cluster, capacity, closing.clone()));
        for listener in listeners {
            let shared = Arc::clone(&shared);
            let credentials = credentials.clone();
            accepting.spawn(async move {
                let serve = |socket, connection, place| {
                    connection::serve(
                        socket,
                        credentials.clone(),
                        connection,
                        place,
                        Arc::clone(&shared),
                    )
                };
                accept::run(listener, &shared.capacity.places, shared.closing.begun(), serve).await;
            });
        }
        report_ready();
        tokio::select! {
            biased;
            // End the router if a task panics. Otherwise it could run on without a listener.
            () = panicked(&mut tasks) => return Err(RouterError::Panicked),
            () = panicked(&mut accepting) => return Err(RouterError::Panicked),
            () = stop => {}
        }
        // A load balancer must not find the router ready while it refuses connections.
        probes.iter().for_each(AbortHandle::abort);
        closing.begin();
        let drained = async { while accepting.join_next().await.is_some() {} };
        if timeout(DRAIN_TIMEOUT, drained).await.is_err() {
            tracing::warn!("stopping, although some clients still wait for their answers");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::tests::panicking_log;
    use std::assert_matches;
    use std::future::pending;
    use std::net::SocketAddr;

    fn config([listen, redis, http]: [&str; 3]) -> RouterConfig {
        let address = |text: &str| text.parse::<Address>().unwrap();
        RouterConfig {
            listen: vec![address(listen)],
            redis: Some(address(redis)),
            http: Some(address(http)),
            nodes: [1, 2, 3]
                .map(|port| SocketAddr::from(([127, 0, 0, 1], port)))
                .into(),
            options: ClientOptions::default(),
            connections: ConnectionBounds::default(),
            security: SecuritySettings::default(),
        }
    }

    /// Otherwise it would run on without a listener.
    #[tokio::test]
    async fn a_router_ends_when_a_task_in_the_background_panics() {
        // The router's tasks run on this thread.
        let _log = panicking_log("katakv_wire::security");
        let mut config = config(["127.0.0.1:0", "127.0.0.1:0", "0.0.0.0:0"]);
        // It warns of this in the background.
        config.security.insecure = true;
        let router = Router::bind(config).await.unwrap();
        let ended = timeout(Duration::from_secs(60), router.run(pending())).await;
        assert_matches!(ended, Ok(Err(RouterError::Panicked)));
    }

    #[test]
    fn without_credentials_only_this_machine_can_reach_a_router() {
        let credentials = |addresses| config(addresses).credentials();
        let (local, open) = ("127.0.0.1:1", "0.0.0.0:1");
        assert!(credentials([local; 3]).is_ok());
        for addresses in [[open, local, local], [local, open, local], [local, local, open]] {
            let refused = credentials(addresses);
            assert_matches!(
                refused,
                Err(SecurityError::Open { .. }),
                "{addresses:?}: {refused:?}"
            );
        }
    }
}
