//! A node that speaks the wire protocol, and gives the replies that a test wants.

use katakv::client::{Client, ClientOptions};
use katakv_core::{
    Entry, EntryId, Epoch, EpochHistory, Index, LostRange, Membership, NodeId, Outcome, Partition, Refusal,
    Reply, RequestBody,
};
use katakv_wire::wire::{
    ClientFrame, ClientReply, ClientRequest, ClusterId, DiskUsage, Elections, Hello, PartitionStatus,
    QuarantinePage, Response, ServerFrame, Status, Wait, frame,
};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};

/// The cluster that fake nodes belong to.
pub const CLUSTER: ClusterId = ClusterId(0xfa4e);

/// The client id that a fake node gives to every client.
pub const CLIENT_ID: EntryId = EntryId {
    epoch: Epoch(1),
    index: Index(1),
};

fn id(epoch: u64, index: u64) -> EntryId {
    EntryId::new(Epoch(epoch), Index(index))
}

pub fn written(epoch: u64, index: u64) -> Reply {
    written_on(id(epoch, index), 2)
}

/// Acknowledges the write `at` with so many copies.
pub fn written_on(at: EntryId, copies: u8) -> Reply {
    let outcome = Outcome::Done;
    Reply::Written { at, copies, outcome }
}

pub fn value(epoch: u64, index: u64) -> Reply {
    let at = id(epoch, index);
    let (value, version) = (Some("v".into()), Some(at));
    Reply::Value {
        value,
        version,
        expires_ms: None,
        at,
    }
}

pub fn not_leader(leader: Option<u8>) -> Reply {
    let leader = leader.map(NodeId);
    Refusal::NotLeader { leader }.into()
}

pub fn lost(epoch: u64, first: u64, last: u64) -> LostRange {
    let (epoch, first, last) = (Epoch(epoch), Index(first), Index(last));
    LostRange { epoch, first, last }
}

/// What a fake node does with a request.
pub enum Reaction {
    /// Sends the reply of a replica.
    Reply(Reply),
    /// Sends it only if the request does not ask it to wait.
    ReplyUnlessWaiting(Reply),
    /// Sends another reply.
    Other(ClientReply),
    /// Sends these bytes.
    Raw(Vec<u8>),
    /// Closes the connection.
    Close,
    /// Does nothing.
    Silence,
}

/// Decides what to do with a request, given the number of requests before it.
type Script = dyn Fn(&RequestBody, usize) -> Reaction + Send + Sync;

pub struct FakeNode {
    pub address: SocketAddr,
    behaviour: Arc<Behaviour>,
    listener: AbortHandle,
}

struct Behaviour {
    id: NodeId,
    cluster: ClusterId,
    /// Whether clients can register.
    registers: bool,
    script: Box<Script>,
    requests: Mutex<Vec<RequestBody>>,
    last_wait_ms: Mutex<u32>,
    watched: Mutex<Watched>,
    /// What it has in quarantine.
    lost: Mutex<Vec<(Partition, Entry)>>,
}

/// The elections that it reports to watchers, and the epochs that a watcher knows.
#[derive(Default)]
struct Watched {
    won: Vec<(Partition, Epoch)>,
    known: Vec<Epoch>,
}

impl FakeNode {
    pub async fn start(
        id: u8,
        script: impl Fn(&RequestBody, usize) -> Reaction + Send + Sync + 'static,
    ) -> FakeNode {
        FakeNode::start_as(id, CLUSTER, true, script).await
    }

    /// With `registers` = false it is a leader without followers: it does not answer clients that want to
    /// register.
    pub async fn start_as(
        id: u8,
        cluster: ClusterId,
        registers: bool,
        script: impl Fn(&RequestBody, usize) -> Reaction + Send + Sync + 'static,
    ) -> FakeNode {
        let listener = TcpListener::bind("0.0.0.0:0").await.unwrap();
        let address = (Ipv4Addr::LOCALHOST, listener.local_addr().unwrap().port()).into();
        let behaviour = Arc::new(Behaviour {
            id: NodeId(id),
            cluster,
            registers,
            script: Box::new(script),
            requests: Mutex::default(),
            last_wait_ms: Mutex::default(),
            watched: Mutex::default(),
            lost: Mutex::default(),
        });
        let shared = behaviour.clone();
        let listener = tokio::spawn(async move {
            // The connections end with the node.
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                connections.spawn(shared.clone().serve(stream));
            }
        });
        FakeNode {
            address,
            behaviour,
            listener: listener.abort_handle(),
        }
    }

    /// A node that sends these replies in turn, and then repeats the last one.
    pub async fn replying<const N: usize>(id: u8, replies: [Reply; N]) -> FakeNode {
        FakeNode::start(id, move |_, before| {
            Reaction::Reply(replies[before.min(N - 1)].clone())
        })
        .await
    }

    /// Three addresses of the loopback interface at which it listens: it is each of the three nodes.
    pub fn as_all_nodes(&self) -> [SocketAddr; 3] {
        [1, 2, 3].map(|last| (Ipv4Addr::new(127, 0, 0, last), self.address.port()).into())
    }

    /// A client for which this is each of the three nodes.
    pub fn client(&self, options: ClientOptions) -> Client {
        Client::with_nodes(self.as_all_nodes(), options)
    }

    /// Reports to watchers that it leads `partition`.
    pub fn wins(&self, partition: Partition, epoch: Epoch) {
        self.behaviour.watched.lock().unwrap().won = vec![(partition, epoch)];
    }

    /// Has an operation in quarantine.
    pub fn has_lost(&self, partition: Partition, entry: Entry) {
        self.behaviour.lost.lock().unwrap().push((partition, entry));
    }

    /// The epoch of the newest election that a watcher knows.
    pub fn is_known_to_lead_in(&self, partition: Partition) -> Option<Epoch> {
        let watched = self.behaviour.watched.lock().unwrap();
        watched.known.get(usize::from(partition.0)).copied()
    }

    /// The requests to partitions that it got, in order, without `Register`. Others do not reach the script.
    pub fn requests(&self) -> Vec<RequestBody> {
        self.behaviour.requests.lock().unwrap().clone()
    }

    /// How long the last of its [requests](FakeNode::requests) has allowed it to wait.
    pub fn last_wait_ms(&self) -> u32 {
        *self.behaviour.last_wait_ms.lock().unwrap()
    }

    /// What the sessions of its reads had seen.
    pub fn seen(&self) -> Vec<EntryId> {
        self.requests().iter().filter_map(RequestBody::seen).collect()
    }
}

