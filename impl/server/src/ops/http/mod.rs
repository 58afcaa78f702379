//! HTTP for operators and their tools, at every node and router: the status page at `/`, `/metrics` for
//! Prometheus, and `/livez`, `/readyz` and `/stopz` for whatever starts and stops processes.
//!
//! A node is *alive* unless a worker or its disk has hung for long. It is *ready* if it is not sick, knows a
//! leader of each partition, and its replicas vote and have caught up. It *may stop* if the other replicas of
//! each of its partitions can commit together at once. A router is ready once a node has answered it, and may
//! always stop. A process that is alive and not ready should not be restarted for that.

mod node;
mod survey;
#[cfg(test)]
mod tests;

pub(crate) use node::NodeProbe;

use super::status;
use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{
    CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST, HeaderMap, HeaderName, HeaderValue, ORIGIN,
};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode, Uri};
use hyper_util::rt::{TokioIo, TokioTimer};
use katakv_client::client::Cluster;
use katakv_core::NodeId;
use katakv_listener::accept;
use katakv_listener::capacity::counters::{Bound, BoundCounters};
use katakv_listener::capacity::{Place, Places};
use katakv_listener::error::ConnectionError;
use katakv_listener::handle::ConnectionHandle;
use katakv_listener::listener::Listener;
use katakv_node::{bounds, metrics};
use katakv_policy::web::Headers;
use katakv_wire::Address;
use katakv_wire::security::{Credentials, SecuritySettings};
use katakv_wire::stream::{self, Socket};
use std::convert::Infallible;
use std::future::pending;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use survey::LatestSurvey;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::{Instant, sleep, timeout};

/// The content type of `/metrics`, which Prometheus reads.
const OPENMETRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
/// The status page, which polls `/status`.
const PAGE: &str = include_str!("page.html");
/// The content security policy of the status page, which needs nothing but this server.
const PAGE_POLICY: &str =
    "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; connect-src 'self'";

const FOREIGN_REQUEST_TEXT: &str = "the request is from another site, or for a host name that this server does not know. If the name is \
    this server's, add it to `security.http_hosts` in the configuration";

/// How old the reports of the nodes may be for `/status` and `/metrics`. `/stopz` always gets new ones.
const SURVEY_AGE_MAX: Duration = Duration::from_secs(1);
/// How long `/metrics` waits for the nodes' reports. On a timeout it shows the previous failure tolerance.
const SCRAPE_WAIT_MAX: Duration = Duration::from_millis(50);
/// How long `/readyz` omits its "must not stop" warning after `why_needed` has found a stop to be safe.
const STOP_WARNING_MUTED_FOR: Duration = Duration::from_secs(5);
/// The longest wait that `/stopz?wait=SECONDS` accepts.
const STOP_WAIT_SECONDS_MAX: u64 = 3600;
/// How often a waiting `/stopz` request checks again whether the node may stop.
const STOP_CHECKED_EVERY: Duration = Duration::from_millis(500);

/// The state that the HTTP handlers share.
#[derive(Clone)]
pub(crate) struct HttpState {
    /// The node, unless this is a router.
    node: Option<(NodeId, NodeProbe)>,
    cluster: Cluster,
    bounds: BoundCounters,
    /// If there are credentials, the port serves HTTPS.
    credentials: Option<Credentials>,
    /// The configured names of this process, in lower case.
    hosts: Arc<[String]>,
    survey: Arc<LatestSurvey>,
    /// The warning about a sick or silent peer that `why_needed` last found harmless, and when it did.
    refuted: Arc<Mutex<Option<(String, Instant)>>>,
    /// Each permit protects one `/stopz` request from losing its connection. The other connection slots stay
    /// free for probes.
    protected: Arc<Semaphore>,
}

