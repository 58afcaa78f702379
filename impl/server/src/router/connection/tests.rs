//! Clients of a router whose node is overloaded. All connections are in memory, and the clock is that of the test.

use super::*;
use katakv_client::client::ClientOptions;
use katakv_core::{EntryId, NodeId, Refusal, Reply, RequestBody};
use katakv_listener::bounds::STOP_PATIENCE;
use katakv_listener::capacity::ConnectionBounds;
use katakv_listener::capacity::counters::BoundCounters;
use katakv_wire::Address;
use katakv_wire::placement::Nodes;
use katakv_wire::wire::Hello;
use katakv_wire::wire::{ClientRequest, ClusterId, Response, ServerFrame, frame};
use std::assert_matches;
use tokio::io::{AsyncWriteExt, DuplexStream, duplex};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

const READ_TAKES: Duration = Duration::from_millis(400);
const TIMEOUT: Duration = Duration::from_secs(8);
const LARGE: usize = 1 << 20;

/// A node that has room for so many reads at a time, and refuses further ones.
#[derive(Clone)]
struct SlowNode {
    room: Arc<Semaphore>,
    reply: ClientReply,
}

impl Service for SlowNode {
    const IN_FLIGHT_MAX: usize = IN_FLIGHT_MAX;

    fn handle(&self, _: ClientFrame, _: Vec<Share>, permit: ReplyPermit, tasks: &mut JoinSet<()>) {
        let room = Arc::clone(&self.room).try_acquire_owned();
        let reply = self.reply.clone();
        tasks.spawn(async move {
            if room.is_err() {
                return permit.send(response(Refusal::Busy.into()), busy_reply);
            }
            sleep(READ_TAKES).await;
            permit.send(reply, busy_reply);
        });
    }

    fn closing(&self) -> impl Future<Output = ()> + Send {
        std::future::pending()
    }
}

impl SlowNode {
    async fn serve(self, socket: Socket) -> Result<(), ConnectionError> {
        let (connection, capacity) = (from_host(0), capacity());
        let place = capacity.places.enter(&connection).unwrap();
        let Opened { reader, writer, .. } = opening::open(socket, None, &connection).await?.unwrap();
        exchange::serve((reader, writer), &connection, place, &capacity, &self).await
    }
}

fn response(reply: Reply) -> ClientReply {
    let (cluster, node) = (ClusterId(1), NodeId(0));
    ClientReply::Partition(Response {
        cluster,
        bootstrap: None,
        node,
        reply,
    })
}

fn value(bytes: usize) -> ClientReply {
    response(Reply::Value {
        value: Some(vec![0; bytes].into()),
        version: None,
        expires_ms: None,
        at: EntryId::ZERO,
    })
}

fn from_host(host: u8) -> Arc<ConnectionHandle> {
    Arc::new(ConnectionHandle::new(([10, 0, 0, host], 1).into()))
}

fn capacity() -> Capacity {
    Capacity::new(ConnectionBounds::default(), BoundCounters::default())
}

/// A router of one [`SlowNode`], and the room of that node. The other two nodes are down.
fn router(room: usize, value_bytes: usize) -> (Arc<Shared>, Arc<Semaphore>) {
    let nowhere = [0, 1, 2].map(|node| Address::Unix(format!("/dev/null/{node}").into()));
    let options = ClientOptions {
        timeout: TIMEOUT,
        ..ClientOptions::default()
    };
    let cluster = Cluster::new(Nodes::new(nowhere.into(), None).unwrap(), options);
    let acceptor = cluster.connect_in_process(NodeId(0));
    let room = Arc::new(Semaphore::new(room));
    let node = SlowNode {
        room: Arc::clone(&room),
        reply: value(value_bytes),
    };
    tokio::spawn(async move {
        loop {
            tokio::spawn(node.clone().serve(acceptor.accept().await));
        }
    });
    (
        Arc::new(Shared::new(
            Arc::new(cluster),
            Arc::new(capacity()),
            Closing::default(),
        )),
        room,
    )
}

