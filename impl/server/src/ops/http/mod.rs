//! HTTP for operators and their tools, at every node and router: the status page at `/`, `/metrics` for
//! Prometheus, and `/livez`, `/readyz` and `/stopz` for whatever starts and stops processes.
//!
//! A node is alive unless a worker or its disk has hung for long. It is ready if it is not sick, if it knows a leader of
//! each partition, so that it can serve clients or send them to the right node, and if its replicas count and have caught
//! up since it started. It may stop if the other replicas of each of its partitions can commit together at once. A router is
//! ready once a node has answered it, and may always stop. What is alive and not ready should not be restarted for that.

mod node;

pub(crate) use node::NodeProbe;

use super::status;
use super::takeover::Reports;
use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderName, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use katakv_client::client::Cluster;
use katakv_common::security::Credentials;
use katakv_common::stream::{self, Socket};
use katakv_common::wire::{ClusterStatus, Outlook};
use katakv_core::NodeId;
use katakv_net::accept;
use katakv_net::capacity::counters::{Bound, BoundCounters};
use katakv_net::capacity::{Place, Places};
use katakv_net::error::ConnectionError;
use katakv_net::handle::ConnectionHandle;
use katakv_net::listener::Listener;
use katakv_node::bounds;
use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

/// The format of the text for Prometheus.
const OPENMETRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
/// The status page. It asks for `/status` again and again.
const PAGE: &str = include_str!("page.html");
/// The page needs nothing but this server.
const PAGE_POLICY: &str =
    "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; connect-src 'self'";

/// For how long an answer to `/status` is given again. Anybody may ask, and all of them together cost the nodes no
/// more than one.
const STATUS_KEPT: Duration = Duration::from_secs(1);

/// What the handlers need.
#[derive(Clone)]
pub(crate) struct HttpState {
    /// The node, unless this is a router.
    node: Option<(NodeId, NodeProbe)>,
    cluster: Cluster,
    bounds: BoundCounters,
    /// With them, it is HTTPS.
    credentials: Option<Credentials>,
    /// The last answer to `/status`, and when it was made.
    last_status: Arc<Mutex<Option<(Instant, String)>>>,
}

/// Serves for ever. A new connection takes the place of the oldest one, so a probe always finds a place.
pub(crate) async fn run(listener: Listener, http_state: HttpState) {
    let max = (bounds::HTTP_CONNECTIONS_MAX, bounds::HTTP_CONNECTIONS_MAX);
    let counters = http_state.bounds.clone();
    let places = Places::new(Bound::HttpConnections, max, (0, 0), Duration::ZERO, counters);
    let serve = |socket, connection, place| serve(socket, connection, place, http_state.clone());
    accept::run(listener, &places, pending(), serve).await;
}

/// Serves one connection.
async fn serve(
    socket: Socket,
    connection: Arc<ConnectionHandle>,
    _place: Place,
    http_state: HttpState,
) -> Result<(), ConnectionError> {
    let accepted = stream::accept_anyone(socket, http_state.credentials.as_ref());
    let accepted = tokio::select! {
        biased;
        accepted = timeout(bounds::HTTP_TIMEOUT, accepted) => accepted,
        // Another one has its place. If it stayed, silent connections would use up the files of the process.
        closed = connection.closing() => return Err(closed),
    };
    let Ok(Ok(((reader, writer), _))) = accepted else {
        return Ok(());
    };
    let answer = service_fn(move |request: Request<Incoming>| {
        let http_state = http_state.clone();
        async move { Ok::<_, Infallible>(http_state.answer(request.method(), request.uri().path()).await) }
    });
    let served = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(bounds::HTTP_HEADER_TIMEOUT)
        .keep_alive(false)
        .serve_connection(TokioIo::new(tokio::io::join(reader, writer)), answer);
    tokio::select! {
        // An error is the problem of the tool, which has its own log.
        _ = timeout(bounds::HTTP_TIMEOUT, served) => Ok(()),
        closed = connection.closing() => Err(closed),
    }
}

impl HttpState {
    pub(crate) fn new(
        node: Option<(NodeId, NodeProbe)>,
        cluster: Cluster,
        bounds: BoundCounters,
        credentials: Option<Credentials>,
    ) -> HttpState {
        HttpState {
            node,
            cluster,
            bounds,
            credentials,
            last_status: Arc::default(),
        }
    }

