//! Sends snapshots from node to node, page by page.
//!
//! To the protocol a snapshot is one message, which arrives completely or not at all. Here it goes page by
//! page over the same connections as all messages. Only a few pages are in flight, and the next one is sent
//! when the receiver has taken an earlier one. So the sender holds no more than that in memory, and heartbeats and
//! appends wait for no more than that. The receiver's store gathers 8 MiB before it writes them.
//!
//! ```text
//!   leader                                            follower
//!     `step` sends a snapshot
//!       |---- Begin, Page 1, Page 2 ----------------->|  staged in its store
//!       |<--- Stored 1, Stored 2 ---------------------|
//!       |---- Page 3 (the last) --------------------->|  staged and synced
//!       |<--- Stored 3 -------------------------------|  `step` receives the snapshot
//! ```
//! Pages and acknowledgements are lost only with a connection. After a new connection in either direction,
//! the sender repeats its unacknowledged pages, and the receiver skips those that it has (go-back-N).
//!
//! A rejection, a long silence, or the end of the sender's leadership ends the transfer. Then the receiver
//! removes what it has staged, and the protocol asks again with its next heartbeat. A snapshot that arrives
//! late is a late message: its epoch shows that, and the replica ignores it.
//!
//! `send.rs` is one task, and `receive.rs` is several: each receives the snapshots of some partitions.
//! `pages.rs` reads what is sent. `client_reads.rs` serves pages to clients, in the sending task.

pub(crate) mod client_reads;
mod pages;
pub(crate) mod receive;
pub(crate) mod send;

pub(crate) use client_reads::PageRequest;
pub(crate) use receive::IncomingPart;
pub(crate) use send::ActiveTransfers;

use super::driver::OutgoingSnapshot;
use super::inbox::Inbox;
use super::peers::Peers;
use super::rates::MoveRateLimits;
use super::reply_slot::ReplySlot;
use katakv_core::Partition;
use katakv_storage::store::Staging;
use katakv_wire::wire::SnapshotPart;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinSet;

/// How many pages of a transfer are in flight.
const PAGES_IN_FLIGHT_MAX: usize = 4;
/// How many snapshots are sent to one node at a time.
const TRANSFERS_MAX: usize = 2;
/// How many tasks take in snapshots. While one of them waits for the disk, the others go on.
const RECEIVER_TASKS: usize = 4;
/// How often the tasks look for transfers that have stalled.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The channels to the tasks.
#[derive(Clone, Debug)]
pub struct SnapshotChannels {
    send: UnboundedSender<send::Event>,
    receive: Vec<UnboundedSender<IncomingPart>>,
}

// Errors of sending are ignored: once the tasks have ended, the node is about to end too.
impl SnapshotChannels {
    /// A part of a snapshot has arrived, or the acknowledgement of one.
    pub(crate) fn push_part(&self, incoming: IncomingPart) {
        let IncomingPart { from, frame, .. } = &incoming;
        let (from, transfer) = (*from, frame.transfer);
        let stored = match &frame.part {
            SnapshotPart::Stored { number } => Some(*number),
            SnapshotPart::Rejected => None,
            SnapshotPart::Begin { .. } | SnapshotPart::Page { .. } => {
                let receiver = usize::from(frame.partition.0) % self.receive.len();
                let _ = self.receive[receiver].send(incoming);
                return;
            }
        };
        let _ = self.send.send(send::Event::Acknowledged {
            from,
            transfer,
            stored,
        });
    }

    /// Passes a client's request for a snapshot page to the sending task.
    pub(crate) fn page(&self, request: PageRequest, reply_slot: ReplySlot) {
        let _ = self.send.send(send::Event::Page(request, reply_slot));
    }

    /// Cancels the outgoing snapshots of `partition` once this node no longer leads it, since the receivers
    /// would ignore them.
    pub(crate) fn cancel(&self, partition: Partition) {
        let _ = self.send.send(send::Event::Cancel(partition));
    }

    /// Starts to send a snapshot that the protocol has produced.
    pub(crate) fn start(&self, outgoing: OutgoingSnapshot) {
        let _ = self.send.send(send::Event::Start(outgoing));
    }
}

/// The receivers of [`SnapshotChannels`], until the tasks start.
#[derive(Debug)]
pub struct SnapshotQueues {
    pub(crate) send: UnboundedReceiver<send::Event>,
    receive: Vec<UnboundedReceiver<IncomingPart>>,
}

pub fn channels() -> (SnapshotChannels, SnapshotQueues) {
    let (to_send, send) = unbounded_channel();
    let (to_receive, receive) = (0..RECEIVER_TASKS).map(|_| unbounded_channel()).unzip();
    let channels = SnapshotChannels {
        send: to_send,
        receive: to_receive,
    };
    (channels, SnapshotQueues { send, receive })
}

impl SnapshotQueues {
    pub(crate) fn serve(
        self,
        tasks: &mut JoinSet<()>,
        peer_connections: &Peers,
        (active_transfers, rates): (Arc<ActiveTransfers>, Arc<MoveRateLimits>),
        staging: Staging,
        inbox: &Inbox,
    ) {
        let sender = send::SnapshotSender::new(peer_connections.clone(), active_transfers, rates);
        tasks.spawn(sender.run(self.send));
        for parts in self.receive {
            let (staging, inbox) = (staging.clone(), inbox.clone());
            let receiver = receive::SnapshotReceiver::new(peer_connections.clone(), staging, inbox);
            tasks.spawn(receiver.run(parts));
        }
    }
}
