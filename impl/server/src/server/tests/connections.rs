//! Invalid bytes close their connection, and change nothing else.

use super::{CLUSTER, Cluster, P, closed, connect, framed, guarded};
use crate::server::{ConnectionBounds, ConnectionError, ServerConfig};
use katakv_core::{
    AckLevel, Entry, EntryId, Epoch, EpochHistory, Index, Message, NodeId, Partition, Payload, Snapshot,
    SnapshotData,
};
use katakv_listener::admission::Admission;
use katakv_listener::capacity::Capacity;
use katakv_listener::capacity::counters::BoundCounters;
use katakv_listener::closing::Closing;
use katakv_listener::handle::ConnectionHandle;
use katakv_node::inbox::Inbox;
use katakv_node::peer_connection::PeerConnection;
use katakv_node::service::connection::{self, Shared};
use katakv_node::service::peer::InboundPeers;
use katakv_node::snapshots;
use katakv_node::upgrade::Upgrade;
use katakv_policy::bootstrap::Origin;
use katakv_wire::stream::Socket;
use katakv_wire::wire::frame::FrameError;
use katakv_wire::wire::greeting::{BOOTSTRAPS, Greeting, SPOKEN, UPGRADES};
use katakv_wire::wire::{
    ClientFrame, ClientRequest, ClusterId, Hello, Introduction, Items, NodeFrame, PeerFrame, PeerNews,
    SnapshotFrame, SnapshotPart, frame,
};
use std::assert_matches;
use std::sync::Arc;
use tokio::io::AsyncWriteExt;
use tokio::net::UnixStream;

const KEY: &str = "k";

/// Opens a connection, sends `bytes`, and waits until the node closes it. Then checks that the node still
/// answers.
async fn assert_closed(cluster: &Cluster, bytes: &[u8]) {
    let mut stream = connect(cluster.addrs[0]).await;
    // The node may close before it has read all bytes.
    let _ = stream.get_mut().write_all(bytes).await;
    closed(&mut stream).await;
    guarded(async { cluster.client(0).await.status().await }).await;
}

fn client_hello() -> Vec<u8> {
    framed(&Hello::Client)
}

/// Of a peer that wants to reach the first node.
pub(super) fn peer_hello(cluster: ClusterId, from: u8) -> Vec<u8> {
    hello(cluster, from, 0)
}

pub(super) fn greeting(greeting: Greeting) -> Vec<u8> {
    let mut bytes = Vec::new();
    frame::encode_as(UPGRADES, &mut bytes, &greeting);
    bytes
}

/// How the connection of a peer begins, in a cluster that [`Cluster::start_former`] has started.
fn hello(cluster: ClusterId, from: u8, to: u8) -> Vec<u8> {
    let [from, to] = [from, to].map(NodeId);
    let introduction = Introduction {
        origin: Origin::unnamed(),
        has_changed: false,
    };
    let mut bytes = greeting(Greeting::OWN);
    frame::encode(&mut bytes, &Hello::Peer { cluster, from, to });
    frame::encode_as(BOOTSTRAPS, &mut bytes, &PeerNews::Introduction(introduction));
    bytes
}