    async fn answer(&self, method: &Method, path: &str) -> Response<Full<Bytes>> {
        if method != Method::GET {
            return text(StatusCode::METHOD_NOT_ALLOWED, "only GET");
        }
        match path {
            "/" => {
                let page = with(
                    text(StatusCode::OK, PAGE),
                    CONTENT_TYPE,
                    "text/html; charset=utf-8",
                );
                with(page, CONTENT_SECURITY_POLICY, PAGE_POLICY)
            }
            "/status" => self.status().await,
            "/metrics" => match self.metrics().await {
                Some(metrics) => with(text(StatusCode::OK, metrics), CONTENT_TYPE, OPENMETRICS),
                None => text(StatusCode::SERVICE_UNAVAILABLE, "the workers do not answer"),
            },
            "/livez" => verdict(
                self.node.as_ref().and_then(|(_, node)| node.why_not_alive()),
                "alive",
            ),
            "/readyz" => {
                let needed = self
                    .node
                    .as_ref()
                    .and_then(|(own, node)| node.unfit_peer(*own, &self.cluster.layout()));
                let ready = needed.map_or("ready".to_owned(), |why| {
                    format!("ready, and must not stop: {why}")
                });
                verdict(self.why_not_ready().await, ready)
            }
            "/stopz" => verdict(self.why_needed().await, "may stop"),
            _ => text(
                StatusCode::NOT_FOUND,
                "there are /, /status, /metrics, /livez, /readyz and /stopz",
            ),
        }
    }

    /// The state of the whole cluster, and of this process.
    async fn status(&self) -> Response<Full<Bytes>> {
        // Held while the nodes are asked: others wait for the same answer.
        let mut last = self.last_status.lock().await;
        if let Some((made, json)) = &*last
            && made.elapsed() < STATUS_KEPT
        {
            return as_json(json.clone());
        }
        let (status, outlooks) = self.ask_nodes().await;
        let layout = self.cluster.layout();
        let mut json = status::json(&status);
        status::add_layout(&mut json, Some(&layout));
        Reports::new(&status, &outlooks).add_json(&mut json, Some(&layout));
        json["process"] = match &self.node {
            Some((id, _)) => id.to_string().into(),
            None => "router".into(),
        };
        json["bounds"] = self.bounds.counts().collect();
        let json = json.to_string();
        *last = Some((Instant::now(), json.clone()));
        as_json(json)
    }

    async fn metrics(&self) -> Option<String> {
        match &self.node {
            Some((_, node)) => node.metrics().await,
            None => Some(self.bounds.text()),
        }
    }

    /// Why the cluster needs this process, if it does.
    async fn why_needed(&self) -> Option<String> {
        let (own, node) = self.node.as_ref()?;
        if let Some(why) = node.unfit_peer(*own, &self.cluster.layout()) {
            return Some(why);
        }
        // Anybody may ask, so the nodes are asked by one at a time.
        let _one_at_a_time = self.last_status.lock().await;
        let (status, outlooks) = self.ask_nodes().await;
        Reports::new(&status, &outlooks).why_needed(*own, &self.cluster.layout())
    }

    async fn ask_nodes(&self) -> (ClusterStatus, Vec<Outlook>) {
        tokio::join!(biased; self.cluster.cluster_status(), self.cluster.outlooks())
    }

    async fn why_not_ready(&self) -> Option<String> {
        match &self.node {
            Some((_, node)) => node.why_not_ready().await,
            None => (!self.cluster.is_heard()).then(|| "no node has answered yet".to_owned()),
        }
    }
}

/// The answer to a probe.
fn verdict(why_not: Option<String>, yes: impl Into<String>) -> Response<Full<Bytes>> {
    match why_not {
        None => text(StatusCode::OK, yes),
        Some(why) => text(StatusCode::SERVICE_UNAVAILABLE, why),
    }
}

fn text(status: StatusCode, body: impl Into<String>) -> Response<Full<Bytes>> {
    let mut body = body.into();
    if !body.ends_with('\n') {
        body.push('\n');
    }
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = status;
    response
}

