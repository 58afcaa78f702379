//! What the driver asks its caller to do: the effects of a step, with records and messages in their final
//! form.

use katakv_codec as codec;
use katakv_core::{
    Effect, EntryId, Epoch, EpochHistory, Message, NodeId, Partition, Reply, RequestId, Snapshot,
    SnapshotData, Timer,
};
use katakv_storage::store::{ScanView, StoreSnapshot, Stores};
use katakv_wire::wire::PeerFrame;

/// An action for the driver's caller. The caller may execute it at once, because the replica itself holds
/// back whatever must wait for a sync.
#[derive(Debug)]
pub enum Output {
    /// Append the record to the WAL under this partition.
    Append {
        /// The partition.
        partition: Partition,
        /// The encoded record: at most [`RECORD_BYTES_MAX`](katakv_wire::wire::limits::RECORD_BYTES_MAX).
        record: Vec<u8>,
    },
    /// Send a message to a peer. It may be lost, repeated or overtaken.
    Send {
        /// The receiver.
        to: NodeId,
        /// The message.
        frame: PeerFrame,
    },
    /// Send a snapshot to a peer.
    SendSnapshot(OutgoingSnapshot),
    /// Answer a client.
    Reply {
        /// The client's request.
        request: RequestId,
        /// The answer.
        reply: Reply,
    },
    /// Read a page of a scan, and answer a client with it. The caller does the read, because it may take too
    /// long for the replica to wait.
    Page {
        /// The client's request.
        request: RequestId,
        /// The last entry whose changes the page shows.
        at: EntryId,
        /// The view of the store from which to read the page.
        view: ScanView,
    },
    /// Restart the partition's one timer.
    Arm {
        /// The partition.
        partition: Partition,
        /// The kind of timeout to report when the timer fires.
        timer: Timer,
    },
}

impl Output {
    /// Returns the bytes of the keys and values in a reply, or 0 if this output is not a reply.
    pub fn reply_bytes(&self) -> usize {
        match self {
            Output::Reply { reply, .. } => reply.bytes(),
            _ => 0,
        }
    }
}

/// A snapshot for a peer: a message of the protocol that need not fit into a frame. It arrives completely or
/// not at all. The peer's replica then gets a [`Message::Snapshot`] with the name under which its own store
/// has the data.
#[derive(Debug)]
pub struct OutgoingSnapshot {
    /// The receiver.
    pub to: NodeId,
    /// The partition.
    pub partition: Partition,
    /// The sender's epoch.
    pub epoch: Epoch,
    /// Which epoch owns which index, up to the snapshot's last entry.
    pub epoch_history: EpochHistory,
    /// The data.
    pub snapshot: StoreSnapshot,
}

impl Output {
    pub(super) fn new(partition: Partition, effect: Effect, stores: &Stores) -> Output {
        match effect {
            Effect::Send {
                to,
                message:
                    Message::Snapshot {
                        epoch,
                        snapshot:
                            Snapshot {
                                epoch_history,
                                state: SnapshotData::Stored(name),
                            },
                    },
            } => Output::SendSnapshot(OutgoingSnapshot {
                to,
                partition,
                epoch,
                epoch_history,
                snapshot: stores.take_snapshot(name).expect("this step has taken it"),
            }),
            Effect::Persist(record) => Output::Append {
                partition,
                record: codec::encode(&record),
            },
            Effect::Send { to, message } => Output::Send {
                to,
                frame: PeerFrame::new(partition, message),
            },
            Effect::Reply {
                request,
                reply: Reply::Page { at, .. },
            } => Output::Page {
                request,
                at,
                view: stores.take_view(partition).expect("this step has taken it"),
            },
            Effect::Reply { request, reply } => Output::Reply { request, reply },
            Effect::Arm(timer) => Output::Arm { partition, timer },
        }
    }
}
