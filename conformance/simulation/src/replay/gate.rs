//! Reads every frame that goes to or comes from a node, and holds back those that the trace schedules.
//!
//! A frame that is held has left its sender, and has not entered the network yet. The replay releases it by writing it to
//! the sender's connection. Greetings, health checks and the router's watches always pass.

use super::snapshots::Transfer;
use super::{Machines, partition};
use crate::cluster::Cluster;
use crate::cluster::packets::machine_number;
use crate::cluster::process::{CLUSTER, PORT};
use anyhow::Context as _;
use katakv_codec::decode;
use katakv_core::{
    AckLevel, Bytes, Entry, EntryId, Message, NodeId, Op, Partition, Reply, RequestBody, Snapshot,
    SnapshotData,
};
use katakv_platform::tcp::WriteHalf;
use katakv_policy::upgrade::WireVersion;
use katakv_wire::wire::greeting::{BOOTSTRAPS, FIRST};
use katakv_wire::wire::{
    ClientFrame, ClientReply, ClientRequest, Hello, NodeFrame, PeerFrame, PeerNews, Response, ServerFrame,
    SnapshotFrame, SnapshotPart, frame, progress,
};
use parking_lot::{Mutex, MutexGuard};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};
use tokio::io::AsyncWrite;

/// A message with its sender and its receiver.
pub(super) type SentMessage = (NodeId, NodeId, Message);

/// Every entry that a leader has sent, with the id of the entry before it.
pub(super) type SentEntries = BTreeMap<(Partition, EntryId), (EntryId, Entry)>;

/// A connection to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Link {
    dialer: SocketAddr,
    pub node: NodeId,
}

/// A request on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Call {
    pub link: Link,
    id: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Direction {
    ToNode,
    FromNode,
}

/// A request of a real client or router that is held.
pub(super) struct Attempt {
    pub call: Call,
    pub body: RequestBody,
    frame: ClientFrame,
}

impl Attempt {
    pub fn partition(&self) -> Option<Partition> {
        self.frame.request.partition()
    }
}

#[derive(Clone, Default)]
pub(super) struct Gate(Arc<Mutex<Traffic>>);

#[derive(Default)]
pub(super) struct Traffic {
    /// While this is set, the messages of the trace's partition go to `messages`, and those of other partitions are lost.
    pub holds_messages: bool,
    pub messages: Vec<SentMessage>,
    /// The snapshots among those messages, by the ids of their transfers.
    pub transfers: BTreeMap<u64, Transfer>,
    machines: Machines,
    passes_requests: bool,
    pub attempts: Vec<Attempt>,
    /// The calls whose replies are held, with the replies that have come.
    pub replies: BTreeMap<Call, Option<ClientReply>>,
    pub entries: SentEntries,
    /// Each value that a client or router has asked a node to put, with the level of that request.
    pub puts: BTreeSet<(Bytes, AckLevel)>,
    writers: BTreeMap<(Link, Direction), Weak<Mutex<WriteHalf>>>,
    /// The newest connection from a peer or the operator to each node, by the dialer's machine.
    newest: BTreeMap<(usize, NodeId), Link>,
    last_id: u64,
}

impl Gate {
    /// Intercepts all connections that the cluster's processes will make to nodes.
    pub fn install(cluster: &Cluster<'_>) -> Gate {
        let gate = Gate::default();
        gate.traffic().machines = Machines::of(cluster);
        for host in &cluster.hosts {
            let gate = gate.clone();
            host.machine
                .set_interceptor(Arc::new(move |writer, local, remote| {
                    gate.intercept(writer, local, remote)
                }));
        }
        gate
    }

    fn intercept(&self, writer: WriteHalf, local: SocketAddr, remote: SocketAddr) -> WriteHalf {
        let is_node = |address: SocketAddr| machine_number(address.ip()) < self.traffic().machines.router;
        let (dialer, server, direction) = match (local.port(), remote.port()) {
            (_, PORT) if is_node(remote) => (local, remote, Direction::ToNode),
            (PORT, _) if is_node(local) && !is_node(remote) => (remote, local, Direction::FromNode),
            _ => return writer,
        };
        let node = NodeId(machine_number(server.ip()) as u8);
        let link = Link { dialer, node };
        let writer = Arc::new(Mutex::new(writer));
        self.traffic()
            .writers
            .insert((link, direction), Arc::downgrade(&writer));
        Box::new(Filter {
            gate: self.clone(),
            link,
            direction,
            hello: None,
            unread: Vec::new(),
            writer,
        })
    }

