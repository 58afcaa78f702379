//! The connection from this node to one peer.
//!
//! Messages join a bounded queue and are sent in order, all queued ones with one write. Without a connection,
//! or if the queue is full, they are dropped: the protocol repeats what matters.

use super::bounds;
use super::error::ConnectionError;
use super::inbox::Inbox;
use crate::address::Address;
use crate::mutex::Mutex;
use crate::net;
use crate::net::peer::message_bytes;
use crate::platform;
use crate::security::{Credentials, Holder};
use crate::stream::{self, Lookup, ReadHalf, Socket, WriteHalf};
use crate::wire::{ClusterId, Hello, NodeFrame, PeerFrame, SnapshotFrame, frame};
use katakv_core::NodeId;
use rand::Rng;
use std::io;
use std::mem;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

/// How much memory a buffer keeps between two writes.
const BUFFER_KEPT_BYTES: usize = 1 << 20;

/// The queue of messages to one peer.
#[derive(Debug)]
pub(crate) struct PeerConnection {
    pub(crate) peer: NodeId,
    queue: Mutex<Queue>,
    /// The peer has said that its disk is nearly full.
    has_low_disk: AtomicBool,
    wake: Notify,
    reachable: Notify,
}

#[derive(Debug, Default)]
struct Queue {
    connected: bool,
    /// How many connections there were.
    connections: u64,
    frames: Vec<NodeFrame>,
    bytes: usize,
    /// Whether the last message was dropped.
    is_full: bool,
}

impl PeerConnection {
    pub(crate) fn new(peer: NodeId) -> PeerConnection {
        PeerConnection {
            peer,
            queue: Mutex::default(),
            has_low_disk: AtomicBool::new(false),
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
            let bytes = message_bytes(&frame.message);
            let is_full = queue.bytes + bytes > bounds::PEER_QUEUE_BYTES_MAX;
            if is_full && !queue.is_full {
                tracing::warn!(peer = %self.peer, "the peer does not keep up: dropping messages to it");
            }
            queue.is_full = is_full;
            if !is_full {
                queue.bytes += bytes;
                queue.frames.push(NodeFrame::Message(frame));
            }
        }
        self.wake.notify_one();
    }

    /// Queues a part of a snapshot, or the acknowledgement of one. Returns `false` if there is no connection.
    /// There is no limit, because only a few are in flight.
    pub(crate) fn send_snapshot_part(&self, frame: SnapshotFrame) -> bool {
        let mut queue = self.queue.lock();
        if queue.connected {
            queue.frames.push(NodeFrame::Snapshot(frame));
            self.wake.notify_one();
        }
        queue.connected
    }

