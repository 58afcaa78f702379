//! The events of an event log.

use katakv_codec as codec;
use katakv_core::{Epoch, EpochHistory, Input, MemLog, MemStore, Node, NodeId, Partition, RequestId, Timer};
use katakv_wire::wire::ClusterId;
use serde::{Deserialize, Serialize};
use std::fmt;

/// An input of the node, or something that it did.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the fields are named after their types")]
pub enum Event {
    /// The process has opened the node's directory. This is the first event of a file. A `Recovered` for each
    /// partition of the node follows.
    Started { cluster: ClusterId, node: NodeId },
    /// A replica after recovery. It includes the content of its store only if its log is compacted, because
    /// otherwise the log has all the data.
    Recovered {
        partition: Partition,
        #[serde(with = "katakv_core::stored::node")]
        replica: Box<Node<MemLog, MemStore>>,
    },
    /// The driver got an input.
    Input { partition: Partition, input: Input },
    /// The driver refused the last input, because no well-behaved peer sends it. Nothing has changed.
    Refused,
    /// A record went to the WAL.
    Appended { partition: Partition, record: Checksum },
    /// A message went to the connection to a peer.
    Sent {
        partition: Partition,
        to: NodeId,
        message: Checksum,
    },
    /// A client was answered.
    Replied { request: RequestId, reply: Checksum },
    /// A request could not be answered yet, and was deferred.
    Deferred { request: RequestId },
    /// A partition's timer was restarted.
    Armed { partition: Partition, timer: Timer },
    /// All effects so far are executed.
    EffectsExecuted,
    /// Recording has ended. A file without this event at its end was cut off, for instance by `kill -9`.
    Ended(End),
    /// A snapshot went to the task that sends it page by page. `state` is [`Checksum::of_state`].
    SnapshotSent {
        partition: Partition,
        to: NodeId,
        state: Checksum,
    },
}

/// Why recording has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum End {
    /// The node was stopped in good order.
    Stopped,
    /// The files reached their limit; the node continued.
    Limit,
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            End::Stopped => "the node was stopped",
            End::Limit => "the limit on its size was reached",
        })
    }
}

/// The checksum of an encoded value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Checksum {
    /// The length of the encoding.
    pub bytes: u32,
    /// The CRC-32C of the encoding.
    pub crc: u32,
}

impl Checksum {
    /// The checksum of `bytes`.
    pub fn of_bytes(bytes: &[u8]) -> Checksum {
        Checksum {
            bytes: bytes.len() as u32,
            crc: crc32c::crc32c(bytes),
        }
    }

    /// The checksum of a value's encoding. `scratch` is the buffer for encoding it.
    pub fn of<T: Serialize>(value: &T, scratch: &mut Vec<u8>) -> Checksum {
        scratch.clear();
        codec::encode_into(scratch, value);
        Checksum::of_bytes(scratch)
    }

    /// The checksum of a snapshot's epoch and epoch history. It leaves out the data, because each store has
    /// its own name for that.
    pub fn of_state(epoch: Epoch, epoch_history: &EpochHistory, scratch: &mut Vec<u8>) -> Checksum {
        Checksum::of(&(epoch, epoch_history), scratch)
    }
}

impl fmt::Display for Checksum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes with checksum {:08x}", self.bytes, self.crc)
    }
}
