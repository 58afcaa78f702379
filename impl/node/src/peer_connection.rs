//! The connection from this node to one peer.
//!
//! Messages join a bounded queue and are sent in order, all queued ones with one write. Without a connection,
//! or if the queue is full, they are dropped: the protocol repeats what matters.

use super::bounds;
use super::health::{Health, PeerHealth};
use super::inbox::Inbox;
use super::upgrade::Upgrade;
use crate::service::peer::message_bytes;
use katakv_common::Address;
use katakv_common::placement::{KnownLayout, Layout};
use katakv_common::security::{Credentials, Holder};
use katakv_common::stream::{self, Lookup, ReadHalf, Socket, WriteHalf};
use katakv_common::wire::greeting::{FIRST, FOUNDINGS, Greeting, UPGRADES};
use katakv_common::wire::health::{self, HealthAnswer, HealthQuestion};
use katakv_common::wire::{
    ClusterId, Hello, Introduction, LAYOUT_FOLLOWS, NodeFrame, PeerFrame, PeerNote, SnapshotFrame, frame,
};
use katakv_core::{Ailment, NodeId, WireVersion};
use katakv_net as net;
use katakv_net::error::ConnectionError;
use katakv_platform as platform;
use katakv_platform::wait::{self, seldom};
use parking_lot::Mutex;
use rand::Rng;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{io, mem};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

/// How much memory a buffer keeps between two writes.
const BUFFER_KEPT_BYTES: usize = 1 << 20;

/// The queue of messages to one peer.
#[derive(Debug)]
pub struct PeerConnection {
    pub(crate) peer: NodeId,
    queue: Mutex<Queue>,
    /// The peer has said that its disk is nearly full.
    has_low_disk: AtomicBool,
    /// The latest layout as a frame, once that has changed. Each connection begins with it.
    layout: Mutex<Vec<u8>>,
    wake: Notify,
    reachable: Notify,
}

#[derive(Debug, Default)]
struct Queue {
    connected: bool,
    /// How many connections there were.
    connections: u64,
    /// Encoded, so that one write takes them as they are.
    frames: Vec<u8>,
    /// It is sent before them.
    introduction: Option<Introduction>,
    /// Whether the last message was dropped.
    is_full: bool,
    /// That of this connection, once it is agreed.
    version: Option<WireVersion>,
    /// What the peer has last said about its health, and when.
    answer: Option<(Instant, HealthAnswer)>,
}

/// A part of a snapshot as it is sent. A page has many rows, so the thread that has read them encodes it.
pub(crate) struct EncodedPart(pub(crate) Vec<u8>);

impl EncodedPart {
    pub(crate) fn new(part: SnapshotFrame) -> EncodedPart {
        let mut bytes = Vec::new();
        frame::encode(&mut bytes, &NodeFrame::Snapshot(part));
        EncodedPart(bytes)
    }
}

impl PeerConnection {
    pub fn new(peer: NodeId) -> PeerConnection {
        PeerConnection {
            peer,
            queue: Mutex::default(),
            has_low_disk: AtomicBool::new(false),
            layout: Mutex::default(),
            wake: Notify::new(),
            reachable: Notify::new(),
        }
    }

    /// The peer has connected to this node, so it is reachable: connect to it at once, even if an old connection
    /// seems to be there. Otherwise a node that restarts would hear nothing for a while, and campaign against a
    /// leader that still runs.
    pub(crate) fn notify_reachable(&self) {
        self.reachable.notify_one();
    }

    /// Queues the messages of one iteration, and drops those that do not fit. It never waits.
    pub(crate) fn send(&self, frames: impl Iterator<Item = PeerFrame>) {
        let mut queue = self.queue.lock();
        if !queue.connected {
            return;
        }
        for frame in frames {
            let is_full = queue.frames.len() + message_bytes(&frame.message) > bounds::PEER_QUEUE_BYTES_MAX;
            if is_full && !queue.is_full {
                tracing::warn!(peer = %self.peer, "the peer does not keep up: dropping messages to it");
            }
            queue.is_full = is_full;
            if !is_full {
                frame::encode(&mut queue.frames, &NodeFrame::Message(frame));
            }
        }
        self.wake.notify_one();
    }

