//! One worker without sockets. A test gives it events, plays its followers, and moves its clock.

mod backpressure;
mod damage;
mod failover;
mod health;
mod idle;
mod leadership;
mod maintenance;
mod moves;
mod requests;
mod takeovers;

use super::start::{WorkerContext, open};
use super::*;
use crate::config::ServerConfig;
use crate::inbox::Inbox;
use crate::peer_connection::PeerConnection;
use crate::reply_slot::ReplySlot;
use crate::snapshots;
use katakv_core::Refusal;
use katakv_core::{
    AckLevel, Bytes, Entry, EntryId, Epoch, Index, Log, Message, NodeId, Op, Payload, Reply, RequestBody,
    Timer,
};
use katakv_listener::handle::ConnectionHandle;
use katakv_listener::replies::ReplyPermit;
use katakv_wire::wire::{ClientReply, ClientRequest, ClusterId, PeerFrame, Wait};
use std::assert_matches;
use std::net::SocketAddr;
use std::time::Duration;
use tempfile::TempDir;
use tokio::sync::Semaphore;
use tokio::time::{advance, timeout};

const P: Partition = Partition(3);
const FOLLOWERS: [NodeId; 2] = [NodeId(1), NodeId(2)];
const NEVER: Duration = Duration::from_secs(3600);

/// The only worker of n0.
struct SingleWorker {
    worker: Worker,
    scan_pages: UnboundedReceiver<scans::Page>,
    lock: crate::dir_lock::DirLock,
    data_dir: TempDir,
}

/// Takes the reply to one request, if it is there.
type Answer = Box<dyn FnMut() -> Option<ClientReply>>;

impl SingleWorker {
    /// It leads `P`. No other partition has a leader.
    async fn leading() -> SingleWorker {
        SingleWorker::leading_with(|_| {}).await
    }

    async fn leading_with(configure: fn(&mut ServerConfig)) -> SingleWorker {
        let data_dir = tempfile::tempdir().unwrap();
        let nodes = [SocketAddr::from(([127, 0, 0, 1], 1)); 3];
        let mut config = ServerConfig::new(ClusterId(7), NodeId(0), nodes, data_dir.path().to_owned());
        (config.timing.election_min, config.timing.election_max) = (NEVER, NEVER);
        (config.limits.recall_attempts, config.balance_after) = (0, None);
        configure(&mut config);
        let peers = FOLLOWERS.map(|peer| Arc::new(PeerConnection::connected(peer, false)));
        let peers = crate::peers::Peers::from_iter(peers);
        let disk_space = Arc::<DiskSpace>::default();
        let context = WorkerContext {
            health: Arc::new(Health::new(peers.clone(), Arc::clone(&disk_space))),
            peer_connections: peers,
            layout: katakv_wire::placement::KnownLayout::new(&config.nodes),
            metrics: Arc::default(),
            snapshots: snapshots::channels().0,
            disk_space,
        };
        let (inbox, events) = Inbox::new(1);
        let mut opened = open(config, &inbox, events, context).unwrap();
        let mut single = SingleWorker {
            worker: opened.workers.remove(0),
            scan_pages: opened.scan_pages,
            lock: opened.lock,
            data_dir,
        };
        single.lead(P).await;
        single
    }

    async fn lead(&mut self, partition: Partition) {
        self.win(partition).await;
        self.acknowledge(partition, &FOLLOWERS).await;
    }

    /// It is elected, and does not serve yet.
    async fn win(&mut self, partition: Partition) {
        let epoch = self.worker.driver.node(partition).epoch();
        self.input(partition, Input::Timeout(Timer::Election));
        for message in [Message::PreVoted { epoch }, Message::Vote { epoch: epoch.next() }] {
            let from = FOLLOWERS[0];
            self.input(partition, Input::Receive { from, message });
            self.sync(partition).await;
        }
    }

    fn iterate(&mut self, events: impl IntoIterator<Item = Event>) {
        assert!(self.worker.iterate(events.into_iter()).unwrap().is_continue());
    }

    fn input(&mut self, partition: Partition, input: Input) {
        self.worker.handle(partition, input).unwrap();
        self.iterate([]);
    }

    /// Waits until the WAL has synced all records of a partition.
    async fn sync(&mut self, partition: Partition) {
        while self.worker.driver.node(partition).records_in_flight() > 0 {
            let synced = self.worker.events.recv().await;
            self.iterate(synced);
        }
    }