    pub fn traffic(&self) -> MutexGuard<'_, Traffic> {
        self.0.lock()
    }

    /// Whether both ends still have the connection.
    pub fn is_open(&self, link: Link) -> bool {
        [Direction::ToNode, Direction::FromNode]
            .iter()
            .all(|direction| self.writer(link, *direction).is_some())
    }

    /// Releases a frame, on the connection that its sender has now.
    ///
    /// A trace may deliver a message after its sender has restarted. The frame then travels as if the new
    /// process had sent it. A server would refuse the message if the new process's `Restarted` had arrived
    /// first. In that case the model drops the message, so no trace delivers it.
    pub fn deliver(
        &self,
        cluster: &Cluster<'_>,
        from: NodeId,
        to: NodeId,
        version: WireVersion,
        value: &impl Serialize,
    ) -> anyhow::Result<()> {
        let link = self
            .open_link(from.0.into(), to)
            .with_context(|| format!("{from} is not connected to {to}"))?;
        self.write_as(version, cluster, link, Direction::ToNode, value);
        Ok(())
    }

    /// A new call on the replay's own connection to `node`.
    pub fn own_call(&self, node: NodeId) -> anyhow::Result<Call> {
        let operator = self.traffic().machines.operator;
        let link = self
            .open_link(operator, node)
            .with_context(|| format!("{node} accepts no connection"))?;
        let mut traffic = self.traffic();
        traffic.last_id += 1;
        Ok(Call {
            link,
            id: traffic.last_id,
        })
    }

    /// Sends `request` as `call`. The reply will be held.
    pub fn request(&self, cluster: &Cluster<'_>, call: Call, request: ClientRequest) {
        self.traffic().replies.insert(call, None);
        let frame = ClientFrame {
            id: call.id,
            cluster: Some(CLUSTER),
            token: None,
            request,
            span: None,
        };
        self.write(cluster, call.link, Direction::ToNode, &frame);
    }

    /// Takes the held reply to `call`, if it has come.
    pub fn take_reply(&self, call: Call) -> Option<ClientReply> {
        let replies = &mut self.traffic().replies;
        replies.get(&call)?.as_ref()?;
        replies.remove(&call)?
    }

    /// Sends `reply` to the client that has made `call`.
    pub fn reply(&self, cluster: &Cluster<'_>, call: Call, reply: Reply) {
        let reply = ClientReply::Partition(Response {
            cluster: CLUSTER,
            bootstrap: None,
            node: call.link.node,
            reply,
        });
        self.write(
            cluster,
            call.link,
            Direction::FromNode,
            &ServerFrame { id: call.id, reply },
        );
    }

    /// Sends the frame that precedes a node's first reply on each connection. A client that does not get it
    /// assumes that the node runs 0.9.0.
    pub fn send_empty_bootstrap_frame(&self, cluster: &Cluster<'_>) {
        let ends = Vec::from_iter(self.traffic().writers.keys().copied());
        let id = progress::SIGN;
        let reply = ClientReply::Bootstrap(None);
        let frame = ServerFrame { id, reply };
        for (link, direction) in ends.into_iter().filter(|end| end.1 == Direction::FromNode) {
            self.write(cluster, link, direction, &frame);
        }
    }

    /// Releases the held requests unchanged. From now on, only the replies to the replay's own calls are held.
    pub fn release_requests(&self, cluster: &Cluster<'_>) {
        let attempts = {
            let mut traffic = self.traffic();
            traffic.passes_requests = true;
            traffic
                .replies
                .retain(|call, _| machine_number(call.link.dialer.ip()) == Machines::of(cluster).operator);
            std::mem::take(&mut traffic.attempts)
        };
        for attempt in attempts {
            self.write(cluster, attempt.call.link, Direction::ToNode, &attempt.frame);
        }
    }

    fn open_link(&self, dialer: usize, node: NodeId) -> Option<Link> {
        let link = *self.traffic().newest.get(&(dialer, node))?;
        self.writer(link, Direction::ToNode).map(|_| link)
    }

    fn writer(&self, link: Link, direction: Direction) -> Option<Arc<Mutex<WriteHalf>>> {
        self.traffic().writers.get(&(link, direction))?.upgrade()
    }

    /// Writes a frame in the name of its sender. On a broken connection the frame is lost.
    fn write(&self, cluster: &Cluster<'_>, link: Link, direction: Direction, value: &impl Serialize) {
        self.write_as(FIRST, cluster, link, direction, value);
    }

    fn write_as(
        &self,
        version: WireVersion,
        cluster: &Cluster<'_>,
        link: Link,
        direction: Direction,
        value: &impl Serialize,
    ) {
        let sender = match direction {
            Direction::ToNode => machine_number(link.dialer.ip()),
            Direction::FromNode => link.node.0.into(),
        };
        let mut bytes = Vec::new();
        frame::encode_as(version, &mut bytes, value);
        if let Some(writer) = self.writer(link, direction) {
            let _ = cluster.hosts[sender].machine.run(|| write_now(&writer, &bytes));
        }
    }
}

/// Writes `bytes` without waiting. That works because the send buffer of a simulated connection is far larger
/// than all that a replay sends.
fn write_now(writer: &Mutex<WriteHalf>, bytes: &[u8]) -> io::Result<()> {
    match Pin::new(&mut *writer.lock()).poll_write(&mut Context::from_waker(Waker::noop()), bytes)? {
        Poll::Ready(written) if written == bytes.len() => Ok(()),
        _ => Err(io::ErrorKind::WouldBlock.into()),
    }
}

