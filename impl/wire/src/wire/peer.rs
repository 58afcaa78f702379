//! The frames that nodes send to each other.

use super::Items;
use crate::span::{PARENTS_MAX, ParentSpan};
use katakv_core::{Epoch, EpochHistory, Message, Partition, bounded_list};
use katakv_policy::bootstrap::Origin;
use katakv_policy::incarnation::Incarnation;
use serde::{Deserialize, Deserializer, Serialize};

/// A protocol message of one partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerFrame {
    /// The partition.
    pub partition: Partition,
    /// The message.
    pub message: Message,
    /// The spans that the message's entries belong to.
    #[serde(deserialize_with = "spans")]
    pub spans: Vec<ParentSpan>,
}

fn spans<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<ParentSpan>, D::Error> {
    bounded_list(deserializer, PARENTS_MAX)
}

impl PeerFrame {
    /// A message that belongs to no span.
    pub fn new(partition: Partition, message: Message) -> PeerFrame {
        PeerFrame {
            partition,
            message,
            spans: Vec::new(),
        }
    }
}

/// The first frame after the hello. The sender repeats it whenever its content changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Introduction {
    /// What the sender's directory knows about the bootstrap.
    pub origin: Origin,
    /// Whether nodes or placement have ever changed.
    pub has_changed: bool,
}

/// The starts (incarnations) of the sender and the receiver, to which the following messages of a connection
/// belong. A connection begins with the default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Starts {
    /// The start of the sender.
    pub from: Option<Incarnation>,
    /// The start of the receiver that answers are meant for.
    pub to: Option<Incarnation>,
}

/// A frame of version 15, from one node to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerNews {
    /// Which bootstrap the sender belongs to.
    Introduction(Introduction),
    /// Which starts of the two nodes the next messages belong to.
    Starts(Starts),
}

/// Any frame from one node to another, after the hello.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeFrame {
    /// A message of the protocol.
    Message(PeerFrame),
    /// A part of a snapshot, or the reply to one.
    Snapshot(SnapshotFrame),
}

/// A part of a snapshot, from a leader to a follower, or the follower's reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotFrame {
    /// The partition.
    pub partition: Partition,
    /// The leader's number of this transfer.
    pub transfer: u64,
    /// The part.
    pub part: SnapshotPart,
}

/// The content of a [`SnapshotFrame`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SnapshotPart {
    /// The leader begins a transfer. Pages follow.
    Begin {
        /// The leader's epoch.
        epoch: Epoch,
        /// The epoch history up to the snapshot's last entry.
        epoch_history: EpochHistory,
    },
    /// Some rows of the store's engine.
    Page {
        /// The number of the page, from 1.
        number: u64,
        /// Keys and values.
        items: Items,
        /// Whether it is the last page.
        is_last: bool,
    },
    /// The follower has stored the pages up to this one. After the last page, the whole snapshot is durable
    /// there.
    Stored {
        /// The page.
        number: u64,
    },
    /// The follower does not know this transfer, or has dropped it.
    Rejected,
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_codec as codec;
    use katakv_core::{Entries, Entry, EntryId, Index, Payload};

    /// Each takes a few bytes on the way, and much more in memory.
    #[test]
    fn very_many_entries_are_not_read_to_their_end() {
        let entry = Entry {
            id: EntryId::new(Epoch(1), Index(1)),
            payload: Payload::Barrier,
        };
        let reads_entries = |count: usize| {
            let entries = Entries::from(vec![entry.clone(); count]);
            codec::decode::<Entries>(&codec::encode(&entries)).is_ok()
        };
        assert!(reads_entries(1 << 16) && !reads_entries(1 + (1 << 16)));
    }

    /// They take no share of the memory for messages, and a leader passes them on.
    #[test]
    fn a_message_names_few_spans() {
        let span: ParentSpan = codec::decode(&[7; 24]).unwrap();
        let is_read = |spans: usize| {
            let message = Message::Vote { epoch: Epoch(1) };
            let frame = PeerFrame {
                spans: vec![span; spans],
                ..PeerFrame::new(Partition(3), message)
            };
            codec::decode::<PeerFrame>(&codec::encode(&frame)).is_ok()
        };
        assert!(is_read(PARENTS_MAX) && !is_read(PARENTS_MAX + 1));
    }
}
