//! When a node closes the connection of a client that has done nothing wrong, and what the client learns of it.

use super::connections::{node_with, peer_hello};
use super::{CLUSTER, Client, Cluster, bind, closed, connect, delete, guarded, write};
use crate::server::{ConnectionBounds, ConnectionError};
use katakv_core::AckLevel;
use katakv_listener::bounds::FRAME_TIMEOUT;
use katakv_listener::capacity::Place;
use katakv_listener::exchange::{self, Reader};
use katakv_listener::handle::ConnectionHandle;
use katakv_node::inbox::Inbox;
use katakv_node::service::client::NodeService;
use katakv_node::service::connection;
use katakv_wire::stream::{Socket, WriteHalf};
use katakv_wire::wire::{ClientReply, ClientRequest, frame};
use std::assert_matches;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::time::Instant;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_stops_sending_gets_its_replies() {
    let cluster = Cluster::start().await;
    let mut client = cluster.client(0).await;
    client.send_request(9, ClientRequest::Status).await;
    client.stream.get_mut().shutdown().await.unwrap();
    assert_eq!(client.receive().await.id, 9);
    closed(&mut client.stream).await;
    cluster.stop_all().await;
}

/// Connects until the node has a place, and asks for its status.
async fn connect_until_served(cluster: &Cluster) -> Client {
    loop {
        let mut client = cluster.client(0).await;
        client.send_request(1, ClientRequest::Status).await;
        match client.receive().await.reply {
            // Another connection has kept the place for too short a time.
            ClientReply::GoAway => tokio::time::sleep(Duration::from_millis(50)).await,
            reply => {
                assert_matches!(reply, ClientReply::Status(_));
                return client;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_idle_client_makes_room_and_gets_a_go_away() {
    let cluster = Cluster::start_with(|config| config.connections.max = 1).await;
    let mut idle = guarded(connect_until_served(&cluster)).await;
    let _other = guarded(connect_until_served(&cluster)).await;
    assert_eq!(idle.receive().await.reply, ClientReply::GoAway);
    drop(idle);
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_stops_sends_go_away() {
    let mut cluster = Cluster::start().await;
    let mut client = cluster.client(0).await;
    client.status().await;
    tokio::join!(cluster.stop(0), async move {
        assert_eq!(client.receive().await.reply, ClientReply::GoAway);
    });
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_client_may_pause_for_long_between_two_requests_and_not_within_one() {
    let shared = node_with(ConnectionBounds::default(), Inbox::new(1).0);
    let service = NodeService { shared: &shared };
    let mut begun = Vec::new();
    frame::encode(&mut begun, &"a request".repeat(100));
    begun.truncate(9);
    for (sent, expected) in [
        (&b""[..], shared.capacity.idle_timeout),
        (&begun[..1], FRAME_TIMEOUT),
        (&begun[..], FRAME_TIMEOUT),
    ] {
        let connection = Arc::new(ConnectionHandle::new(([127, 0, 0, 1], 1).into()));
        let place = shared.capacity.places.enter(&connection).unwrap();
        let (mut client, server) = tokio::io::duplex(1 << 10);
        client.write_all(sent).await.unwrap();
        let (reader, writer) = tokio::io::split(server);
        let halves = (Reader::new(Box::new(reader)), Box::new(writer) as WriteHalf);
        let since = Instant::now();
        let ended = exchange::serve(halves, &connection, place, &shared.capacity, &service).await;
        assert!(ended.is_err());
        assert_eq!(since.elapsed().as_secs(), expected.as_secs(), "{ended:?}");
    }
}

/// If the node only closed the connection, the client could not know that its write was not executed.
#[tokio::test]
async fn a_client_without_a_place_gets_a_go_away_and_its_requests_are_not_executed() {
    let listener = bind().await;
    let addr = listener.local_addr().unwrap();
    let (inbox, mut events) = Inbox::new(1);
    let shared = node_with(ConnectionBounds::default(), inbox);
    let capacity = Arc::clone(&shared.capacity);
    let serving = tokio::spawn(async move {
        let (stream, peer) = listener.accept().await.unwrap();
        let connection = Arc::new(ConnectionHandle::new(peer));
        let newcomers: Vec<_> = std::iter::repeat_with(|| Arc::new(ConnectionHandle::new(peer)))
            .take(ConnectionBounds::default().per_address_max)
            .collect();
        let _places: Vec<_> = newcomers
            .iter()
            .map(|newcomer| capacity.places.enter(newcomer))
            .collect();
        let place = capacity.places.enter(&connection).unwrap();
        assert!(matches!(place, Place::Arriving(_)));
        connection::serve(Socket::Tcp(Box::new(stream)), connection, place, shared).await
    });
    let mut client = Client::connect(addr).await;
    client.send_request(1, write(delete("k"), AckLevel::Quorum)).await;
    assert_eq!(client.receive().await.reply, ClientReply::GoAway);
    client.stream.get_mut().shutdown().await.unwrap();
    closed(&mut client.stream).await;
    let ended = guarded(serving).await.unwrap();
    assert_matches!(ended, Err(ConnectionError::TooManyConnections));
    assert!(events[0].try_recv().is_err(), "no request reached the worker");
}

#[tokio::test]
async fn a_peer_does_not_keep_the_place_of_a_client() {
    let listener = bind().await;
    let addr = listener.local_addr().unwrap();
    let (inbox, mut events) = Inbox::new(1);
    let connections = ConnectionBounds {
        max: 1,
        ..ConnectionBounds::default()
    };
    let shared = node_with(connections, inbox);
    let capacity = Arc::clone(&shared.capacity);
    let mut peer = connect(addr).await;
    peer.get_mut().write_all(&peer_hello(CLUSTER, 1)).await.unwrap();
    let (stream, from) = listener.accept().await.unwrap();
    let connection = Arc::new(ConnectionHandle::new(from));
    let place = capacity.places.enter(&connection).unwrap();
    let _serving = tokio::spawn(connection::serve(
        Socket::Tcp(Box::new(stream)),
        connection,
        place,
        shared,
    ));
    assert!(guarded(events[0].recv()).await.is_some(), "it has said who it is");
    let client = Arc::new(ConnectionHandle::new(from));
    assert!(matches!(capacity.places.enter(&client), Some(Place::Taken(_))));
}
