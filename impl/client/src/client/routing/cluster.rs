//! The nodes of a cluster, as a client or a router sees them.
//!
//! Besides the configuration, a [`Cluster`] holds only caches, which may be lost at any time: connections,
//! leaders, the layout, and the cluster's id.

use super::avoided::AvoidedNodes;
use super::detours::Detours;
use super::distances::Distances;
use super::latest_bootstrap::LatestBootstrap;
use super::leader_cache::LeaderCache;
use super::nearest::Nearest;
use super::routes::Routes;
use super::spread::ReadBalancer;
use super::to_replicas::Pins;
use katakv_core::{NodeId, Partition, RequestBody};
use katakv_wire::Address;
use katakv_wire::connection::attempts::{AttemptError, Attempts};
use katakv_wire::connection::backoff::{Backoff, SILENCE};
use katakv_wire::connection::endpoint::{CONNECTIONS_MAX, Endpoint};
use katakv_wire::options::ClientOptions;
use katakv_wire::placement::{KnownLayout, Nodes, Placement};
use katakv_wire::read_preference::ReadPreference;
use katakv_wire::security::Credentials;
use katakv_wire::stream::in_process;
use katakv_wire::timeout::Timeout;
use katakv_wire::wire::{
    AccessToken, ClientReply, ClientRequest, ClusterId, Error, HistoryId, Response, WrongCluster,
};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// The nodes of one cluster. Cheap to share: every operation takes `&self`.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub(super) routes: Arc<Routes>,
    /// Further addresses at which to ask for the layout.
    pub(super) join: Arc<[Address]>,
    /// The task that watches for layout changes. The first request starts it, and it ends when the last clone
    /// is dropped.
    pub(super) layout_watcher: Arc<OnceLock<JoinSet<()>>>,
    /// Set by the first reply.
    is_heard: Arc<OnceLock<()>>,
    placement: Placement,
    /// The nodes and the placement, as far as this client knows them.
    pub known: KnownLayout,
    /// When a failed request last made this client refresh the layout.
    pub(super) last_refresh: Arc<Mutex<Option<Instant>>>,
    /// The leader of each partition, as far as this client knows it.
    pub leaders: Arc<LeaderCache>,
    id: Arc<OnceLock<ClusterId>>,
    pub(crate) bootstrap: LatestBootstrap,
    pub(crate) options: ClientOptions,
    pub(super) caller: Caller,
    /// The measured latencies of the nodes, if reads prefer the nearest replica.
    pub(crate) nearest: Option<Arc<Nearest>>,
    pub(super) avoided: Arc<AvoidedNodes>,
    pub(super) detours: Arc<Detours>,
    pub(super) distances: Arc<Distances>,
    /// How long session reads take at each node, and whose turn it is.
    pub(super) spread: Arc<parking_lot::Mutex<ReadBalancer>>,
    /// Like `spread`, but for scan pages and reads of several keys. These take too long to be compared with
    /// reads of one key.
    pub(super) scan_spread: Arc<parking_lot::Mutex<ReadBalancer>>,
}

/// Whose access token goes with the requests.
#[derive(Clone, Copy, Debug)]
pub(super) enum Caller {
    /// Requests carry the token of this process.
    Own,
    /// Requests carry the token of a router's client, if that client has one.
    Client(Option<AccessToken>),
}

impl Cluster {
    /// Creates a handle for the cluster of these nodes. The connection to a node is opened by the first
    /// request to it.
    pub fn new(nodes: impl Into<Nodes>, options: ClientOptions) -> Cluster {
        let nodes = nodes.into();
        let known = KnownLayout::new(&nodes);
        let Nodes { addresses, placement } = nodes;
        let nearest = (options.prefer == ReadPreference::Nearest)
            .then(|| Arc::new(Nearest::new(placement.nodes().count())));
        Cluster {
            routes: Routes::new(addresses, None, known.clone()),
            join: Arc::default(),
            layout_watcher: Arc::default(),
            is_heard: Arc::default(),
            placement,
            leaders: Arc::new(LeaderCache::new(known.clone())),
            known,
            last_refresh: Arc::default(),
            id: Arc::default(),
            bootstrap: LatestBootstrap::default(),
            options,
            caller: Caller::Own,
            nearest,
            avoided: Arc::default(),
            detours: Arc::default(),
            distances: Arc::default(),
            spread: Arc::default(),
            scan_spread: Arc::default(),
        }
    }