/// Serves HTTP on `listener`, and never returns. If all connection slots are taken, a new connection evicts
/// the oldest unprotected one, so a probe always gets a slot.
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
    place: Place,
    http_state: HttpState,
) -> Result<(), ConnectionError> {
    let accepted = stream::accept_anyone(socket, http_state.credentials.as_ref());
    let accepted = tokio::select! {
        biased;
        accepted = timeout(bounds::HTTP_TIMEOUT, accepted) => accepted,
        // A newer connection has taken this one's slot. Close it, or silent connections would use up the
        // process's file descriptors.
        closed = connection.closing() => return Err(closed),
    };
    let Ok(Ok(((reader, writer), _))) = accepted else {
        return Ok(());
    };
    let asked_to_wait = OnceLock::new();
    let protection = OnceLock::new();
    let answer = service_fn(|request: Request<Incoming>| {
        asked_to_wait.get_or_init(|| parse_stop_wait(request.uri()).unwrap_or_default());
        // Kubernetes stops a pod at once if the connection of its preStop hook breaks.
        if request.uri().path() == "/stopz"
            && let Place::Taken(share) = &place
            && protection
                .get_or_init(|| http_state.protected.try_acquire())
                .is_ok()
        {
            share.keep();
        }
        let http_state = http_state.clone();
        async move {
            Ok::<_, Infallible>(match http_state.is_foreign(request.headers()) {
                true => text_response(StatusCode::FORBIDDEN, FOREIGN_REQUEST_TEXT),
                false => http_state.answer(request.method(), request.uri()).await,
            })
        }
    });
    let timed_out = async {
        sleep(bounds::HTTP_TIMEOUT).await;
        sleep(asked_to_wait.get().copied().unwrap_or_default()).await;
    };
    let served = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(bounds::HTTP_HEADER_TIMEOUT)
        .keep_alive(false)
        .serve_connection(TokioIo::new(tokio::io::join(reader, writer)), answer);
    tokio::select! {
        biased;
        // Ignore an error: it concerns the HTTP client, which has its own log.
        _ = served => Ok(()),
        () = timed_out => Ok(()),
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
            hosts: Arc::default(),
            survey: Arc::default(),
            refuted: Arc::default(),
            protected: Arc::new(Semaphore::new(bounds::HTTP_CONNECTIONS_MAX / 2)),
        }
    }

    /// Sets the host names that this server answers to, besides those of the nodes: the hosts of its `own`
    /// addresses, and those that the `security` settings name.
    pub(crate) fn with_host_names<'a>(
        self,
        own: impl IntoIterator<Item = &'a Address>,
        security: &'a SecuritySettings,
    ) -> HttpState {
        let hosts = own.into_iter().filter_map(Address::host_name);
        let hosts = hosts.chain(security.http_hosts.iter().map(String::as_str));
        let hosts = hosts.map(str::to_ascii_lowercase).collect();
        HttpState { hosts, ..self }
    }

    /// Whether a request with these headers may come from a stranger's web page.
    fn is_foreign(&self, headers: &HeaderMap) -> bool {
        // A header that is not valid text is replaced by a name that matches no known site.
        let header = |name| {
            headers
                .get(name)
                .map(|value| value.to_str().unwrap_or("not.text"))
        };
        let host = header(HOST);
        let origin = header(ORIGIN);
        let is_of_node = |name: &str, node| {
            let addresses = self.cluster.addresses_of(node);
            addresses
                .iter()
                .filter_map(Address::host_name)
                .any(|own| own.eq_ignore_ascii_case(name))
        };
        Headers { host, origin }.are_foreign(|name| {
            // With HTTPS and no `Origin`, accept any name: a browser has checked it against the certificate,
            // and a probe may use any.
            (self.credentials.is_some() && origin.is_none())
                || self.hosts.iter().any(|own| own == name)
                || self
                    .cluster
                    .nodes()
                    .into_iter()
                    .any(|node| is_of_node(name, node))
        })
    }

    async fn answer(&self, method: &Method, uri: &Uri) -> Response<Full<Bytes>> {
        if method != Method::GET {
            return text_response(StatusCode::METHOD_NOT_ALLOWED, "only GET");
        }
        match uri.path() {
            "/" => {
                let page = with_header(
                    text_response(StatusCode::OK, PAGE),
                    CONTENT_TYPE,
                    "text/html; charset=utf-8",
                );
                with_header(page, CONTENT_SECURITY_POLICY, PAGE_POLICY)
            }
            "/status" => self.status().await,
            "/metrics" => match self.metrics().await {
                Some(metrics) => {
                    with_header(text_response(StatusCode::OK, metrics), CONTENT_TYPE, OPENMETRICS)
                }
                None => text_response(StatusCode::SERVICE_UNAVAILABLE, "the workers do not answer"),
            },
            "/livez" => probe_response(
                self.node.as_ref().and_then(|(_, node)| node.why_not_alive()),
                "alive",
            ),
            "/readyz" => probe_response(self.why_not_ready().await, self.ready_text().await),
            "/stopz" => match parse_stop_wait(uri) {
                Some(wait) => probe_response(self.why_needed(wait).await, "may stop"),
                None => text_response(
                    StatusCode::BAD_REQUEST,
                    format!("`wait` takes whole seconds up to {STOP_WAIT_SECONDS_MAX}, as in /stopz?wait=60"),
                ),
            },
            _ => text_response(
                StatusCode::NOT_FOUND,
                "there are /, /status, /metrics, /livez, /readyz and /stopz",
            ),
        }
    }

    /// Answers `/status` with the state of the whole cluster and of this process, as JSON.
    async fn status(&self) -> Response<Full<Bytes>> {
        let survey = self.survey.get(&self.cluster, SURVEY_AGE_MAX).await;
        let layout = self.cluster.layout();
        let mut json = status::json(&survey.status);
        status::add_layout(&mut json, Some(&layout));
        survey.reports().add_json(&mut json, Some(&layout));
        json["process"] = match &self.node {
            Some((id, _)) => id.to_string().into(),
            None => "router".into(),
        };
        json["bounds"] = self.bounds.counts().collect();
        json_response(json.to_string())
    }

    async fn metrics(&self) -> Option<String> {
        let Some((_, node)) = &self.node else {
            return Some(metrics::router_text(&self.bounds, self.credentials.as_ref()));
        };
        node.metrics.certificate_expiry.set(self.credentials.as_ref());
        let tolerance = node.metrics.failure_tolerance.clone();
        if self.describe_unfit_peer().is_some() {
            tolerance.set(0);
        } else {
            // The task outlives a timeout, so that the next scrape gets its result.
            let HttpState { survey, cluster, .. } = self.clone();
            let refresh = tokio::spawn(async move {
                let survey = survey.get(&cluster, SURVEY_AGE_MAX).await;
                tolerance.set(survey.reports().failure_tolerance(&cluster.layout()).into());
            });
            let _ = timeout(SCRAPE_WAIT_MAX, refresh).await;
        }
        node.metrics().await
    }

    fn describe_unfit_peer(&self) -> Option<String> {
        let (own, node) = self.node.as_ref()?;
        node.describe_unfit_peer(*own, &self.cluster.layout())
    }

    /// The body of `/readyz` for a ready process. If a peer is sick or silent, the text warns against
    /// stopping this node, unless `why_needed` has just found a stop to be safe. `why_needed` asks all nodes,
    /// which is too slow for a probe, so it runs in the background and the next probe uses its result.
    async fn ready_text(&self) -> String {
        let Some(warning) = self.describe_unfit_peer() else {
            return "ready".to_owned();
        };
        let http_state = self.clone();
        tokio::spawn(async move { http_state.why_needed(Duration::ZERO).await });
        match &*self.refuted.lock().await {
            Some((refuted, at)) if *refuted == warning && at.elapsed() < STOP_WARNING_MUTED_FOR => {
                "ready".to_owned()
            }
            _ => format!("ready, and must not stop: {warning}"),
        }
    }

    /// Waits up to `wait` until the cluster can do without this process. Returns `None` once it can, and
    /// otherwise the reason why the process is still needed.
    async fn why_needed(&self, wait: Duration) -> Option<String> {
        let (own, _) = self.node.as_ref()?;
        let deadline = Instant::now() + wait;
        loop {
            let warning = self.describe_unfit_peer();
            let survey = self.survey.get(&self.cluster, Duration::ZERO).await;
            let why = survey.reports().why_needed(*own, &self.cluster.layout());
            *self.refuted.lock().await = warning.zip(why.is_none().then(Instant::now));
            if why.is_none() || Instant::now() >= deadline {
                return why;
            }
            sleep(STOP_CHECKED_EVERY).await;
        }
    }

    async fn why_not_ready(&self) -> Option<String> {
        match &self.node {
            Some((_, node)) => node.why_not_ready().await,
            None => (!self.cluster.is_heard()).then(|| "no node has answered yet".to_owned()),
        }
    }
}

