//! The router passes requests and replies on. It stores nothing, and no client can harm it.

use crate::{TEST_TIMEOUT, id, k, long_timeout, short_timeout, unused_address};
use katakv::Address;
use katakv::client::{CallError, Client, ClientOptions, Connection, Error};
use katakv::security::SecuritySettings;
use katakv::session::Session;
use katakv_core::{AckLevel::Quorum, NodeId, Op, Partition, Refusal, Reply, RequestBody};
use katakv_server::router::{ConnectionBounds, Router, RouterConfig};
use katakv_server::server::RedisSettings;
use katakv_testkit::fake_node::{CLUSTER, FakeNode, Reaction, lost, not_leader, value, written};
use katakv_wire::wire::{ClientReply, ClientRequest, ClusterId, Hello, Role, Wait, frame};
use std::assert_matches;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::AbortHandle;

/// A running router. It stops when this is dropped.
pub struct Running {
    address: SocketAddr,
    redis: Option<SocketAddr>,
    timeout: Duration,
    task: AbortHandle,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Running {
    /// A client with a little more time than the router has.
    pub fn client(&self) -> Client {
        let options = ClientOptions {
            timeout: self.timeout + Duration::from_secs(2),
            ..long_timeout()
        };
        Client::with_router(self.address.into(), options)
    }
}

/// Starts a router at any free port.
pub async fn route(nodes: [SocketAddr; 3], options: ClientOptions) -> Running {
    route_at("127.0.0.1:0".parse().unwrap(), nodes, options).await
}

async fn route_at(listen: SocketAddr, nodes: [SocketAddr; 3], options: ClientOptions) -> Running {
    start(listen, None, nodes, options).await
}

/// Starts a router, and returns its address for clients of Redis.
pub async fn route_for_redis(nodes: [SocketAddr; 3]) -> (Running, SocketAddr) {
    route_with(nodes, RedisSettings::default()).await
}

/// The same, with the setting `split_transactions`.
pub async fn route_and_split(nodes: [SocketAddr; 3]) -> (Running, SocketAddr) {
    let settings = RedisSettings {
        split_transactions: true,
        ..RedisSettings::default()
    };
    route_with(nodes, settings).await
}

async fn route_with(nodes: [SocketAddr; 3], settings: RedisSettings) -> (Running, SocketAddr) {
    let any = "127.0.0.1:0".parse().unwrap();
    let running = start(any, Some((any, settings)), nodes, long_timeout()).await;
    let redis = running.redis.unwrap();
    (running, redis)
}

async fn start(
    listen: SocketAddr,
    redis: Option<(SocketAddr, RedisSettings)>,
    nodes: [SocketAddr; 3],
    options: ClientOptions,
) -> Running {
    let config = RouterConfig {
        listen: vec![listen.into()],
        redis: redis.map(|(address, _)| Address::Ip(address)),
        http: None,
        nodes: nodes.into(),
        options,
        security: SecuritySettings::default(),
        connections: ConnectionBounds::default(),
    };
    let router = Router::bind(config).await.unwrap();
    let router = router.with_redis_settings(redis.map(|(_, settings)| settings).unwrap_or_default());
    let address = ip_address(router.addresses().unwrap().remove(0));
    let redis = router.redis_address().unwrap().map(ip_address);
    let task = tokio::spawn(router.run(std::future::pending())).abort_handle();
    Running {
        address,
        redis,
        timeout: options.timeout,
        task,
    }
}

fn ip_address(address: Address) -> SocketAddr {
    match address {
        Address::Ip(address) => address,
        other => panic!("{other}"),
    }
}

/// A node that acknowledges writes at e1:5, and answers reads there.
async fn healthy_node(id: u8) -> FakeNode {
    let react = |request: &RequestBody, _| match request.write_level() {
        Some(_) => Reaction::Reply(written(1, 5)),
        None => Reaction::Reply(value(1, 5)),
    };
    FakeNode::start(id, react).await
}

fn delete_k() -> ClientRequest {
    let (op, level) = (Op::Delete { key: "k".into() }, Quorum);
    ClientRequest::for_key(b"k", RequestBody::Write { op, level })
}

#[tokio::test]
async fn a_session_survives_a_restart_of_the_router() {
    let node = healthy_node(0).await;
    let nodes = node.as_all_nodes();
    let first = route(nodes, long_timeout()).await;
    let (address, client) = (first.address, first.client());
    let mut session = Session::default();
    client.put(&mut session, "k", "v", Quorum).await.unwrap();

    drop(first);
    // Another router that has never seen the session.
    let second = route(nodes, long_timeout()).await;
    let got = second.client().get(&mut session, "k").await.unwrap();
    assert_eq!(got.value, Some("v".into()));

    // The same client, with a new router at the old address.
    let _third = route_at(address, nodes, long_timeout()).await;
    client.get(&mut session, "k").await.unwrap();
    assert_eq!(node.seen(), [id(1, 5), id(1, 5)]);
}

#[tokio::test]
async fn the_first_reply_corrects_a_stale_leader_cache() {
    let old = FakeNode::replying(0, [written(1, 2), not_leader(Some(2))]).await;
    let new = healthy_node(2).await;
    let router = route([old.address, unused_address(), new.address], long_timeout()).await;
    let (client, mut session) = (router.client(), Session::default());
    for _ in 0..3 {
        client.put(&mut session, "k", "v", Quorum).await.unwrap();
    }
    assert_eq!((old.requests().len(), new.requests().len()), (2, 2));
}

#[tokio::test]
async fn a_router_passes_errors_on() {
    let (partition, range) = (k(), lost(1, 5, 5));
    let node = FakeNode::replying(0, [Reply::Lost(range)]).await;
    let router = route(node.as_all_nodes(), long_timeout()).await;
    let mut session = Session::default();
    session.record_read(k(), id(1, 5));
    let error = router.client().get(&mut session, "k").await.unwrap_err();
    assert_eq!(error, Error::Lost { partition, range });

    let mut session = Session::default();
    let closing = FakeNode::start(0, |_, _| Reaction::Close).await;
    let nodes = [closing.address, unused_address(), unused_address()];
    let client = route(nodes, short_timeout()).await;
    let error = client
        .client()
        .put(&mut session, "k", "v", Quorum)
        .await
        .unwrap_err();
    assert_matches!(error, Error::OutcomeUnknown { .. });
    assert!(closing.requests().len() > 1, "a write with an id is sent again");

    drop(closing);
    let router = route(nodes, short_timeout()).await;
    let client = router.client();
    let error = client.put(&mut session, "k", "v", Quorum).await.unwrap_err();
    assert_matches!(error, Error::Unavailable { .. });
    let error = client.get(&mut session, "k").await.unwrap_err().to_string();
    assert!(
        ["n0", "n1", "n2"].iter().all(|node| error.contains(node)),
        "{error}"
    );
}

/// The router gives up after its own timeout, and the node recovers later.
#[tokio::test]
async fn a_client_with_more_time_than_its_router_goes_on() {
    let node = FakeNode::start(0, |_, before| match before {
        0..20 => Reaction::Close,
        _ => Reaction::Reply(value(1, 5)),
    })
    .await;
    let router = route(
        [node.address, unused_address(), unused_address()],
        short_timeout(),
    )
    .await;
    let client = Client::with_router(router.address.into(), long_timeout());
    let got = client.get(&mut Session::default(), "k").await.unwrap();
    assert_eq!(got.value, Some("v".into()));
}

#[tokio::test]
async fn invalid_bytes_close_only_their_own_connection() {
    let node = healthy_node(0).await;
    let router = route(node.as_all_nodes(), long_timeout()).await;
    let other = router.client();
    other.get(&mut Session::default(), "k").await.unwrap();

    let frame = |hello| {
        let mut bytes = Vec::new();
        frame::encode(&mut bytes, &hello);
        bytes
    };
    let hello = frame(Hello::Client);
    let (cluster, from) = (CLUSTER, NodeId(1));
    for bytes in [
        b"GET / HTTP/1.1\r\n\r\n".to_vec(),
        [&hello[..], b"\x03\0\0\0\x01\xff\xff"].concat(),
        // The length of a frame of 4 GB.
        [&hello[..], b"\xff\xff\xff\xff"].concat(),
        frame(Hello::Peer {
            cluster,
            from,
            to: NodeId(0),
        }),
    ] {
        let mut stream = TcpStream::connect(router.address).await.unwrap();
        stream.write_all(&bytes).await.unwrap();
        // The router closes the connection. If it has left bytes unread, the system resets it.
        let mut buffer = [0; 16];
        let end = tokio::time::timeout(TEST_TIMEOUT, stream.read(&mut buffer)).await;
        assert_matches!(end, Ok(Ok(0) | Err(_)));
    }
    other.get(&mut Session::default(), "k").await.unwrap();
}

#[tokio::test]
async fn status_includes_every_node() {
    let (n0, n2) = (healthy_node(0).await, healthy_node(2).await);
    let router = route([n0.address, unused_address(), n2.address], long_timeout()).await;
    let status = router.client().status().await.unwrap();
    let up: Vec<bool> = status.nodes.iter().map(Option::is_some).collect();
    assert_eq!(up, [true, false, true]);
    let failures = status.failures;
    assert!(
        failures.len() == 1 && failures[0].starts_with("n1: cannot connect"),
        "{failures:?}"
    );
}

#[tokio::test]
async fn a_write_for_another_cluster_is_not_passed_on() {
    let node = healthy_node(0).await;
    let router = route(node.as_all_nodes(), long_timeout()).await;
    let mut session = Session::default();
    session.bind_cluster(ClusterId(7)).unwrap();
    let error = router
        .client()
        .put(&mut session, "k", "v", Quorum)
        .await
        .unwrap_err();
    assert_matches!(error, Error::WrongCluster(_));
    assert!(node.requests().is_empty());
}

#[tokio::test]
async fn the_router_rejects_an_unknown_partition() {
    let node = healthy_node(0).await;
    let router = route(node.as_all_nodes(), long_timeout()).await;
    let connection = Connection::open(router.address).await.unwrap();
    let (partition, at) = (Partition(200), id(1, 5));
    let ask = |body| ClientRequest::Partition {
        partition,
        body,
        wait: Wait::NONE,
    };
    for request in [
        ask(RequestBody::Fate { at }),
        ask(RequestBody::Register),
        ClientRequest::TransferLeadership {
            partition,
            to: NodeId(1),
        },
        ClientRequest::Quarantine {
            node: NodeId(0),
            partition,
            from: at,
        },
    ] {
        let reply = connection.call(None, request, TEST_TIMEOUT).await.unwrap();
        assert_matches!(reply, ClientReply::Failed(Error::Invalid(_)));
    }
    assert!(node.requests().is_empty());
    let error = node.client(long_timeout()).fate(partition, at).await.unwrap_err();
    assert_matches!(error, Error::Invalid(_));
}

#[tokio::test]
async fn a_write_has_an_unknown_outcome_if_the_router_dies_during_it() {
    let node = FakeNode::start(0, |_, _| Reaction::Silence).await;
    let router = route(node.as_all_nodes(), long_timeout()).await;
    let connection = Connection::open(router.address).await.unwrap();
    let (result, ()) = tokio::join!(connection.call(None, delete_k(), TEST_TIMEOUT), async {
        while node.requests().is_empty() {
            tokio::task::yield_now().await;
        }
        drop(router);
    });
    assert_matches!(result, Err(CallError::Broken { sent: true, .. }));
}

#[tokio::test]
async fn a_write_stays_in_doubt_if_the_router_does_not_return() {
    let node = FakeNode::start(0, |_, _| Reaction::Silence).await;
    let router = route(node.as_all_nodes(), long_timeout()).await;
    let client = Client::with_router(router.address.into(), short_timeout());
    let mut session = Session::default();
    let (result, ()) = tokio::join!(client.put(&mut session, "k", "v", Quorum), async {
        while node.requests().is_empty() {
            tokio::task::yield_now().await;
        }
        drop(router);
    });
    assert_matches!(result, Err(Error::OutcomeUnknown { .. }));
}

#[tokio::test]
async fn a_write_that_a_router_reports_as_refused_was_not_executed() {
    let router = FakeNode::replying(0, [Refusal::Busy.into()]).await;
    let client = Client::with_router(router.address.into(), short_timeout());
    let written = client.put(&mut Session::default(), "k", "v", Quorum).await;
    let error = written.unwrap_err();
    assert_matches!(error, Error::Unavailable { .. });
}

/// The leader has stepped down before the write was decided. Its fate can be asked for later.
#[tokio::test]
async fn a_router_names_the_entry_of_a_write_that_is_in_doubt() {
    let named = id(1, 5);
    let router = FakeNode::replying(0, [Reply::Unknown { at: named }]).await;
    let client = Client::with_router(router.address.into(), long_timeout());
    let written = client.put(&mut Session::default(), "k", "v", Quorum).await;
    assert_matches!(written, Err(Error::OutcomeUnknown { at: Some(at), .. }) if at == named);
}

#[tokio::test]
async fn a_write_with_an_id_is_sent_again_after_the_router_has_died() {
    let router = FakeNode::start(0, |_, before| match before {
        0 => Reaction::Close,
        _ => Reaction::Reply(written(1, 5)),
    })
    .await;
    let client = Client::with_router(router.address.into(), long_timeout());
    let put = client.put(&mut Session::default(), "k", "v", Quorum).await;
    assert_eq!(put.unwrap().at, id(1, 5));
    let requests = router.requests();
    assert_eq!(requests[0], requests[1]);
}

/// The router dies after it has got the write. The next one, or its nodes, cannot know what the first has done.
#[tokio::test]
async fn a_write_stays_in_doubt_whatever_a_later_attempt_is_answered() {
    let failed = |error| Reaction::Other(ClientReply::Failed(error));
    let unknown = move || {
        let attempts = "n0: it was silent".to_owned();
        failed(Error::OutcomeUnknown { attempts, at: None })
    };
    let replies: [fn() -> Reaction; 4] = [
        || {
            Reaction::Other(ClientReply::Failed(Error::PermissionDenied {
                needed: Role::Write,
            }))
        },
        || Reaction::Other(ClientReply::Failed(Error::Invalid("another release".into()))),
        || Reaction::Reply(Reply::ClientExpired),
        || Reaction::Reply(Reply::Unknown { at: id(1, 5) }),
    ];
    for (reply, is_silent) in replies
        .into_iter()
        .flat_map(|reply| [(reply, true), (reply, false)])
    {
        let router = FakeNode::start(0, move |_, before| match before {
            0 if is_silent => Reaction::Close,
            0 => unknown(),
            _ => reply(),
        })
        .await;
        let client = Client::with_router(router.address.into(), long_timeout());
        let written = client.put(&mut Session::default(), "k", "v", Quorum).await;
        let error = written.unwrap_err();
        assert_matches!(error, Error::OutcomeUnknown { at: None, .. });
    }
}