/// The writing half of an intercepted connection.
struct Filter {
    gate: Gate,
    link: Link,
    direction: Direction,
    hello: Option<Hello>,
    /// The beginning of the next frame.
    unread: Vec<u8>,
    writer: Arc<Mutex<WriteHalf>>,
}

impl Filter {
    /// Whether the frame with this version and value enters the network now.
    fn passes(&mut self, content: &[u8]) -> bool {
        match content {
            [frame::VERSION, value @ ..] => self.hold(value).is_none(),
            // A `Starts` frame names the incarnations of the messages that follow it. Drop it, so that it
            // does not apply to a message that is released later.
            [version, value @ ..] if *version == BOOTSTRAPS.0 && self.gate.traffic().holds_messages => {
                !matches!(
                    (&self.hello, decode(value)),
                    (Some(Hello::Peer { .. }), Ok(PeerNews::Starts(_)))
                )
            }
            _ => true,
        }
    }

    /// Takes the frame with this value out of the stream. Returns `None` if the frame passes.
    fn hold(&mut self, value: &[u8]) -> Option<()> {
        let mut traffic = self.gate.traffic();
        let link = self.link;
        let dialer = machine_number(link.dialer.ip());
        match (self.direction, &self.hello) {
            (Direction::FromNode, _) => {
                let ServerFrame { id, reply } = decode(value).ok()?;
                *traffic.replies.get_mut(&Call { link, id })? = Some(reply);
            }
            (Direction::ToNode, None) => {
                self.hello = decode(value).ok();
                if dialer == traffic.machines.operator || self.hello != Some(Hello::Client) {
                    traffic.newest.insert((dialer, link.node), link);
                }
                return None;
            }
            (Direction::ToNode, Some(Hello::Client)) => {
                let frame: ClientFrame = decode(value).ok()?;
                let ClientRequest::Partition { body, .. } = frame.request.clone() else {
                    return None;
                };
                for op in body.ops() {
                    if let (Op::Put { value, .. }, Some(level)) = (op, body.write_level()) {
                        traffic.puts.insert((value.clone(), level));
                    }
                }
                if traffic.passes_requests {
                    return None;
                }
                let call = Call { link, id: frame.id };
                traffic.attempts.push(Attempt { call, body, frame });
            }
            (Direction::ToNode, Some(Hello::Peer { from, .. })) => {
                let frame = match decode(value).ok()? {
                    NodeFrame::Message(frame) => frame,
                    NodeFrame::Snapshot(frame) => return traffic.hold_snapshot_part(*from, link.node, frame),
                };
                traffic.note_entries(&frame);
                if !traffic.holds_messages {
                    return None;
                }
                if frame.partition == partition() {
                    traffic.messages.push((*from, link.node, frame.message));
                }
            }
        }
        Some(())
    }
}

impl Traffic {
    /// Holds back one part of a snapshot, or returns `None` if the part passes. A snapshot counts as one
    /// message, which is sent with its first part.
    fn hold_snapshot_part(&mut self, from: NodeId, to: NodeId, frame: SnapshotFrame) -> Option<()> {
        if !self.holds_messages || matches!(frame.part, SnapshotPart::Stored { .. } | SnapshotPart::Rejected)
        {
            return None;
        }
        if let SnapshotPart::Begin { epoch, epoch_history } = frame.part.clone() {
            let state = SnapshotData::Stored(frame.transfer);
            let snapshot = Snapshot { epoch_history, state };
            self.messages
                .push((from, to, Message::Snapshot { epoch, snapshot }));
        }
        let transfer = self.transfers.entry(frame.transfer).or_default();
        transfer.parts.push(frame.part);
        (!transfer.is_released).then_some(())
    }

    fn note_entries(&mut self, frame: &PeerFrame) {
        if let Message::Append { prev, entries, .. } = &frame.message {
            let mut prev = *prev;
            for entry in entries.iter() {
                self.entries
                    .insert((frame.partition, entry.id), (prev, entry.clone()));
                prev = entry.id;
            }
        }
    }
}

impl AsyncWrite for Filter {
    fn poll_write(mut self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let unread = [&self.unread, bytes].concat();
        let mut rest = &unread[..];
        let mut passed = Vec::new();
        while let Some((length, after)) = rest.split_first_chunk()
            && let Some((content, after)) = after.split_at_checked(u32::from_le_bytes(*length) as usize)
        {
            if self.passes(content) {
                passed.extend_from_slice(length);
                passed.extend_from_slice(content);
            }
            rest = after;
        }
        self.unread = rest.to_vec();
        Poll::Ready(write_now(&self.writer, &passed).map(|()| bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.writer.lock()).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.writer.lock()).poll_shutdown(context)
    }
}