    /// Connects and sends for ever. After a failure it connects again, after longer and longer pauses.
    pub(crate) async fn run(
        self: Arc<Self>,
        addr: Address,
        cluster: ClusterId,
        own: NodeId,
        credentials: Option<Credentials>,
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
            match Socket::connect(&addr, &lookup, bounds::CONNECT_TIMEOUT).await {
                Ok(socket) => {
                    tracing::info!(peer = %self.peer, %addr, "connected");
                    let started = Instant::now();
                    self.set_connected(true);
                    inbox.connected(self.peer);
                    let ended = self.serve(socket, security.as_ref(), &hello).await;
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
        socket: Socket,
        security: Option<&(Credentials, Holder)>,
        hello: &Hello,
    ) -> Result<(), ConnectionError> {
        let (reader, writer) = timeout(bounds::CONNECT_TIMEOUT, stream::connect(socket, security))
            .await
            .map_err(io::Error::from)??;
        tokio::select! {
            biased;
            written = self.write(writer, hello) => written,
            read = self.read(reader) => read,
            () = self.peer_restarted() => Err(ConnectionError::Replaced),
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

    /// All that the peer says on this connection is whether its disk is nearly full. Resolves when the peer closes.
    async fn read(&self, mut reader: ReadHalf) -> Result<(), ConnectionError> {
        let mut is_low = [0];
        while reader.read(&mut is_low).await? > 0 {
            self.has_low_disk.store(is_low != [0], Ordering::Relaxed);
        }
        Ok(())
    }

    async fn write(&self, mut writer: WriteHalf, hello: &Hello) -> Result<(), ConnectionError> {
        let mut buffer = Vec::new();
        frame::encode(&mut buffer, hello);
        loop {
            // Each part has this time: over a slow link, all that waits may take longer.
            for part in buffer.chunks(net::exchange::WRITE_BYTES) {
                timeout(net::bounds::WRITE_TIMEOUT, writer.write_all(part))
                    .await
                    .map_err(|_| ConnectionError::WriteTimeout)??;
            }
            buffer.clear();
            buffer.shrink_to(BUFFER_KEPT_BYTES);
            for frame in self.next_frames().await {
                frame::encode(&mut buffer, &frame);
            }
        }
    }

    /// Waits for the next messages to send, the oldest first.
    async fn next_frames(&self) -> Vec<NodeFrame> {
        loop {
            {
                let mut queue = self.queue.lock();
                if !queue.frames.is_empty() {
                    queue.bytes = 0;
                    return mem::take(&mut queue.frames);
                }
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

#[cfg(test)]
impl PeerConnection {
    /// One that is open, after the peer has said this about its disk.
    pub(crate) fn connected(peer: NodeId, has_low_disk: bool) -> PeerConnection {
        let connection = PeerConnection::new(peer);
        connection.set_connected(true);
        connection.has_low_disk.store(has_low_disk, Ordering::Relaxed);
        connection
    }

    /// Takes the messages that wait to be sent.
    pub(crate) fn take_messages(&self) -> Vec<PeerFrame> {
        let mut queue = self.queue.lock();
        queue.bytes = 0;
        let messages = queue.frames.drain(..).filter_map(|frame| match frame {
            NodeFrame::Message(frame) => Some(frame),
            NodeFrame::Snapshot(_) => None,
        });
        messages.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Entries, Entry, EntryId, Epoch, Index, Message, Op, Partition, Payload};
    use tokio::net::UnixStream;

    #[test]
    fn messages_to_a_peer_that_does_not_keep_up_are_dropped() {
        const VALUE_BYTES: usize = 1 << 20;
        let entry = Entry {
            id: EntryId::new(Epoch(1), Index(1)),
            payload: Payload::Op(Op::Put {
                key: "k".into(),
                value: vec![0; VALUE_BYTES].into(),
            }),
        };
        let message = Message::Append {
            epoch: Epoch(1),
            prev: EntryId::ZERO,
            commit: Index::ZERO,
            entries: Entries::from(vec![entry]),
            durable: Index::ZERO,
        };
        let send = |connection: &PeerConnection, count| {
            let frames = (0..count).map(|_| PeerFrame::new(Partition(0), message.clone()));
            connection.send(frames);
            connection.queue.lock().frames.len()
        };
        let connection = PeerConnection::new(NodeId(1));
        assert_eq!(send(&connection, 1), 0, "it is not connected");
        connection.set_connected(true);
        assert_eq!(send(&connection, 3), 3);
        let fits = bounds::PEER_QUEUE_BYTES_MAX / VALUE_BYTES;
        assert_eq!(
            send(&connection, 2 * fits),
            fits - 1,
            "a message has more than its value"
        );
    }

    /// Otherwise each burst of writes would begin the snapshots to a distant peer again.
    #[tokio::test(start_paused = true)]
    async fn a_peer_behind_a_slow_link_stays_connected() {
        const READ_BYTES: usize = 64 << 10;
        const PARTS: usize = 32;
        let connection = PeerConnection::new(NodeId(1));
        connection.set_connected(true);
        for number in 0..PARTS as u64 {
            let row = vec![0; READ_BYTES].into();
            connection.send_snapshot_part(SnapshotFrame {
                partition: Partition(0),
                transfer: 1,
                part: crate::wire::SnapshotPart::Page {
                    number,
                    items: vec![("k".into(), row)],
                    is_last: false,
                },
            });
        }
        let hello = Hello::Client;
        let (writer, mut peer) = tokio::io::duplex(READ_BYTES);
        let reading = async {
            let mut bytes = vec![0; READ_BYTES];
            for _ in 0..PARTS {
                peer.read_exact(&mut bytes).await.unwrap();
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        };
        tokio::select! {
            written = connection.write(Box::new(writer), &hello) => panic!("{written:?}"),
            () = reading => {}
        }
    }

    #[tokio::test]
    async fn a_follower_with_a_nearly_full_disk_takes_no_write_that_needs_room() {
        let followers = [1, 2].map(|peer| Arc::new(PeerConnection::new(NodeId(peer))));
        let hears = async |follower: usize, bytes: &'static [u8]| {
            followers[follower].read(Box::new(bytes)).await.unwrap();
            have_room(followers.iter())
        };
        assert!(hears(0, &[]).await, "both are away");
        assert!(!hears(0, &[1]).await, "the other one is away");
        followers[1].set_connected(true);
        assert!(hears(0, &[]).await);
        assert!(!hears(1, &[1]).await);
        assert!(hears(1, &[1, 0]).await);
        assert!(!hears(1, &[1]).await);
        followers[1].set_connected(true);
        assert!(hears(1, &[]).await, "it has restarted, and may have space");
    }

    #[tokio::test(start_paused = true)]
    async fn an_old_connection_ends_when_the_peer_connects_again() {
        const OLD: Duration = bounds::PEER_CONNECTION_NEW_FOR.saturating_mul(2);
        let (connection, started) = (PeerConnection::new(NodeId(1)), Instant::now());
        let (socket, _vanished) = UnixStream::pair().unwrap();
        let hello = Hello::Peer {
            cluster: ClusterId(7),
            from: NodeId(0),
            to: NodeId(1),
        };
        let peer = async {
            for pause in [Duration::ZERO, bounds::PEER_CONNECTION_NEW_FOR / 2, OLD] {
                sleep(pause).await;
                connection.notify_reachable();
            }
        };
        let serving = async {
            let serving = connection.serve(Socket::Unix(socket), None, &hello);
            (timeout(2 * OLD, serving).await, started.elapsed())
        };
        let ((served, after), ()) = tokio::join!(serving, peer);
        assert!(matches!(served, Ok(Err(ConnectionError::Replaced))), "{served:?}");
        assert!(after >= OLD, "a new one stays");
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_ends_when_the_peer_is_reachable() {
        const PAUSE: Duration = Duration::from_secs(60);
        let (connection, started) = (PeerConnection::new(NodeId(1)), Instant::now());
        connection.notify_reachable();
        connection.pause(PAUSE).await;
        assert_eq!(started.elapsed(), Duration::ZERO, "by the clock of the test");
        connection.pause(PAUSE).await;
        assert!(started.elapsed() >= PAUSE, "each notification ends one pause");
    }

    #[test]
    fn only_a_connection_that_has_lasted_was_accepted() {
        let longest_pause = bounds::RECONNECT_DELAY_MAX;
        assert!(!was_accepted(longest_pause) && was_accepted(2 * longest_pause));
    }
}
