//! The format of keys and values in the engine.
//!
//! ```text
//!   [partition, 0]                        position: the last applied entry, and the generation of the data
//!   [partition, 1] generation [0] key     a key's value: its version, 16 bytes, then the value
//!   [partition, 1] generation [1] client  a record of the client table, under the client's id, 16 bytes
//!   [partition, 1] generation [2] key     the deadline of a key with a TTL, 8 bytes, in Unix ms
//!   [partition, 1] generation [3]         the latest time that an applied entry has named, in the same form
//!   [partition, 1] generation [255]       receipt: an empty row, written with the last items of a snapshot
//!   [partition, 2] id                     quarantine: the payload of a rolled-back entry, under its id
//!   [255]                                 the format of all this, 1 byte, and the identity of the node
//! ```
//! Numbers are big-endian, so that keys sort as numbers do. A generation is 8 bytes. The position names the
//! generation of the partition's data. Other generations are snapshots that are coming in, or garbage.
//! Releases up to 0.5.0 write no receipt and never read one, but remove it with its generation.

use crate::wal::Identity;
use katakv_codec as codec;
use katakv_core::{Bytes, ClientRecord, EntryId, Epoch, Index, Partition, Versioned};
use std::ops::Range;

/// The length of the longest key. The engine panics on a longer one.
pub const KEY_BYTES_MAX: usize = u16::MAX as usize - ROW_PREFIX_BYTES;

/// The length of what precedes a key in [`row_key`].
pub(super) const ROW_PREFIX_BYTES: usize = GENERATION_PREFIX_BYTES + 1;

/// The length of [`generation_key`]: partition, 1 and generation.
pub(super) const GENERATION_PREFIX_BYTES: usize = 10;

/// The format that this build reads and writes.
pub(super) const FORMAT: u8 = 7;

/// The second byte of a key.
const POSITION: u8 = 0;
const GENERATIONS: u8 = 1;
const QUARANTINE: u8 = 2;

/// The byte after a generation: the kind of row.
pub(super) const VALUE: u8 = 0;
pub(super) const CLIENT: u8 = 1;
pub(super) const DEADLINE: u8 = 2;
pub(super) const CLOCK: u8 = 3;
pub(super) const KINDS: Range<u8> = VALUE..CLOCK + 1;
/// The kind of the row that marks a received snapshot as complete. `KINDS` excludes it, so that the row is
/// never copied into a snapshot or a backup.
pub(super) const RECEIPT: u8 = 255;

/// The key of the row with the store's format and identity. No partition has the number 255.
pub(super) const IDENTITY: [u8; 1] = [255];

pub(super) fn identity_row(identity: Identity) -> Vec<u8> {
    [&[FORMAT], &identity.0[..]].concat()
}

pub(super) fn position_key(partition: Partition) -> Vec<u8> {
    vec![partition.0, POSITION]
}

/// The prefix of all rows of a generation. The next generation's prefix is after all of them.
pub(super) fn generation_key(partition: Partition, generation: u64) -> Vec<u8> {
    [&[partition.0, GENERATIONS][..], &generation.to_be_bytes()].concat()
}

/// Returns a key that sorts after all generations of a partition.
pub(super) fn generations_end(partition: Partition) -> Vec<u8> {
    vec![partition.0, GENERATIONS + 1]
}

/// The key of a row of kind `kind` in a generation.
pub(super) fn row_key(partition: Partition, generation: u64, kind: u8, key: &[u8]) -> Vec<u8> {
    [
        &[partition.0, GENERATIONS][..],
        &generation.to_be_bytes(),
        &[kind],
        key,
    ]
    .concat()
}

pub(super) fn quarantine_key(partition: Partition, id: EntryId) -> Vec<u8> {
    [&[partition.0, QUARANTINE][..], &encode_id(id)].concat()
}

/// The id in a [`quarantine_key`].
pub(super) fn quarantined_id(key: &[u8]) -> Option<EntryId> {
    decode_id(key.get(2..)?)
}

/// Returns a key that sorts after all rows of a partition.
pub(super) fn partition_end(partition: Partition) -> Vec<u8> {
    vec![partition.0 + 1]
}

pub(super) fn encode_id(id: EntryId) -> [u8; 16] {
    ((u128::from(id.epoch.0) << 64) + u128::from(id.index.0)).to_be_bytes()
}

pub(super) fn decode_id(bytes: &[u8]) -> Option<EntryId> {
    let (epoch, index) = bytes.split_at_checked(8)?;
    Some(EntryId::new(
        Epoch(decode_number(epoch)?),
        Index(decode_number(index)?),
    ))
}

pub(super) fn encode_number(number: u64) -> Vec<u8> {
    number.to_be_bytes().into()
}

pub(super) fn decode_number(bytes: &[u8]) -> Option<u64> {
    bytes.try_into().ok().map(u64::from_be_bytes)
}

pub(super) fn encode_value(found: &Versioned) -> Vec<u8> {
    [&encode_id(found.version)[..], &found.value].concat()
}

pub(super) fn decode_value(bytes: &[u8]) -> Option<Versioned> {
    let (version, value) = bytes.split_at_checked(16)?;
    Some(Versioned {
        value: Bytes::from(value),
        version: decode_id(version)?,
    })
}

/// Decodes only the version of a value's row. The value may be large, and is not copied.
pub(super) fn decode_version(bytes: &[u8]) -> Option<EntryId> {
    decode_id(bytes.get(..16)?)
}

/// The kind of data in an item of a snapshot.
pub enum ItemKind<'a> {
    /// The value or the deadline of this key.
    OfKey(&'a [u8]),
    /// The partition's log time.
    Clock,
    /// Anything else, such as a client or an entry in quarantine.
    Other,
}

impl ItemKind<'_> {
    /// The kind of the item with this key.
    pub fn of(item_key: &[u8]) -> ItemKind<'_> {
        match item_key {
            [VALUE | DEADLINE, key @ ..] => ItemKind::OfKey(key),
            [CLOCK] => ItemKind::Clock,
            _ => ItemKind::Other,
        }
    }
}

/// Returns the key of the snapshot item that holds the deadline of `key`.
pub fn deadline_item_key(key: &[u8]) -> Bytes {
    [&[DEADLINE], key].concat().into()
}

/// Decodes a snapshot item into a key and its deadline. Returns `None` if the item holds no deadline.
pub fn decode_deadline_item(item_key: &[u8], row: &[u8]) -> Option<(Bytes, u64)> {
    Some((item_key.strip_prefix(&[DEADLINE])?.into(), decode_number(row)?))
}

/// Checks an item of a snapshot, which is a row without the prefix of its generation. Returns `None` if no
/// store can hold the item. Otherwise the inner option is the entry that the item belongs to, if it names
/// one.
pub(super) fn check_item(key: &[u8], row: &[u8]) -> Option<Option<EntryId>> {
    let (kind, key) = key.split_first()?;
    if key.len() > KEY_BYTES_MAX {
        return None;
    }
    match *kind {
        VALUE => decode_version(row).map(Some),
        // The id of a client is that of the entry which registered it.
        CLIENT if codec::decode::<ClientRecord>(row).is_ok() => decode_id(key).map(Some),
        DEADLINE => decode_number(row).map(|_| None),
        CLOCK if key.is_empty() => decode_number(row).map(|_| None),
        _ => None,
    }
}