fn as_json(json: String) -> Response<Full<Bytes>> {
    with(text(StatusCode::OK, json), CONTENT_TYPE, "application/json")
}

fn with(
    mut response: Response<Full<Bytes>>,
    header: HeaderName,
    value: &'static str,
) -> Response<Full<Bytes>> {
    response
        .headers_mut()
        .insert(header, HeaderValue::from_static(value));
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_client::client::ClientOptions;
    use katakv_common::placement::Nodes;
    use katakv_common::security::authority::{self, Wanted};
    use katakv_common::wire::ClusterId;
    use katakv_node::inbox::Inbox;
    use katakv_node::metrics::Metrics;
    use tokio::net::UnixStream;

    /// The answers of a node of which nothing runs but this.
    fn node_alone() -> (HttpState, Arc<Metrics>) {
        let metrics = Arc::<Metrics>::default();
        let probe = NodeProbe {
            health: Arc::default(),
            inbox: Inbox::new(1).0,
            metrics: Arc::clone(&metrics),
        };
        let nobody = std::net::SocketAddr::from(([127, 0, 0, 1], 1));
        let cluster = Cluster::new(Nodes::from([nobody; 3]), ClientOptions::default());
        let http_state = HttpState::new(Some((NodeId(0), probe)), cluster, BoundCounters::default(), None);
        (http_state, metrics)
    }

    async fn status_code(http_state: &HttpState, path: &str) -> u16 {
        http_state.answer(&Method::GET, path).await.status().as_u16()
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_with_a_worker_that_hangs_is_to_be_restarted() {
        let (http_state, metrics) = node_alone();
        let next_event = || metrics.progress.wait(0, std::future::ready(()));
        next_event().await;
        assert_eq!(status_code(&http_state, "/livez").await, 200);
        tokio::time::advance(bounds::ITERATION_TIMEOUT).await;
        assert_eq!(status_code(&http_state, "/livez").await, 503);
        next_event().await;
        assert_eq!(status_code(&http_state, "/livez").await, 200);
    }

    #[tokio::test]
    async fn a_node_whose_workers_do_not_answer_is_not_ready() {
        let (http_state, _) = node_alone();
        for path in ["/readyz", "/metrics"] {
            assert_eq!(status_code(&http_state, path).await, 503, "{path}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_nodes_are_asked_for_their_status_at_most_once_a_second() {
        let (http_state, _) = node_alone();
        *http_state.last_status.lock().await = Some((Instant::now(), "earlier".to_owned()));
        let is_earlier = async || {
            http_state.status().await;
            let last = http_state.last_status.lock().await;
            last.as_ref().is_some_and(|(_, json)| json == "earlier")
        };
        assert!(is_earlier().await);
        tokio::time::advance(STATUS_KEPT).await;
        assert!(!is_earlier().await);
    }

    #[tokio::test]
    async fn a_router_is_ready_when_a_node_has_answered() {
        let router = HttpState {
            node: None,
            ..node_alone().0
        };
        assert_eq!(status_code(&router, "/readyz").await, 503);
        router.cluster.check_cluster(ClusterId(7)).unwrap();
        assert_eq!(status_code(&router, "/readyz").await, 200);
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_connection_is_closed_as_soon_as_another_one_takes_its_place() {
        let dir = tempfile::tempdir().unwrap();
        authority::issue(dir.path(), &Wanted::default()).unwrap();
        let credentials = Credentials::open(dir.path().join("node0")).unwrap();
        // With them, it begins with TLS.
        for credentials in [Some(credentials), None] {
            let http_state = HttpState {
                credentials,
                ..node_alone().0
            };
            let counters = BoundCounters::default();
            let places = Places::new(Bound::HttpConnections, (1, 1), (0, 0), Duration::ZERO, counters);
            let connection = || Arc::new(ConnectionHandle::new(([127, 0, 0, 1], 1).into()));
            let (silent, newer) = (connection(), connection());
            let place = places.enter(&silent).unwrap();
            let (socket, _other_end) = UnixStream::pair().unwrap();
            let serving = serve(Socket::Unix(socket), silent, place, http_state);
            let _place = places.enter(&newer).unwrap();
            let served = serving.await;
            assert!(matches!(served, Err(ConnectionError::Idle)), "{served:?}");
        }
    }
}