/// What peer 1 sends for a message.
fn message(partition: Partition, message: Message) -> Vec<u8> {
    let frame = NodeFrame::Message(PeerFrame::new(partition, message));
    [peer_hello(CLUSTER, 1), framed(&frame)].concat()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bytes_that_are_not_a_frame_close_the_connection() {
    let cluster = Cluster::start_former().await;
    let status = framed(&ClientFrame {
        id: 1,
        cluster: None,
        token: None,
        request: ClientRequest::Status,
        span: None,
    });
    let mut unknown_version = status.clone();
    unknown_version[4] = SPOKEN.newest.0 + 1;
    let mut trailing_byte = status.clone();
    trailing_byte[0] += 1;
    trailing_byte.push(0);
    let too_large = (frame::FRAME_BYTES_MAX as u32 + 1).to_le_bytes();
    for hello in [vec![], client_hello(), peer_hello(CLUSTER, 1)] {
        for bytes in [
            &b"GET / HTTP/1.1\r\n\r\n"[..],
            &[0; 4],
            &[0xff; 64],
            &unknown_version,
            &too_large,
        ] {
            assert_closed(&cluster, &[&hello[..], bytes].concat()).await;
        }
    }
    assert_closed(&cluster, &[client_hello(), trailing_byte].concat()).await;
    // The longest frame of a peer is too long for a hello and for a client.
    let longest = (frame::FRAME_BYTES_MAX as u32).to_le_bytes();
    assert_closed(&cluster, &longest).await;
    assert_closed(&cluster, &[&client_hello()[..], &longest].concat()).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_connection_without_a_valid_hello_is_closed() {
    let cluster = Cluster::start_former().await;
    let other = ClusterId(1);
    let vote = NodeFrame::Message(PeerFrame::new(P, Message::Vote { epoch: Epoch(1) }));
    // Node 3 does not exist, and node 0 is the node itself. The last connection sends nothing for too long.
    for hello in [
        peer_hello(other, 1),
        [peer_hello(CLUSTER, 3), framed(&vote)].concat(),
        peer_hello(CLUSTER, 0),
        vec![],
    ] {
        assert_closed(&cluster, &hello).await;
    }
    cluster.stop_all().await;
}

/// Its addresses are out of order. It would take what this node has stored for what another one has, and two clusters
/// would replicate into each other.
#[tokio::test]
async fn a_peer_that_wants_to_reach_another_node_or_cluster_is_refused() {
    let shared = node_with(ConnectionBounds::default(), Inbox::new(1).0);
    let ended = serve_bytes(Arc::clone(&shared), &hello(CLUSTER, 1, 2)).await;
    assert_matches!(ended, Err(ConnectionError::WrongNode { .. }));
    let ended = serve_bytes(shared, &peer_hello(ClusterId(1), 1)).await;
    assert_matches!(ended, Err(ConnectionError::WrongCluster { .. }));
}

/// Serves a connection that sends `bytes` and ends.
async fn serve_bytes(shared: Arc<Shared>, bytes: &[u8]) -> Result<(), ConnectionError> {
    let connection = Arc::new(ConnectionHandle::new(([127, 0, 0, 1], 1).into()));
    let place = shared.capacity.places.enter(&connection).unwrap();
    let (mut peer, socket) = UnixStream::pair().unwrap();
    peer.write_all(bytes).await.unwrap();
    peer.shutdown().await.unwrap();
    guarded(connection::serve(Socket::Unix(socket), connection, place, shared)).await
}

/// It would name data in this node's store that the peer has never sent.
#[tokio::test]
async fn a_peer_that_sends_a_snapshot_as_a_message_is_refused() {
    let shared = node_with(ConnectionBounds::default(), Inbox::new(1).0);
    let snapshot = Snapshot {
        epoch_history: EpochHistory::default(),
        state: SnapshotData::Stored(1),
    };
    let epoch = Epoch(1);
    let ended = serve_bytes(shared, &message(P, Message::Snapshot { epoch, snapshot })).await;
    assert_matches!(ended, Err(ConnectionError::Limit(_)));
}

/// The node could not tell whether the message is of its own history.
#[tokio::test]
async fn a_peer_that_does_not_greet_or_introduce_itself_is_refused() {
    let shared = node_with(ConnectionBounds::default(), Inbox::new(1).0);
    let (cluster, from, to) = (CLUSTER, NodeId(1), NodeId(0));
    let vote = NodeFrame::Message(PeerFrame::new(P, Message::Vote { epoch: Epoch(1) }));
    let bytes = [framed(&Hello::Peer { cluster, from, to }), framed(&vote)].concat();
    let ended = serve_bytes(Arc::clone(&shared), &bytes).await;
    assert_matches!(ended, Err(ConnectionError::Frame(FrameError::NoGreeting)));
    let ended = serve_bytes(shared, &[greeting(Greeting::OWN), bytes].concat()).await;
    assert_matches!(ended, Err(ConnectionError::NoIntroduction));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invalid_peer_message_closes_the_connection_and_changes_nothing() {
    let mut cluster = Cluster::start_former().await;
    // Otherwise the real peer would connect again, and that would close these connections, too.
    cluster.stop(1).await;
    let (epoch, partition) = (Epoch(1), Partition::of_key(KEY.as_bytes()));
    let entry = |epoch, index| Entry {
        id: EntryId::new(Epoch(epoch), Index(index)),
        payload: Payload::Barrier,
    };
    let append = |entries: Vec<Entry>| Message::Append {
        epoch,
        prev: EntryId::ZERO,
        commit: Index(0),
        entries: entries.into(),
        durable: Index::ZERO,
    };
    let mut epoch_history = EpochHistory::default();
    epoch_history.append(EntryId::new(epoch, Index(1)));
    let snapshot = Snapshot {
        epoch_history: epoch_history.clone(),
        state: SnapshotData::Stored(1),
    };
    let snapshot_part = |part| {
        framed(&NodeFrame::Snapshot(SnapshotFrame {
            partition,
            transfer: 1,
            part,
        }))
    };
    let page = SnapshotPart::Page {
        number: 1,
        items: Items::from_iter([("an unknown kind of row".into(), "v".into())]),
        is_last: false,
    };
    let invalid_page = [
        peer_hello(CLUSTER, 1),
        snapshot_part(SnapshotPart::Begin { epoch, epoch_history }),
        snapshot_part(page),
    ];
    // Few bytes on the way, and much more in memory.
    let empty_rows = SnapshotPart::Page {
        number: 1,
        items: Items::from_iter(vec![Default::default(); 600_000]),
        is_last: false,
    };
    let too_large = append((1..=70_000).map(|index| entry(1, index)).collect());
    let last_epoch = Epoch(u64::MAX);
    for bytes in [
        message(Partition(10), Message::Vote { epoch }),
        message(partition, Message::Vote { epoch: last_epoch }),
        message(partition, Message::Snapshot { epoch, snapshot }),
        message(partition, append(vec![entry(1, 2)])),
        message(partition, append(vec![entry(2, 1)])),
        message(partition, too_large),
        invalid_page.concat(),
        [peer_hello(CLUSTER, 1), snapshot_part(empty_rows)].concat(),
    ] {
        assert_closed(&cluster, &bytes).await;
    }
    cluster.restart(1).await;
    cluster.put(KEY, "v", AckLevel::All).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_newer_connection_of_a_peer_replaces_the_older_one() {
    let cluster = Cluster::start_former().await;
    let [mut older, mut newer] = [connect(cluster.addrs[0]).await, connect(cluster.addrs[0]).await];
    for stream in [&mut older, &mut newer] {
        let hello = peer_hello(CLUSTER, 1);
        stream.get_mut().write_all(&hello).await.unwrap();
    }
    // The one that the node sees last stays. The real peer connects again.
    tokio::select! {
        () = closed(&mut older) => {}
        () = closed(&mut newer) => {}
    }
    cluster.leader(Partition(0)).await;
    cluster.stop_all().await;
}

/// What the connections of the first node share. Nothing else of it runs.
pub(super) fn node_with(connections: ConnectionBounds, inbox: Inbox) -> Arc<Shared> {
    let nobody = ([127, 0, 0, 1], 1).into();
    let capacity = Capacity::new(connections, BoundCounters::default());
    Arc::new(Shared {
        config: ServerConfig::new(CLUSTER, NodeId(0), [nobody; 3], "nowhere".into()),
        credentials: None,
        inbox,
        snapshots: snapshots::channels().0,
        disk_space: Default::default(),
        capacity: Arc::new(capacity),
        admission: Admission::default(),
        peers: InboundPeers::default(),
        health: Arc::default(),
        peer_connections: [Arc::new(PeerConnection::new(NodeId(1)))].into_iter().collect(),
        cluster: katakv_client::client::Cluster::new([nobody; 3], Default::default()),
        upgrade: Upgrade::fixed_at(SPOKEN.newest),
        closing: Closing::default(),
    })
}
