//! The bytes of a segment: one header, then groups of records, then perhaps a seal, then zeros. Integers are little-endian.
//!
//! Decoding never panics, because a file can hold any bytes.

use std::fmt;
use std::ops::{Range, RangeInclusive};

/// The largest payload of a record, in bytes. Small segments set a lower limit.
pub const PAYLOAD_BYTES_MAX: usize = 8 << 20;

/// The length of a segment's header, in every version of the format.
pub(super) const HEADER_BYTES: usize = 48;
/// The length of a record without its payload.
pub(super) const RECORD_HEADER_BYTES: usize = 25;
/// The format version of a new log.
pub(super) const VERSION: u32 = 3;
/// The format version of release 0.1.0. Its groups follow each other without a gap, and it has no seals.
pub(super) const VERSION_2: u32 = 2;

/// The size of a block of most file systems and disks.
pub(super) const BLOCK_BYTES: u64 = 4 << 10;
/// The minimum number of blocks in a segment. A tiny segment, as in tests and simulations, therefore has
/// smaller blocks.
const BLOCKS_MIN: u64 = 256;

const MAGIC: [u8; 8] = *b"katakvWL";

/// Offsets in the header.
pub(super) const VERSION_AT: usize = 8;
pub(super) const SEGMENT_AT: usize = 12;
pub(super) const IDENTITY_AT: usize = 20;
const FIRST_LSN_AT: usize = 36;
const HEADER_CRC_AT: usize = 44;

/// Offsets in a record.
const CRC_AT: usize = 4;
const LSN_AT: usize = 8;
const SYNCED_THROUGH_AT: usize = 16;
const PARTITION_AT: usize = 24;

/// Log sequence number. The first record of a log has 1, and each record after it has one more, over all
/// segments. `Lsn(0)` is before the first record: "synced through 0" means that nothing is synced.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, serde::Serialize, serde::Deserialize,
)]
pub struct Lsn(pub u64);

impl Lsn {
    pub(super) fn next(self) -> Lsn {
        Lsn(self.0 + 1)
    }

    /// Returns the lsns that the records in `bytes` bytes can have, if the first record has the lsn `self`.
    pub(super) fn range_within(self, bytes: usize) -> RangeInclusive<u64> {
        self.0..=self.0.saturating_add((bytes / RECORD_HEADER_BYTES) as u64)
    }
}

impl fmt::Display for Lsn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Which node a log or a store belongs to: 16 bytes that the caller derives from its cluster and node. They
/// are only compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Identity(pub [u8; 16]);

/// Formats the identity as hexadecimal digits.
impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// The sizes of a segment.
#[derive(Debug, Clone, Copy)]
pub(super) struct Layout {
    pub block_bytes: u64,
    /// The size of the file, which is a whole number of blocks.
    pub file_bytes: u64,
}

impl Layout {
    /// Returns a layout with room for `segment_bytes` of header and records, plus the padding that gives the
    /// header a block of its own.
    pub(super) fn new(segment_bytes: u64) -> Layout {
        let block_bytes = 1 << (segment_bytes / BLOCKS_MIN).clamp(1, BLOCK_BYTES).ilog2();
        let after_header = block_bytes - (HEADER_BYTES as u64).min(block_bytes);
        let layout = Layout {
            block_bytes,
            file_bytes: 0,
        };
        layout.at_least(segment_bytes.saturating_add(after_header))
    }

    /// Returns this layout, with the file grown to hold `bytes` if it is smaller.
    pub(super) fn at_least(self, bytes: u64) -> Layout {
        let bytes = bytes.checked_next_multiple_of(self.block_bytes).unwrap_or(bytes);
        Layout {
            file_bytes: self.file_bytes.max(bytes),
            ..self
        }
    }
}

/// Returns the value that replaces the segment's number in the CRC of a seal. A seal is an empty record with
/// the next lsn, which says that all records before it are synced. Its different CRC keeps it from being
/// taken for a record.
pub(super) fn seal_crc_seed(segment: u64) -> u64 {
    !segment
}

/// The header of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Header {
    pub segment: u64,
    pub identity: Identity,
    /// The lsn of the segment's first record. All records before it were synced before this header was
    /// written.
    pub first_lsn: Lsn,
}

impl Header {
    pub(super) fn encode_as(&self, version: u32) -> [u8; HEADER_BYTES] {
        let mut bytes = [0; HEADER_BYTES];
        bytes[..VERSION_AT].copy_from_slice(&MAGIC);
        bytes[VERSION_AT..SEGMENT_AT].copy_from_slice(&version.to_le_bytes());
        bytes[SEGMENT_AT..IDENTITY_AT].copy_from_slice(&self.segment.to_le_bytes());
        bytes[IDENTITY_AT..FIRST_LSN_AT].copy_from_slice(&self.identity.0);
        bytes[FIRST_LSN_AT..HEADER_CRC_AT].copy_from_slice(&self.first_lsn.0.to_le_bytes());
        let crc = crc32c::crc32c(&bytes[..HEADER_CRC_AT]);
        bytes[HEADER_CRC_AT..].copy_from_slice(&crc.to_le_bytes());
        bytes
    }

    /// The header at the beginning of `bytes` and its format version, if there is an intact one. The CRC is
    /// checked before the version: a flipped bit in the version is damage, not the work of a newer program.
    pub(super) fn decode(bytes: &[u8]) -> Option<(u32, Header)> {
        let body = bytes.get(..HEADER_CRC_AT)?;
        if !body.starts_with(&MAGIC) || u32_at(bytes, HEADER_CRC_AT)? != crc32c::crc32c(body) {
            return None;
        }
        let header = Header {
            segment: u64_at(body, SEGMENT_AT)?,
            identity: Identity(*body[IDENTITY_AT..].first_chunk()?),
            first_lsn: Lsn(u64_at(body, FIRST_LSN_AT)?),
        };
        Some((u32_at(body, VERSION_AT)?, header))
    }
}