    /// Queues a part of a snapshot, or the acknowledgement of one. Returns `false` if there is no connection.
    /// There is no limit, because only a few are in flight.
    pub(crate) fn send_snapshot_part(&self, EncodedPart(frame): &EncodedPart) -> bool {
        let mut queue = self.queue.lock();
        if queue.connected {
            queue.frames.extend_from_slice(frame);
            self.wake.notify_one();
        }
        queue.connected
    }

    /// Asks the peer how it is, unless it would not understand, or does not keep up.
    pub(crate) fn ask(&self, question: HealthQuestion) {
        let mut queue = self.queue.lock();
        if queue.version >= Some(UPGRADES) && queue.frames.len() < bounds::PEER_QUEUE_BYTES_MAX {
            frame::encode_as(UPGRADES, &mut queue.frames, &PeerNote::Health(question));
            self.wake.notify_one();
        }
    }

    /// Tells the peer the layout: now, and on each later connection.
    pub(crate) fn tell(&self, layout: &Layout) {
        let mut frame = Vec::new();
        frame::encode_as(UPGRADES, &mut frame, &PeerNote::Layout(layout.clone().into()));
        *self.layout.lock() = frame;
        self.send_layout();
    }

    /// Tells a peer that understands it how this node's cluster was founded. That goes before everything that waits.
    pub(crate) fn introduce(&self, introduction: &Introduction) {
        let mut queue = self.queue.lock();
        if queue.version >= Some(FOUNDINGS) {
            queue.introduction = Some(introduction.clone());
            self.wake.notify_one();
        }
    }

    /// Whether this connection is of a version without introductions.
    pub(crate) fn cannot_introduce(&self) -> bool {
        self.queue
            .lock()
            .version
            .is_some_and(|version| version < FOUNDINGS)
    }

    /// It goes before the messages that wait: the peer may need it to know what they are about.
    fn send_layout(&self) {
        let mut queue = self.queue.lock();
        if queue.version >= Some(UPGRADES) {
            queue.frames.splice(..0, self.layout.lock().iter().copied());
            self.wake.notify_one();
        }
    }

    /// The peer's answer about its health, if it has answered lately.
    pub(crate) fn last_answer(&self) -> Option<HealthAnswer> {
        let (at, answer) = self.queue.lock().answer?;
        (at.elapsed() < bounds::HEALTH_KNOWN_FOR).then_some(answer)
    }

    pub(crate) fn health(&self) -> PeerHealth {
        let (ailment, is_low) = match self.last_answer() {
            Some(answer) => (answer.ailment, answer.vitals.disk_is_low),
            // 0.1.0 says no more than this.
            None if self.queue.lock().version == Some(FIRST) => {
                (None, self.has_low_disk.load(Ordering::Relaxed))
            }
            None => return PeerHealth::Silent,
        };
        let ailment = ailment.or(is_low.then_some(Ailment::DiskIsFull));
        ailment.map_or(PeerHealth::Fit, PeerHealth::Sick)
    }