/// Parses `/stopz?wait=SECONDS`: how long to wait until the node may stop. `None` if the value is invalid.
fn parse_stop_wait(uri: &Uri) -> Option<Duration> {
    let mut parameters = uri.query().unwrap_or_default().split('&');
    let wait = parameters.find_map(|parameter| parameter.strip_prefix("wait="));
    let seconds = wait.unwrap_or("0").trim_end_matches('s').parse().ok()?;
    (seconds <= STOP_WAIT_SECONDS_MAX).then(|| Duration::from_secs(seconds))
}

/// Builds the response to a probe: 200 with the text `yes`, or 503 with the reason `why_not`.
fn probe_response(why_not: Option<String>, yes: impl Into<String>) -> Response<Full<Bytes>> {
    match why_not {
        None => text_response(StatusCode::OK, yes),
        Some(why) => text_response(StatusCode::SERVICE_UNAVAILABLE, why),
    }
}

fn text_response(status: StatusCode, body: impl Into<String>) -> Response<Full<Bytes>> {
    let mut body = body.into();
    if !body.ends_with('\n') {
        body.push('\n');
    }
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = status;
    response
}

fn json_response(json: String) -> Response<Full<Bytes>> {
    with_header(
        text_response(StatusCode::OK, json),
        CONTENT_TYPE,
        "application/json",
    )
}

fn with_header(
    mut response: Response<Full<Bytes>>,
    header: HeaderName,
    value: &'static str,
) -> Response<Full<Bytes>> {
    response
        .headers_mut()
        .insert(header, HeaderValue::from_static(value));
    response
}
