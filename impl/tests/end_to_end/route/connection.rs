//! One connection: replies come in any order, and each reaches its own request.

use crate::support::proxy::proxy;
use crate::{TEST_TIMEOUT, id, k, long_timeout, short_timeout};
use katakv::Address;
use katakv::client::{CallError, Cluster, Connection, IN_FLIGHT_MAX};
use katakv_core::{NodeId, Reply, RequestBody};
use katakv_testkit::fake_node::{CLUSTER, FakeNode, Reaction};
use katakv_wire::wire::{
    ClientFrame, ClientReply, ClientRequest, Error, Hello, Response, ServerFrame, Wait, frame,
};
use std::assert_matches;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, UnixListener};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::timeout;

fn read_of(key: &str) -> ClientRequest {
    ClientRequest::for_key(key.as_bytes(), RequestBody::StaleRead { key: key.into() })
}

/// Replies with the key as the value.
fn echo(request: &RequestBody) -> Reply {
    Reply::Value {
        value: request.keys().next().cloned(),
        version: Some(id(1, 1)),
        expires_ms: None,
        at: id(1, 1),
    }
}

/// The frame with the reply to the request `id`.
fn reply_frame(id: u64, request: &RequestBody) -> ServerFrame {
    let reply = ClientReply::Partition(Response {
        cluster: CLUSTER,
        bootstrap: None,
        node: NodeId(0),
        reply: echo(request),
    });
    ServerFrame { id, reply }
}

/// Starts so many calls at the same time.
fn start_calls(
    connection: &Arc<Connection>,
    count: usize,
) -> Vec<JoinHandle<Result<ClientReply, CallError>>> {
    let call = |call: usize| {
        let connection = connection.clone();
        tokio::spawn(async move {
            connection
                .call(None, read_of(&call.to_string()), TEST_TIMEOUT)
                .await
        })
    };
    (0..count).map(call).collect()
}

#[tokio::test]
async fn replies_in_reverse_order_reach_their_requests() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let node = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let hello: Option<Hello> = frame::read(&mut stream).await.unwrap();
        assert_eq!(hello, Some(Hello::Client));
        let mut requests = Vec::new();
        while requests.len() < 10 {
            requests.push(frame::read::<ClientFrame>(&mut stream).await.unwrap().unwrap());
        }
        let mut bytes = Vec::new();
        for ClientFrame { id, request, .. } in requests.iter().rev() {
            let ClientRequest::Partition { body, .. } = request else {
                panic!("{request:?}");
            };
            frame::encode(&mut bytes, &reply_frame(*id, body));
        }
        stream.write_all(&bytes).await.unwrap();
        // Until the client closes.
        let _ = frame::read::<ClientFrame>(&mut stream).await;
    });
    let connection = Arc::new(Connection::open(address).await.unwrap());
    for (call, reply) in start_calls(&connection, 10).into_iter().enumerate() {
        let ClientReply::Partition(Response { reply, .. }) = reply.await.unwrap().unwrap() else {
            panic!("not the reply of a replica");
        };
        let key = call.to_string().as_str().into();
        assert_eq!(reply, echo(&RequestBody::StaleRead { key }));
    }
    drop(connection);
    node.await.unwrap();
}

#[tokio::test]
async fn calls_beyond_the_limit_wait() {
    let node = FakeNode::start(0, |request, _| Reaction::Reply(echo(request))).await;
    let connection = Arc::new(Connection::open(node.address).await.unwrap());
    for call in start_calls(&connection, 3 * IN_FLIGHT_MAX) {
        call.await.unwrap().unwrap();
    }
}

#[tokio::test]
async fn a_late_reply_is_ignored() {
    let node = FakeNode::start(0, |request, count| match count {
        0 => Reaction::Silence,
        // The reply to the first request, long after it was cancelled, and the one to this request.
        1 => {
            let mut bytes = Vec::new();
            for id in [0, 1] {
                frame::encode(&mut bytes, &reply_frame(id, request));
            }
            Reaction::Raw(bytes)
        }
        _ => Reaction::Reply(echo(request)),
    })
    .await;
    let connection = Arc::new(Connection::open(node.address).await.unwrap());
    let cancelled = tokio::spawn({
        let connection = connection.clone();
        async move { connection.call(None, read_of("0"), TEST_TIMEOUT).await }
    });
    while node.requests().is_empty() {
        tokio::task::yield_now().await;
    }
    cancelled.abort();
    assert!(cancelled.await.unwrap_err().is_cancelled());
    connection.call(None, read_of("1"), TEST_TIMEOUT).await.unwrap();
    connection.call(None, read_of("2"), TEST_TIMEOUT).await.unwrap();
}

#[tokio::test]
async fn a_reply_without_a_request_breaks_the_connection() {
    let node = FakeNode::start(0, |_, _| {
        let mut bytes = Vec::new();
        let reply = ClientReply::Failed(Error::Invalid(String::new()));
        frame::encode(&mut bytes, &ServerFrame { id: 77, reply });
        Reaction::Raw(bytes)
    })
    .await;
    let connection = Connection::open(node.address).await.unwrap();
    let error = connection
        .call(None, read_of("0"), TEST_TIMEOUT)
        .await
        .unwrap_err();
    assert!(
        error.maybe_applied() && error.to_string().contains("77"),
        "{error}"
    );
    // Later requests are not sent.
    assert!(!connection.is_open());
    let error = connection
        .call(None, read_of("1"), TEST_TIMEOUT)
        .await
        .unwrap_err();
    assert!(
        !error.maybe_applied() && error.to_string().contains("77"),
        "{error}"
    );
}