    /// Connects and sends for ever. After a failure it connects again, after longer and longer pauses.
    pub async fn run(
        self: Arc<Self>,
        addr: Address,
        (cluster, own): (ClusterId, NodeId),
        credentials: Option<Credentials>,
        (upgrade, health, layout): (Arc<Upgrade>, Arc<Health>, KnownLayout),
        inbox: Inbox,
    ) {
        let security = credentials.map(|credentials| (credentials, Holder::Node(self.peer)));
        let hello = Hello::Peer {
            cluster,
            from: own,
            to: self.peer,
        };
        let lookup = Lookup::default();
        let mut pause = bounds::RECONNECT_DELAY_MIN;
        loop {
            let connect = || Socket::connect(&addr, &lookup, bounds::CONNECT_TIMEOUT);
            match connect().await {
                Ok(socket) => {
                    tracing::info!(peer = %self.peer, %addr, "connected");
                    let started = Instant::now();
                    self.set_connected(true);
                    inbox.connected(self.peer);
                    let ended = self
                        .serve(
                            open(socket, connect, security.as_ref(), &upgrade),
                            (&upgrade, &health, &layout),
                            &hello,
                        )
                        .await;
                    self.set_connected(false);
                    let reason = ended.err().map(tracing::field::display);
                    tracing::info!(peer = %self.peer, %addr, reason, "disconnected");
                    if was_accepted(started.elapsed()) {
                        pause = bounds::RECONNECT_DELAY_MIN;
                    }
                }
                // Once, and not at first: the peer may be starting, too.
                Err(error)
                    if pause < bounds::RECONNECT_DELAY_MAX && pause * 2 >= bounds::RECONNECT_DELAY_MAX =>
                {
                    tracing::warn!(peer = %self.peer, %addr, %error, "cannot connect, and keeps trying");
                }
                Err(_) => {}
            }
            let jittered = pause.mul_f64(platform::rng().random_range(0.5..1.0));
            self.pause(jittered).await;
            pause = (pause * 2).min(bounds::RECONNECT_DELAY_MAX);
        }
    }

    /// Waits before the next attempt to connect, or until the peer is reachable.
    async fn pause(&self, pause: Duration) {
        let _ = timeout(pause, self.reachable.notified()).await;
    }

    /// Sends until the connection ends.
    async fn serve(
        &self,
        open: impl Future<Output = Result<Opened, ConnectionError>>,
        (upgrade, health, layout): (&Upgrade, &Health, &KnownLayout),
        hello: &Hello,
    ) -> Result<(), ConnectionError> {
        let (reader, writer, version) = open.await?;
        tracing::debug!(peer = %self.peer, %version, "agreed on a version");
        self.queue.lock().version = Some(version);
        health.standing.introduce_to(self);
        self.send_layout();
        self.ask(health.question());
        tokio::select! {
            biased;
            written = self.write(writer, hello) => written,
            read = seldom(self.read(reader, health, layout)) => read,
            () = seldom(self.peer_restarted()) => Err(ConnectionError::Replaced),
            () = seldom(upgrade.outgrows(version)) => Ok(()),
        }
    }

    /// Resolves when the peer connects to this node again. Then it has restarted, or the network was down. After a
    /// power failure the system would notice that only up to a minute later. A new connection stays: the peer may
    /// connect because of it.
    async fn peer_restarted(&self) {
        sleep(bounds::PEER_CONNECTION_NEW_FOR).await;
        // What was notified until now does not count.
        self.pause(Duration::ZERO).await;
        self.reachable.notified().await;
    }

    /// All that the peer says on this connection is how it is, or that this node is removed. Resolves when the peer closes.
    async fn read(
        &self,
        reader: ReadHalf,
        health: &Health,
        layout: &KnownLayout,
    ) -> Result<(), ConnectionError> {
        let (mut reader, mut byte) = (BufReader::with_capacity(health::BYTES_MAX, reader), [0]);
        while reader.read(&mut byte).await? > 0 {
            if byte == [LAYOUT_FOLLOWS] {
                if let Some(frame) = frame::read_any(&mut reader, frame::FRAME_BYTES_MAX).await? {
                    layout.merge(&frame.decode_as(UPGRADES)?);
                }
            } else if byte != [health::ANSWER_FOLLOWS] {
                self.has_low_disk.store(byte != [0], Ordering::Relaxed);
            } else if let Some(frame) = frame::read_any(&mut reader, health::BYTES_MAX).await? {
                let answer: HealthAnswer = frame.decode_as(UPGRADES)?;
                health
                    .clock
                    .hear(self.peer, answer.question.asked_ms, answer.unix_ms);
                self.queue.lock().answer = Some((Instant::now(), answer));
            }
        }
        Ok(())
    }