/// A record as it is stored in a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Record<'a> {
    pub lsn: Lsn,
    /// The lsn up to which the log was synced when this record was appended. It is less than `lsn`.
    pub synced_through: Lsn,
    pub partition: u8,
    pub payload: &'a [u8],
}

impl<'a> Record<'a> {
    pub(super) fn encoded_bytes(&self) -> usize {
        RECORD_HEADER_BYTES + self.payload.len()
    }

    /// Appends the encoded record to `out`, with a CRC that binds it to `segment`.
    pub(super) fn encode(&self, segment: u64, out: &mut Vec<u8>) {
        assert!(
            self.synced_through < self.lsn,
            "a record is appended before it is synced"
        );
        assert!(
            self.payload.len() <= PAYLOAD_BYTES_MAX,
            "the caller limits payloads"
        );
        let start = out.len();
        out.extend_from_slice(&(self.payload.len() as u32).to_le_bytes());
        out.extend_from_slice(&[0; LSN_AT - CRC_AT]);
        out.extend_from_slice(&self.lsn.0.to_le_bytes());
        out.extend_from_slice(&self.synced_through.0.to_le_bytes());
        out.push(self.partition);
        out.extend_from_slice(self.payload);
        let crc = record_crc(segment, &out[start..]);
        out[start + CRC_AT..start + LSN_AT].copy_from_slice(&crc.to_le_bytes());
    }

    /// The record of segment `segment` at the beginning of `bytes`, if there is an intact one with an lsn in
    /// `lsns`. It checks the lsn first: that is cheap and excludes nearly everything that is not a record.
    pub(super) fn decode(bytes: &'a [u8], segment: u64, lsns: &RangeInclusive<u64>) -> Option<Record<'a>> {
        let lsn = u64_at(bytes, LSN_AT)?;
        let synced_through = u64_at(bytes, SYNCED_THROUGH_AT)?;
        if !lsns.contains(&lsn) || synced_through >= lsn {
            return None;
        }
        let end = RECORD_HEADER_BYTES.checked_add(u32_at(bytes, 0)? as usize)?;
        let bytes = bytes.get(..end)?;
        if u32_at(bytes, CRC_AT)? != record_crc(segment, bytes) {
            return None;
        }
        Some(Record {
            lsn: Lsn(lsn),
            synced_through: Lsn(synced_through),
            partition: bytes[PARTITION_AT],
            payload: &bytes[RECORD_HEADER_BYTES..],
        })
    }

    /// Decodes the record `lsn` that follows the offset `end`, and returns it with its offset. The record
    /// begins at `end`, or at the next block boundary.
    pub(super) fn decode_next(
        content: &'a [u8],
        end: usize,
        segment: u64,
        lsn: Lsn,
    ) -> Option<(usize, Record<'a>)> {
        candidate_offsets(end)
            .find_map(|at| Some((at, Record::decode(content.get(at..)?, segment, &(lsn.0..=lsn.0))?)))
    }

    /// Whether `content` may have been truncated within record `lsn`, which would follow the offset `end`.
    /// Either the record's header does not fit, or the header announces more bytes than remain.
    pub(super) fn may_be_cut_off(content: &[u8], end: usize, lsn: Lsn) -> bool {
        candidate_offsets(end).any(|at| {
            let Some(payload) = content.get(at + RECORD_HEADER_BYTES..) else {
                return true;
            };
            u64_at(content, at + LSN_AT) == Some(lsn.0)
                && u32_at(content, at).is_some_and(|length| length as usize > payload.len())
        })
    }

    /// Every intact record of segment `segment` that begins anywhere `within` these offsets. After an invalid
    /// record nothing says where the next one begins, so this tries every offset.
    pub(super) fn find_all(
        content: &'a [u8],
        within: Range<usize>,
        segment: u64,
        lsns: RangeInclusive<u64>,
    ) -> impl Iterator<Item = Record<'a>> {
        let mut at = within.start;
        std::iter::from_fn(move || {
            while at < within.end {
                if let Some(record) = Record::decode(&content[at..], segment, &lsns) {
                    at += record.encoded_bytes();
                    return Some(record);
                }
                at += 1;
            }
            None
        })
    }
}

/// The offsets at which the next record may begin if the previous one ends at `end`: `end` itself, or the
/// next block boundary, for each possible block size.
fn candidate_offsets(end: usize) -> impl Iterator<Item = usize> {
    (0..=BLOCK_BYTES.ilog2()).map(move |block| end.next_multiple_of(1 << block))
}

/// Returns the length of `content` without its trailing zeros. No record begins in those, since no lsn is
/// zero.
pub(super) fn used_bytes(content: &[u8]) -> usize {
    let mut used = content;
    // Strip whole blocks first, since most of a segment may be empty.
    while let Some(rest) = used.strip_suffix(&[0; 4096]) {
        used = rest;
    }
    let last = used.iter().rposition(|byte| *byte != 0);
    last.map_or(0, |last| last + 1)
}

/// Computes a record's CRC. It covers the number of the segment, and then the whole record except the CRC
/// itself.
fn record_crc(segment: u64, record: &[u8]) -> u32 {
    let seed = crc32c::crc32c(&segment.to_le_bytes());
    crc32c::crc32c_append(crc32c::crc32c_append(seed, &record[..CRC_AT]), &record[LSN_AT..])
}

fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

fn u64_at(bytes: &[u8], at: usize) -> Option<u64> {
    Some(u64::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}