impl Drop for FakeNode {
    fn drop(&mut self) {
        self.listener.abort();
    }
}

impl Behaviour {
    async fn serve(self: Arc<Self>, stream: TcpStream) {
        let (mut from, mut to) = stream.into_split();
        let Ok(Some(Hello::Client)) = frame::read(&mut from).await else {
            return;
        };
        while let Ok(Some(ClientFrame { id, request, .. })) = frame::read(&mut from).await {
            let waits = matches!(request, ClientRequest::Partition { wait, .. } if wait != Wait::NONE);
            let reply = match self.react(&request) {
                Reaction::ReplyUnlessWaiting(_) if waits => continue,
                Reaction::Reply(reply) | Reaction::ReplyUnlessWaiting(reply) => {
                    ClientReply::Partition(Response {
                        cluster: self.cluster,
                        bootstrap: None,
                        node: self.id,
                        reply,
                    })
                }
                Reaction::Other(reply) => reply,
                Reaction::Silence => continue,
                Reaction::Close => return,
                Reaction::Raw(bytes) => {
                    to.write_all(&bytes).await.unwrap();
                    continue;
                }
            };
            let mut bytes = Vec::new();
            frame::encode(&mut bytes, &ServerFrame { id, reply });
            if to.write_all(&bytes).await.is_err() {
                return;
            }
        }
    }

    fn react(&self, request: &ClientRequest) -> Reaction {
        let (cluster, node) = (self.cluster, self.id);
        match request {
            ClientRequest::Partition {
                body: RequestBody::Register,
                ..
            } => match self.registers {
                true => Reaction::Reply(written_on(CLIENT_ID, 3)),
                false => Reaction::Silence,
            },
            ClientRequest::Partition { body, wait, .. } => {
                *self.last_wait_ms.lock().unwrap() = wait.ms();
                let mut requests = self.requests.lock().unwrap();
                let reaction = (self.script)(body, requests.len());
                requests.push(body.clone());
                reaction
            }
            ClientRequest::Watch { known } => {
                let mut watched = self.watched.lock().unwrap();
                watched.known.clone_from(known);
                let won = watched.won.clone();
                Reaction::Other(ClientReply::Elected(Elections { cluster, node, won }))
            }
            ClientRequest::Quarantine { partition, from, .. } => {
                let lost = self.lost.lock().unwrap();
                let next = lost
                    .iter()
                    .find(|(of, entry)| of == partition && entry.id >= *from);
                // A page has one entry.
                let entries: Vec<Entry> = next.map(|(_, entry)| entry.clone()).into_iter().collect();
                let next = entries
                    .last()
                    .map(|last| EntryId::new(last.id.epoch, last.id.index.next()));
                Reaction::Other(ClientReply::Quarantine(QuarantinePage {
                    cluster,
                    node,
                    entries,
                    next,
                }))
            }
            // Of a partition without entries.
            ClientRequest::SnapshotPage { .. } => Reaction::Other(ClientReply::SnapshotPage {
                snapshot: 1,
                epoch_history: Some(EpochHistory::default()),
                items: Default::default(),
                is_last: true,
            }),
            _ => {
                let lost = self.lost.lock().unwrap();
                let has_lost = |partition: &Partition| lost.iter().any(|(of, _)| of == partition);
                Reaction::Other(ClientReply::Status(Status {
                    cluster,
                    node,
                    disk_usage: DiskUsage::default(),
                    partitions: Partition::all().filter(has_lost).map(follower).collect(),
                }))
            }
        }
    }
}

/// The state of a replica that follows nobody.
fn follower(partition: Partition) -> PartitionStatus {
    PartitionStatus {
        partition,
        epoch: Epoch(1),
        leader: None,
        leader_for_ms: 0,
        serving: false,
        last: EntryId::ZERO,
        durable: Index::ZERO,
        commit: Index::ZERO,
        applied: EntryId::ZERO,
        membership: Membership::Original,
        checks_rollback: false,
        unreplicated: 0,
        followers: Vec::new(),
    }
}