    async fn write(&self, mut writer: WriteHalf, hello: &Hello) -> Result<(), ConnectionError> {
        let mut buffer = Vec::new();
        frame::encode(&mut buffer, hello);
        loop {
            // Each part has this time: over a slow link, all that waits may take longer.
            for part in buffer.chunks(net::exchange::WRITE_BYTES) {
                wait::timeout(net::bounds::WRITE_TIMEOUT, pin!(writer.write_all(part)))
                    .await
                    .map_err(|_| ConnectionError::WriteTimeout)??;
            }
            buffer.clear();
            buffer.shrink_to(BUFFER_KEPT_BYTES);
            self.take_frames(&mut buffer).await;
        }
    }

    /// Waits for the next frames to send, and exchanges them for an empty `buffer`.
    async fn take_frames(&self, buffer: &mut Vec<u8>) {
        loop {
            {
                let mut queue = self.queue.lock();
                match queue.introduction.take() {
                    Some(introduction) => frame::encode_as(FOUNDINGS, buffer, &introduction),
                    None => mem::swap(&mut queue.frames, buffer),
                }
            }
            if !buffer.is_empty() {
                return;
            }
            self.wake.notified().await;
        }
    }

    /// A connection begins or ends. The queue is empty in either case.
    pub(super) fn set_connected(&self, connected: bool) {
        self.has_low_disk.store(false, Ordering::Relaxed);
        let mut queue = self.queue.lock();
        *queue = Queue {
            connected,
            connections: queue.connections + u64::from(connected),
            ..Queue::default()
        };
    }

    /// How many connections there were. What was sent on an earlier one may be lost.
    pub(crate) fn connections(&self) -> u64 {
        self.queue.lock().connections
    }
}

/// A connection to a peer, and its version.
type Opened = (ReadHalf, WriteHalf, WireVersion);

/// Agrees on a version with the peer at the other end of `socket`. 0.1.0 closes a connection that begins with a
/// greeting. So if the peer does that, and this node may still use that version, it connects `again`.
async fn open<F: Future<Output = io::Result<Socket>>>(
    socket: Socket,
    again: impl FnOnce() -> F,
    security: Option<&(Credentials, Holder)>,
    upgrade: &Upgrade,
) -> Result<Opened, ConnectionError> {
    let secure =
        |socket| async move { timeout(bounds::CONNECT_TIMEOUT, stream::connect(socket, security)).await? };
    let (mut reader, mut writer) = secure(socket).await?;
    let own = upgrade.greeting();
    let greeted = timeout(net::bounds::HELLO_TIMEOUT, own.exchange(&mut reader, &mut writer)).await;
    match greeted.map_err(|_| ConnectionError::HelloTimeout)?? {
        Some(other) => Ok((reader, writer, own.agree(other)?)),
        None if own.speaks.oldest == FIRST => {
            let (reader, writer) = secure(again().await?).await?;
            Ok((reader, writer, FIRST))
        }
        None => {
            let why = format!(
                "it did not greet: it is stopping, or {}",
                own.mismatch(Greeting::SILENT)
            );
            Err(io::Error::other(why).into())
        }
    }
}

/// Whether the peer has accepted a connection that has lasted so long. If it closes at once, it refuses this node, and
/// the pauses stay long.
fn was_accepted(lasted: Duration) -> bool {
    lasted > bounds::RECONNECT_DELAY_MAX
}

/// Whether one of a leader's followers takes a write that needs room. If none has said that its disk is
/// nearly full, they may all be away, and the leader decides alone.
pub(crate) fn have_room<'a>(mut followers: impl Iterator<Item = &'a Arc<PeerConnection>> + Clone) -> bool {
    let is_low = |follower: &Arc<PeerConnection>| follower.has_low_disk.load(Ordering::Relaxed);
    !followers.clone().any(is_low)
        || followers.any(|follower| !is_low(follower) && follower.queue.lock().connected)
}

#[cfg(any(test, feature = "test-support"))]
impl PeerConnection {
    /// One that is open, after the peer has said this about its disk.
    pub fn connected(peer: NodeId, has_low_disk: bool) -> PeerConnection {
        let connection = PeerConnection::new(peer);
        connection.set_connected(true);
        connection.queue.lock().version = Some(FIRST);
        connection.has_low_disk.store(has_low_disk, Ordering::Relaxed);
        connection
    }
}

#[cfg(test)]
mod tests;
