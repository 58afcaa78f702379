use super::*;
use katakv_client::client::ClientOptions;
use katakv_node::inbox::Inbox;
use katakv_node::metrics::Metrics;
use katakv_wire::placement::Nodes;
use katakv_wire::security::authority::{self, Wanted};
use katakv_wire::wire::ClusterId;
use std::assert_matches;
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
    http_state
        .answer(&Method::GET, &path.parse().unwrap())
        .await
        .status()
        .as_u16()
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
async fn a_needed_node_says_so_after_the_requested_wait() {
    let (http_state, _) = node_alone();
    for (query, code, minutes) in [
        ("", 503, 0),
        ("other=1&wait=60s", 503, 1),
        ("wait=3601", 400, 0),
        ("wait=soon", 400, 0),
    ] {
        let began = Instant::now();
        assert_eq!(status_code(&http_state, &format!("/stopz?{query}")).await, code);
        assert_eq!(began.elapsed().as_secs() / 60, minutes, "{query}");
    }
}

#[tokio::test]
async fn only_a_configured_name_is_answered_unless_tls_has_checked_it() {
    let dir = tempfile::tempdir().unwrap();
    authority::issue(dir.path(), &Wanted::default()).unwrap();
    let security = SecuritySettings {
        http_hosts: vec!["Status.example.com".into()],
        ..SecuritySettings::default()
    };
    let nodes = ["a", "b", "c"].map(|name| format!("{name}.example.com:1").parse().unwrap());
    let plain = HttpState {
        cluster: Cluster::new(Nodes::new(nodes.into(), None).unwrap(), ClientOptions::default()),
        ..node_alone()
            .0
            .with_host_names(&["own.example.com:1".parse().unwrap()], &security)
    };
    let secure = HttpState {
        credentials: Credentials::open(dir.path().join("node0")).ok(),
        ..plain.clone()
    };
    for (name, has_origin, expected) in [
        ("status", true, [false, false]),
        ("own", false, [false, false]),
        ("b", false, [false, false]),
        ("other", false, [true, false]),
        ("other", true, [true, true]),
    ] {
        let mut headers = HeaderMap::from_iter([(HOST, format!("{name}.example.com:9").parse().unwrap())]);
        headers.extend(has_origin.then(|| (ORIGIN, format!("http://{name}.example.com:9").parse().unwrap())));
        assert_eq!(
            [&plain, &secure].map(|state| state.is_foreign(&headers)),
            expected,
            "{name}"
        );
    }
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
        assert_matches!(served, Err(ConnectionError::Idle));
    }
}

#[tokio::test(start_paused = true)]
async fn waiting_stop_requests_keep_their_connections_but_leave_room_for_probes() {
    use tokio::io::AsyncWriteExt;
    let (http_state, max) = (node_alone().0, bounds::HTTP_CONNECTIONS_MAX);
    let places = Places::new(
        Bound::HttpConnections,
        (max, max),
        (0, 0),
        Duration::ZERO,
        BoundCounters::default(),
    );
    let mut hooks = Vec::new();
    for _ in 0..2 * max {
        let hook = Arc::new(ConnectionHandle::new(([127, 0, 0, 1], 1).into()));
        let place = places.enter(&hook).expect("there is room");
        let (socket, mut client) = UnixStream::pair().unwrap();
        client
            .write_all(b"GET /stopz?wait=3600 HTTP/1.1\r\n\r\n")
            .await
            .unwrap();
        socket.readable().await.unwrap();
        tokio::spawn(serve(
            Socket::Unix(socket),
            Arc::clone(&hook),
            place,
            http_state.clone(),
        ));
        sleep(Duration::from_millis(1)).await;
        hooks.push((hook, client));
    }
    assert_eq!(hooks.iter().position(|(hook, _)| hook.is_closed()), Some(max / 2));
}

#[tokio::test(start_paused = true)]
async fn metrics_do_not_wait_for_a_frozen_peer() {
    let frozen = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let http_state = HttpState {
        cluster: Cluster::new([frozen.local_addr().unwrap(); 3], ClientOptions::default()),
        ..node_alone().0
    };
    let began = Instant::now();
    http_state.metrics().await;
    assert!(began.elapsed() < Duration::from_millis(100));
}