    /// The leader and these followers have the whole log.
    async fn acknowledge(&mut self, partition: Partition, followers: &[NodeId]) {
        self.sync(partition).await;
        self.hear_from(partition, followers);
    }

    /// These followers have the whole log.
    fn hear_from(&mut self, partition: Partition, followers: &[NodeId]) {
        for from in followers.iter().copied() {
            let node = self.worker.driver.node(partition);
            let (epoch, matched) = (node.epoch(), node.log().last().index);
            let message = Message::Appended { epoch, matched };
            self.input(partition, Input::Receive { from, message });
        }
    }

    /// A write that both followers acknowledge.
    async fn write(&mut self, op: Op) {
        let partition = Partition::of_key(op.key());
        let (event, mut answer) = request(partition, write(op));
        self.iterate([event]);
        self.acknowledge(partition, &FOLLOWERS).await;
        assert_matches!(reply(&mut answer), Some(Reply::Written { .. }));
    }

    /// n1 leads `partition`, and sends these changes as committed entries.
    async fn append(&mut self, partition: Partition, ops: Vec<Op>) {
        let (epoch, prev) = (Epoch(1), self.worker.driver.node(partition).log().last());
        let entries = (1..).zip(ops).map(|(place, op)| Entry {
            id: EntryId::new(epoch, prev.index.plus(place)),
            payload: Payload::Op(op),
        });
        let entries: Vec<Entry> = entries.collect();
        let message = Message::Append {
            epoch,
            prev,
            commit: prev.index.plus(entries.len()),
            entries: entries.into(),
            durable: Index::ZERO,
        };
        self.iterate([from_peer(partition, message)]);
        self.sync(partition).await;
    }

    /// What it has sent to the first follower since the last call.
    fn sent(&self) -> Vec<PeerFrame> {
        self.worker.peer_connections.all()[0].take_messages()
    }
}

/// A message of the first follower.
fn from_peer(partition: Partition, message: Message) -> Event {
    on_connection(&new_connection(), partition, message)
}

fn new_connection() -> Arc<ConnectionHandle> {
    Arc::new(ConnectionHandle::new(([127, 0, 0, 1], 1).into()))
}

fn on_connection(connection: &Arc<ConnectionHandle>, partition: Partition, message: Message) -> Event {
    Event::Peer {
        from: FOLLOWERS[0],
        frame: PeerFrame::new(partition, message),
        starts: Default::default(),
        connection: Arc::clone(connection),
        permit: Arc::new(Semaphore::new(1)).try_acquire_owned().unwrap(),
    }
}

/// A key of a partition.
fn key(partition: Partition) -> Bytes {
    let mut keys = (0..).map(|number| Bytes::from(format!("key-{number}")));
    keys.find(|key| Partition::of_key(key) == partition).unwrap()
}

fn put(partition: Partition, value_bytes: usize) -> Op {
    let (key, value) = (key(partition), vec![7; value_bytes].into());
    Op::Put { key, value }
}

fn write(op: Op) -> RequestBody {
    let level = AckLevel::Quorum;
    RequestBody::Write { op, level }
}

fn read(partition: Partition, seen: EntryId) -> RequestBody {
    let key = key(partition);
    RequestBody::Read { key, seen }
}

/// A request that may wait for a second.
fn request(partition: Partition, body: RequestBody) -> (Event, Answer) {
    let wait = Wait::UpTo(1000);
    let request = ClientRequest::Partition {
        partition,
        body,
        wait,
    };
    client(request)
}

fn client(request: ClientRequest) -> (Event, Answer) {
    let (reply_slot, answer) = ReplySlot::alone();
    (Event::Client { request, reply_slot }, Box::new(answer))
}

/// A replica's reply, if it is there.
fn reply(answer: &mut Answer) -> Option<Reply> {
    match answer()? {
        ClientReply::Partition(response) => Some(response.reply),
        other => panic!("{other:?}"),
    }
}

/// The blocking jobs of scans and snapshots keep the store open, so a restart would find the store locked.
#[tokio::test(start_paused = true)]
async fn a_node_has_stopped_only_when_no_job_uses_its_store() {
    let single = SingleWorker::leading().await;
    let job = single.worker.driver.stores().staging().clone();
    drop(single.worker);
    let mut released = std::pin::pin!(single.lock.release());
    assert!(timeout(NEVER, &mut released).await.is_err());
    drop(job);
    assert!(timeout(NEVER, released).await.is_ok());
}
