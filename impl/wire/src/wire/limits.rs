//! How large messages and records may be.
//!
//! Each bound follows from the one before it, so that no valid request leads to a record or a frame that does
//! not fit:
//!
//! ```text
//!   a request, 2 MiB and a little   <=  a batch of requests         ->  a leader's record
//!   a batch                         <=  an append, 4 MiB            ->  a frame, a follower's record
//!   a record                        <   8 MiB, the most that a record of the WAL and a frame can have
//! ```
//! What a request may have is in [`katakv_core::limits`].

use crate::wire;
use katakv_core::{Entry, Limits, Message, Op, SnapshotData, limits};

/// Converts bytes to KiB, the unit of memory budgets, and rounds up.
pub fn kib(bytes: usize) -> u32 {
    u32::try_from(bytes / 1024 + 1).unwrap_or(u32::MAX)
}

/// The maximum number of requests in one batch of a partition.
pub const BATCH_REQUESTS_MAX: usize = 1024;

/// The maximum size of the requests in one batch, by [`RequestBody::bytes`](katakv_core::RequestBody::bytes).
pub const BATCH_BYTES_MAX: usize = limits::REQUEST_BYTES_MAX;

/// The maximum number of rolled-back entries in one reply.
pub const QUARANTINE_ENTRIES_MAX: usize = 256;
/// The maximum size of the rolled-back entries in one reply, by [`Entry::bytes`]. The first entry is included
/// even if it is larger.
pub const QUARANTINE_BYTES_MAX: usize = 256 << 10;

/// How many bytes of entries, by [`Entry::bytes`], an append may have.
pub const APPEND_BYTES_MAX: usize = 4 << 20;

/// The maximum size of an encoded record: the entries of an append, and room for the epochs, indexes, tags
/// and lengths around them.
pub const RECORD_BYTES_MAX: usize = APPEND_BYTES_MAX + 128;

/// The longest key that a store takes.
pub const STORABLE_KEY_BYTES_MAX: usize = u16::MAX as usize - 11;

const _: () = {
    assert!(limits::KEY_BYTES_MAX <= STORABLE_KEY_BYTES_MAX);
    assert!(BATCH_BYTES_MAX <= APPEND_BYTES_MAX);
    assert!(katakv_platform::Sizes::REAL.segment_bytes_min == 2 * RECORD_BYTES_MAX as u64);
    assert!(RECORD_BYTES_MAX < wire::frame::FRAME_BYTES_MAX);
};

/// A peer's message, or the configuration, breaks a bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LimitError {
    /// An append is too long. The peer is not a node of this version: close its connection.
    #[error("an append of {bytes} bytes: at most {APPEND_BYTES_MAX} are allowed")]
    Append {
        /// The length of its entries.
        bytes: usize,
    },
    /// An entry has a key that the store cannot take. The peer is not a node of this version: close its
    /// connection.
    #[error(
        "an entry with a key of {bytes} bytes: the store takes at most {}",
        STORABLE_KEY_BYTES_MAX
    )]
    UnstorableKey {
        /// The length of the key.
        bytes: usize,
    },
    /// A snapshot came as one message. The peer is not a node of this version: close its connection.
    #[error("a snapshot as one message")]
    InlineSnapshot,
    /// A page of a snapshot takes too much memory. The peer is not a node of this version: close its connection.
    #[error(
        "a page of a snapshot that takes {bytes} bytes of memory: at most {} are allowed",
        wire::frame::FRAME_BYTES_MAX
    )]
    Page {
        /// The memory that the page takes.
        bytes: usize,
    },
    /// `append_bytes_max` would let a leader send what followers refuse. Correct the configuration.
    #[error("append_bytes_max is {bytes}, but must be at most {APPEND_BYTES_MAX}. Correct the configuration")]
    AppendLimit {
        /// The configured value.
        bytes: u32,
    },
}

/// Checks that a peer's message fits into a record, and can be applied once it is committed. The message's
/// operations may be larger than this node accepts from clients: another node has checked them, and they may
/// be committed already.
pub fn check_message(message: &Message) -> Result<(), LimitError> {
    let entries = match message {
        Message::Append { entries, .. } => entries,
        Message::Snapshot { snapshot, .. } => {
            return match &snapshot.state {
                // A stored snapshot came page by page, and each page was checked.
                SnapshotData::Stored(_) => Ok(()),
                SnapshotData::Inline(_) => Err(LimitError::InlineSnapshot),
            };
        }
        Message::RequestVote { .. }
        | Message::Vote { .. }
        | Message::VoteFor { .. }
        | Message::PreVote { .. }
        | Message::PreVoted { .. }
        | Message::Appended { .. }
        | Message::Rejected { .. }
        | Message::LearnerAppended { .. }
        | Message::LearnerRejected { .. }
        | Message::Confirm { .. }
        | Message::Confirmed { .. }
        | Message::TimeoutNow { .. }
        | Message::Restarted { .. }
        | Message::Promised { .. }
        | Message::PromisedAmong { .. }
        | Message::Dismissed { .. } => return Ok(()),
    };
    let bytes = entries.iter().map(Entry::bytes).sum();
    if bytes > APPEND_BYTES_MAX {
        return Err(LimitError::Append { bytes });
    }
    let longest_key = |entry: &Entry| {
        let conditions = entry
            .payload
            .transaction()
            .into_iter()
            .flat_map(|all| &all.conditions);
        let keys = conditions.map(|condition| &condition.key);
        keys.chain(entry.payload.ops().iter().map(Op::key))
            .map(|key| key.len())
            .max()
    };
    match entries.iter().filter_map(longest_key).max() {
        Some(bytes) if bytes > STORABLE_KEY_BYTES_MAX => Err(LimitError::UnstorableKey { bytes }),
        _ => Ok(()),
    }
}

/// Checks that the configured `limits` keep to the bounds of this module.
pub fn check_limits(limits: &Limits) -> Result<(), LimitError> {
    match limits.append_bytes_max {
        bytes if bytes as usize > APPEND_BYTES_MAX => Err(LimitError::AppendLimit { bytes }),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{EntryId, Epoch, Index, Payload};

    #[test]
    fn the_largest_append_is_accepted_and_a_larger_one_is_not() {
        let append = |value_bytes: usize| {
            let (key, value) = ("k".into(), vec![0; value_bytes].into());
            let entry = Entry {
                id: EntryId::new(Epoch(1), Index(1)),
                payload: Payload::Op(Op::Put { key, value }),
            };
            let bytes = entry.bytes();
            let message = Message::Append {
                epoch: Epoch(1),
                prev: EntryId::ZERO,
                commit: Index::ZERO,
                entries: vec![entry].into(),
                durable: Index::ZERO,
            };
            (bytes, check_message(&message))
        };
        let (overhead, _) = append(0);
        assert_eq!(append(APPEND_BYTES_MAX - overhead).1, Ok(()));
        let bytes = APPEND_BYTES_MAX + 1;
        assert_eq!(append(bytes - overhead).1, Err(LimitError::Append { bytes }));
    }

    #[test]
    fn a_configuration_cannot_ask_for_appends_that_no_peer_accepts() {
        let check = |append_bytes_max| {
            check_limits(&Limits {
                append_bytes_max,
                ..Limits::default()
            })
        };
        let most = APPEND_BYTES_MAX as u32;
        assert_eq!(check(most), Ok(()));
        assert_eq!(check(most + 1), Err(LimitError::AppendLimit { bytes: most + 1 }));
    }

    #[test]
    fn memory_is_counted_in_whole_kib() {
        assert_eq!([1, 1023, 1500, 5000].map(kib), [1, 1, 2, 5]);
    }
}