#[tokio::test]
async fn a_request_that_fits_into_no_frame_is_not_sent_and_the_others_are() {
    let node = FakeNode::start(0, |request, _| Reaction::Reply(echo(request))).await;
    let connection = Connection::open(node.address).await.unwrap();
    let too_large = "k".repeat(frame::FRAME_BYTES_MAX);
    let error = connection.call(None, read_of(&too_large), TEST_TIMEOUT).await;
    assert_matches!(error, Err(CallError::TooLarge { .. }));
    connection.call(None, read_of("k"), TEST_TIMEOUT).await.unwrap();
    assert_eq!(node.requests().len(), 1);
}

/// Its caller has reported that it was not executed.
#[tokio::test]
async fn a_request_that_was_given_up_while_it_waited_is_not_sent_later() {
    let dir = tempfile::tempdir().unwrap();
    let socket = dir.path().join("node.sock");
    let listener = UnixListener::bind(&socket).unwrap();
    let connection = Arc::new(Connection::open(Address::Unix(socket)).await.unwrap());
    let (mut stream, _) = listener.accept().await.unwrap();
    let hello: Option<Hello> = frame::read(&mut stream).await.unwrap();
    assert_eq!(hello, Some(Hello::Client));
    let call = |key: String| {
        let connection = connection.clone();
        tokio::spawn(async move { connection.call(None, read_of(&key), TEST_TIMEOUT).await })
    };
    // The socket takes only a part of it, so the others wait.
    let large = "k".repeat(4 << 20);
    let _large = call(large.clone());
    let begin = [stream.read_u8().await.unwrap()];
    let within = Duration::from_millis(1);
    let given_up = connection.call(None, read_of("given up"), within).await;
    assert_matches!(given_up, Err(CallError::TimedOut { sent: false, .. }));
    let _later = call("later".to_owned());
    let mut stream = begin.as_slice().chain(stream);
    for key in [large.as_str(), "later"] {
        let sent: Option<ClientFrame> = frame::read(&mut stream).await.unwrap();
        let request = sent.unwrap().request;
        assert!(request == read_of(key), "it is not that for {key:.9}");
    }
}

/// The other end may be gone without a word.
#[tokio::test]
async fn a_connection_that_leaves_a_request_unanswered_is_not_used_again() {
    let node = FakeNode::start(0, |request, _| Reaction::Reply(echo(request))).await;
    let (connections, mut tasks) = (Arc::new(AtomicUsize::new(0)), JoinSet::new());
    let address = proxy(node.address, &mut tasks, move |mut client, mut server| {
        let is_first = connections.fetch_add(1, SeqCst) == 0;
        async move {
            if is_first {
                return pending().await;
            }
            let _ = copy_bidirectional(&mut client, &mut server).await;
        }
    })
    .await;
    let cluster = Cluster::new([address; 3], short_timeout());
    assert!(cluster.call(NodeId(0), read_of("k")).await.is_err());
    let answered = async { while cluster.call(NodeId(0), read_of("k")).await.is_err() {} };
    timeout(TEST_TIMEOUT, answered).await.unwrap();
}

#[tokio::test]
async fn beside_a_full_connection_there_is_another_one() {
    let node = FakeNode::start(0, |request, before| match before {
        0..IN_FLIGHT_MAX => Reaction::Silence,
        _ => Reaction::Reply(echo(request)),
    })
    .await;
    let cluster = Cluster::new([node.address; 3], long_timeout());
    let mut waiting = JoinSet::new();
    for count in 1..=IN_FLIGHT_MAX {
        let cluster = cluster.clone();
        waiting.spawn(async move { cluster.call(NodeId(0), read_of("waits")).await });
        while node.requests().len() < count {
            tokio::task::yield_now().await;
        }
    }
    cluster.call(NodeId(0), read_of("k")).await.unwrap();
    assert!(waiting.try_join_next().is_none(), "it has waited for the others");
}

#[tokio::test]
async fn however_many_reads_wait_at_a_node_there_is_room_for_others() {
    let node = FakeNode::start(0, |request, _| Reaction::ReplyUnlessWaiting(echo(request))).await;
    let cluster = Cluster::new([node.address; 3], long_timeout());
    let (key, seen) = ("k".into(), id(1, 1));
    let read = ClientRequest::Partition {
        partition: k(),
        body: RequestBody::Read { key, seen },
        wait: Wait::UpTo(20),
    };
    // Twice as many as there is room for on 16 connections.
    let mut reads = JoinSet::new();
    for _ in 0..32 * IN_FLIGHT_MAX {
        let (cluster, read) = (cluster.clone(), read.clone());
        reads.spawn(async move { cluster.call(NodeId(0), read).await });
    }
    // Those on 8 connections wait. The node is not asked to let the others wait.
    for _ in 0..24 * IN_FLIGHT_MAX {
        reads.join_next().await.unwrap().unwrap().unwrap();
    }
    for other in [read, read_of("k")] {
        cluster.call(NodeId(0), other).await.unwrap();
    }
    assert!(reads.try_join_next().is_none(), "it has waited for the others");
}

#[tokio::test]
async fn a_dropped_connection_closes_in_both_directions() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let connection = Connection::open(listener.local_addr().unwrap()).await.unwrap();
    // The other end stays, and says nothing.
    let _node = listener.accept().await.unwrap();
    drop(connection);
    let runtime = tokio::runtime::Handle::current().metrics();
    for _ in 0..100 {
        tokio::task::yield_now().await;
    }
    assert_eq!(runtime.num_alive_tasks(), 0);
}