    /// Sets the credentials, if any. With credentials, each node must present its own certificate.
    #[must_use]
    pub fn with_credentials(self, credentials: impl Into<Option<Credentials>>) -> Cluster {
        let routes = Routes::new(
            self.routes.configured.clone(),
            credentials.into(),
            self.known.clone(),
        );
        Cluster { routes, ..self }
    }

    /// As [`Client::with_cluster_id`](crate::client::Client::with_cluster_id).
    #[must_use]
    pub fn with_cluster_id(self, id: impl Into<Option<ClusterId>>) -> Cluster {
        let id = id.into().map_or(self.id, |id| Arc::new(id.into()));
        Cluster { id, ..self }
    }

    /// As [`Client::with_join`](crate::client::Client::with_join).
    #[must_use]
    pub fn with_join(self, addresses: Vec<Address>) -> Cluster {
        let join = addresses.into();
        Cluster { join, ..self }
    }

    /// Declares that this process is the node `own`. Connections to that node then bypass the network, and
    /// arrive at the returned acceptor. Call it once, after `with_credentials` and before the first request.
    pub fn connect_in_process(&self, own: NodeId) -> in_process::Acceptor {
        let (connector, acceptor) = in_process::pair();
        self.routes.own_node.get_or_init(|| (own, connector));
        acceptor
    }

    /// Returns a clone for the requests of a router's client. These requests carry the client's access token,
    /// and never the router's.
    pub fn for_client(&self, token: Option<AccessToken>) -> Cluster {
        let caller = Caller::Client(token);
        Cluster {
            caller,
            ..self.clone()
        }
    }

    /// Returns a clone with other options, such as timeouts.
    pub(crate) fn with_options(&self, options: ClientOptions) -> Cluster {
        Cluster {
            options,
            ..self.clone()
        }
    }

    /// The most connections that this process opens to the nodes that it currently knows. That includes one
    /// connection to each node to watch elections, and one to watch the layout.
    pub fn connections_max(&self) -> usize {
        self.nodes().len() * (CONNECTIONS_MAX + 1) + 1
    }

    /// Which nodes hold which partition, according to the configuration. [`Cluster::layout`] has the latest
    /// known placement.
    pub fn placement(&self) -> &Placement {
        &self.placement
    }

    /// The cluster's id, if it was configured or a node has reported it.
    pub fn id(&self) -> Option<ClusterId> {
        self.id.get().copied()
    }

    /// The cluster and its bootstrap, once a response has named both.
    pub fn history(&self) -> Option<HistoryId> {
        let cluster = self.id()?;
        let bootstrap = Some(self.bootstrap.get()?);
        Some(HistoryId { cluster, bootstrap })
    }