/// Connects from `host`, and sends `count` reads at once.
async fn send_reads(router: &Arc<Shared>, host: u8, count: usize) -> DuplexStream {
    let ((mut client, server), connection) = (duplex(LARGE), from_host(host));
    let place = router.capacity.places.enter(&connection).unwrap();
    let socket = Socket::InProcess(server);
    tokio::spawn(serve(socket, None, connection, place, Arc::clone(router)));
    let mut bytes = Vec::new();
    frame::encode(&mut bytes, &Hello::Client);
    for id in 0..count as u64 {
        let read = ClientFrame {
            id,
            cluster: None,
            token: None,
            request: ClientRequest::for_key(b"k", RequestBody::LinearizableRead { key: "k".into() }),
            span: None,
        };
        frame::encode(&mut bytes, &read);
    }
    client.write_all(&bytes).await.unwrap();
    client
}

async fn next_reply(client: &mut DuplexStream) -> ClientReply {
    frame::read::<ServerFrame>(client).await.unwrap().unwrap().reply
}

async fn assert_values(client: &mut DuplexStream, count: usize, bytes: usize) {
    let expected = value(bytes);
    for read in 0..count {
        assert!(next_reply(client).await == expected, "read {read} has failed");
    }
}

#[tokio::test(start_paused = true)]
async fn the_backlog_of_one_address_leaves_room_at_the_node_for_another() {
    let (router, _) = router(32, LARGE);
    for _ in 0..3 {
        let mut greedy = send_reads(&router, 1, IN_FLIGHT_MAX).await;
        tokio::spawn(async move { tokio::io::copy(&mut greedy, &mut tokio::io::sink()).await });
    }
    sleep(Duration::from_secs(2)).await;
    for _ in 0..5 {
        let began = Instant::now();
        assert_values(&mut send_reads(&router, 2, 1).await, 1, LARGE).await;
        assert_eq!(began.elapsed(), READ_TAKES, "the node has refused it");
    }
}

#[tokio::test(start_paused = true)]
async fn each_read_of_a_backlog_gets_its_value() {
    let (router, _) = router(32, LARGE);
    assert_values(&mut send_reads(&router, 1, 220).await, 220, LARGE).await;
}

#[tokio::test(start_paused = true)]
async fn reads_that_a_node_has_room_for_go_on_together_after_a_pause() {
    for bytes in [16, 32 << 10, 400 << 10] {
        let (router, room) = router(IN_FLIGHT_MAX, bytes);
        let mut earlier = send_reads(&router, 1, 20).await;
        assert_values(&mut earlier, 20, bytes).await;
        let pause = room.acquire_many(IN_FLIGHT_MAX as u32).await;
        let mut client = send_reads(&router, 1, IN_FLIGHT_MAX).await;
        sleep(Duration::from_secs(3)).await;
        drop(pause);
        let resumed = Instant::now();
        assert_values(&mut client, IN_FLIGHT_MAX, bytes).await;
        assert!(resumed.elapsed() < 2 * READ_TAKES, "{:?}", resumed.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn a_backlog_ends_at_the_deadline_of_its_reads() {
    let (router, room) = router(20, LARGE);
    let mut earlier = send_reads(&router, 1, 20).await;
    assert_values(&mut earlier, 20, LARGE).await;
    room.close();
    let began = Instant::now();
    let mut client = send_reads(&router, 1, 200).await;
    for _ in 0..200 {
        let reply = next_reply(&mut client).await;
        assert_matches!(reply, ClientReply::Failed(Error::Unavailable { .. }));
        assert_eq!(began.elapsed(), TIMEOUT);
    }
}

#[tokio::test(start_paused = true)]
async fn a_router_that_stops_answers_what_it_has_begun_and_waits_briefly_for_the_client_to_close() {
    let (router, _) = router(2, 16);
    let mut client = send_reads(&router, 1, 2).await;
    sleep(READ_TAKES / 2).await;
    router.closing.begin();
    assert_values(&mut client, 2, 16).await;
    assert_eq!(next_reply(&mut client).await, ClientReply::GoAway);
    // On a slow link the replies are still on their way, however silent the client is.
    let began = Instant::now();
    assert_matches!(frame::read::<ServerFrame>(&mut client).await, Ok(None));
    assert_eq!(began.elapsed(), STOP_PATIENCE);
}

#[tokio::test(start_paused = true)]
async fn a_router_that_stops_does_not_wait_for_a_client_that_does_not_read() {
    let (router, _) = router(4, LARGE - 100);
    let _client = send_reads(&router, 1, 4).await;
    sleep(2 * READ_TAKES).await;
    let connections = || Arc::strong_count(&router) - 1;
    assert_ne!(connections(), 0);
    router.closing.begin();
    sleep(STOP_PATIENCE + READ_TAKES).await;
    assert_eq!(connections(), 0);
}