    /// The nodes that have not been removed, according to the latest known layout.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.known.now().nodes().collect()
    }

    /// How long an operation may take.
    pub fn timeout(&self) -> Duration {
        self.options.timeout
    }

    /// Whether any node has answered.
    pub fn is_heard(&self) -> bool {
        self.is_heard.get().is_some()
    }

    /// How long to wait for a silent node if the request is not repeated: a tenth of the operation's timeout,
    /// but at least [`SILENCE`].
    pub(crate) fn silence_timeout(&self) -> Duration {
        SILENCE.max(self.options.timeout / 10)
    }

    /// The timeout for a request that is not repeated, and that a node answers without waiting.
    pub(crate) fn short_timeout(&self) -> Timeout {
        Timeout::of(self.options.timeout).or_silence(self.silence_timeout())
    }

    /// The timeout for a long poll, which a node may leave unanswered for `wait`.
    pub(super) fn long_poll_timeout(&self, wait: Duration) -> Timeout {
        let silence = self.silence_timeout();
        Timeout::of(Duration::MAX).or_silence(silence).with_wait(wait)
    }

    pub(crate) fn endpoint(&self, node: NodeId) -> Result<Arc<Endpoint>, AttemptError> {
        self.routes.endpoint(node).ok_or(AttemptError::NoSuchNode)
    }

    /// All addresses at which this process may reach `node`, the most likely one first.
    pub fn addresses_of(&self, node: NodeId) -> Vec<Address> {
        self.routes.addresses(node)
    }

    /// The address that this process currently uses for `node`.
    pub fn address_of(&self, node: NodeId) -> Option<Address> {
        Some(self.endpoint(node).ok()?.address().clone())
    }

    /// Sends a client's request to the right node, and returns the reply. `expected` is the cluster that the
    /// request is for, if the client knows it.
    pub async fn send(
        &self,
        expected: Option<ClusterId>,
        request: ClientRequest,
    ) -> Result<ClientReply, Error> {
        request.check()?;
        self.expect(expected).await?;
        match request {
            ClientRequest::Partition {
                partition,
                body,
                wait,
            } => {
                let response = self.request(partition, &body, wait.ms()).await;
                response.map(ClientReply::Partition)
            }
            ClientRequest::Status => Ok(ClientReply::ClusterStatus(self.cluster_status().await)),
            ClientRequest::TransferLeadership { partition, to } => {
                let elections = self.transfer_leadership(partition, to).await;
                elections.map(ClientReply::Elected)
            }
            ClientRequest::Quarantine { node, .. } => match self.call(node, request).await {
                Ok(ClientReply::Failed(error)) => Err(error),
                Ok(reply) => Ok(reply),
                Err(error) => Err(Error::unanswered(format!("{node}: {error}"), false)),
            },
            ClientRequest::SnapshotPage {
                partition,
                snapshot: None,
                after: Some(after),
            } => Box::pin(self.snapshot_page(partition, after)).await,
            ClientRequest::SnapshotPage { .. } | ClientRequest::Watch { .. } => Err(Error::Invalid(
                "a router cannot answer this: ask a node".to_owned(),
            )),
        }
    }

    /// Sends `body` to the leader of `partition` if it needs the leader, and otherwise to any replica that
    /// can answer. Each replica may wait for `wait_ms` before it answers `NotCaughtUp` or `NotYet`.
    pub async fn request(
        &self,
        partition: Partition,
        body: &RequestBody,
        wait_ms: u32,
    ) -> Result<Response, Error> {
        self.request_pinned(partition, body, wait_ms, None).await
    }

    /// As [`Cluster::request`]. A request that needs no leader goes to the replica that `pins` names.
    pub(crate) async fn request_pinned(
        &self,
        partition: Partition,
        body: &RequestBody,
        wait_ms: u32,
        pins: Option<&Pins>,
    ) -> Result<Response, Error> {
        if body.needs_leader() {
            self.ask_leader(partition, body, wait_ms).await
        } else {
            self.ask_replicas(partition, body, wait_ms, pins).await
        }
    }

    /// Fails if `expected` names a cluster other than this one.
    pub async fn expect(&self, expected: Option<ClusterId>) -> Result<(), Error> {
        let Some(own) = expected else { return Ok(()) };
        let other = match self.id() {
            Some(id) => id,
            None => Box::pin(self.identify()).await?,
        };
        match own == other {
            true => Ok(()),
            false => Err(WrongCluster { own, other }.into()),
        }
    }

    /// The cluster's id. Asks the nodes if none has reported it yet.
    pub async fn identify(&self) -> Result<ClusterId, Error> {
        let mut backoff = Backoff::new(self.options.timeout);
        let mut attempts = Attempts::default();
        loop {
            for node in self.nodes() {
                if let Some(id) = self.id() {
                    return Ok(id);
                }
                if backoff.remaining().is_none() {
                    return Err(attempts.error(false));
                }
                let attempt = backoff.attempt(node);
                match self.status_within(node, attempt).await {
                    Ok(_) => {}
                    Err(AttemptError::Rejected(error)) => return Err(error),
                    Err(error) => attempts.record(node, error),
                }
                backoff.note_failure(node, attempt);
            }
            if self.id().is_none() {
                self.ask_join().await;
                backoff.wait().await;
            }
        }
    }

    /// Checks the cluster id in a reply, and fails if the reply is from another cluster. If no id was
    /// configured, the first reply decides which cluster this is.
    pub fn check_cluster(&self, cluster: ClusterId) -> Result<(), AttemptError> {
        match *self.id.get_or_init(|| cluster) == cluster {
            true => {
                self.is_heard.get_or_init(|| ());
                Ok(())
            }
            false => Err(AttemptError::WrongCluster(cluster)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A node keeps so many of its open files from its clients.
    #[test]
    fn its_connections_to_all_nodes_are_counted() {
        let nobody = std::net::SocketAddr::from(([127, 0, 0, 1], 1));
        let cluster = Cluster::new([nobody; 3], ClientOptions::default());
        assert_eq!(cluster.connections_max(), 3 * CONNECTIONS_MAX + 3 + 1);
    }
}
