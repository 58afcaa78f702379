//! Reads the log back: finds the valid records and where the log ends. It changes nothing; `repair.rs` does.

use std::cmp::Ordering;
use std::io::Read;
use std::path::{Path, PathBuf};

use super::directory::{Directory, segment_path};
use super::error::{DamagedPart, ReplayError, WalError};
use super::format::{
    HEADER_BYTES, Header, Identity, Lsn, RECORD_HEADER_BYTES, Record, VERSION, VERSION_2, seal_crc_seed,
    used_bytes,
};
use super::headers::{self, Segments};
use super::newest::{NewestSegment, list_segments};
use crate::disk::disk;
use crate::disk::uncached::UncachedReader;

/// What [`Wal::open`](super::Wal::open) found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecoveryReport {
    /// How many segments the log has. 0 for a new log.
    pub segments: u64,
    /// The number of the first segment. 1 if nothing was ever purged.
    pub first_segment: u64,
    /// The lsn of the last replayed record, or `Lsn(0)`.
    pub last_lsn: Lsn,
    /// What was cut from the end, if anything was.
    pub torn_tail: Option<TornTail>,
}

/// The end of the log that a crash left incomplete, and that recovery cut.
///
/// None of the cut records had been reported as synced, so there is nothing to do, with one exception: damage
/// to a group that was synced just before a crash looks the same. So the caller should log a torn tail.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TornTail {
    /// The file of the segment from which the tail was cut.
    pub file: PathBuf,
    /// Where the tail began, in bytes from the beginning of the file.
    pub offset: u64,
    /// How many bytes were cut: from `offset` to the last byte that was not zero.
    pub bytes: u64,
    /// How many intact records the tail had. They are cut because a record before them is lost.
    pub intact_records: u64,
}

/// The result of a scan that found a valid log.
#[derive(Debug)]
pub(super) struct Scan {
    pub report: RecoveryReport,
    /// The segment to continue in. None for a new log.
    pub tail: Option<Tail>,
    /// The number of a last segment that was created and has no header.
    pub headerless: Option<u64>,
    /// What the file `newest` says, if the log has one.
    pub newest: Option<NewestSegment>,
}

/// The last segment: what was read, and what to repair.
#[derive(Debug)]
pub(super) struct Tail {
    pub number: u64,
    /// The bytes of the file, up to the end of the last valid record.
    pub kept: Vec<u8>,
    /// The segment's format version.
    pub version: u32,
    /// The size of the file as it was read.
    pub file_bytes: usize,
    /// Whether a seal follows the last record, and nothing else.
    pub is_sealed: bool,
    /// Whether the file ends too early to hold the next record. The segment is then either full or truncated.
    pub is_open_ended: bool,
}

/// Reads the whole log and calls `replay` with each record in order. It holds one segment at a time in
/// memory.
pub(super) fn scan(
    directory: &Directory,
    identity: Identity,
    mut replay: impl FnMut(Lsn, u8, &[u8]) -> Result<(), ReplayError>,
) -> Result<Scan, WalError> {
    let Segments {
        headers,
        headerless,
        newest,
    } = headers::read_all(directory, identity)?;
    let mut report = RecoveryReport {
        segments: headers.len() as u64,
        first_segment: headers.first().map_or(1, |(_, header)| header.segment),
        last_lsn: Lsn(0),
        torn_tail: None,
    };
    let mut tail = None;
    for (n, (version, header)) in headers.iter().enumerate() {
        let file = directory.segment_path(header.segment);
        let mut content = disk().read(&file).map_err(WalError::io("read", &file))?;
        let prefix = replay_segment(&file, &content, header, &mut replay)?;
        report.last_lsn = prefix.last_lsn;
        if let Some((_, successor)) = headers.get(n + 1) {
            check_complete(&directory.path, file, &prefix, successor)?;
            continue;
        }
        let used = used_bytes(&content);
        let seal = Record::decode_next(
            &content,
            prefix.end,
            seal_crc_seed(header.segment),
            prefix.last_lsn.next(),
        );
        let is_sealed =
            seal.is_some_and(|(at, _)| used <= at + RECORD_HEADER_BYTES && is_zero(&content[prefix.end..at]));
        if used > prefix.end && !is_sealed {
            report.torn_tail = Some(classify_tail(file, (&content, used), header.segment, &prefix)?);
        }
        let file_bytes = content.len();
        let is_open_ended =
            !is_sealed && Record::may_be_cut_off(&content, prefix.end, prefix.last_lsn.next());
        content.truncate(prefix.end);
        tail = Some(Tail {
            number: header.segment,
            kept: content,
            version: *version,
            file_bytes,
            is_sealed,
            is_open_ended,
        });
    }
    // A purge leaves the checkpoints that replace the purged records, so a log after a purge is never empty.
    if let Some((_, first)) = headers.first()
        && report.last_lsn.next() == first.first_lsn
        && first.segment != 1
    {
        let file = directory.segment_path(first.segment - 1);
        return Err(WalError::MissingSegment { file });
    }
    if let Some(number) = headerless {
        headers::check_headerless(directory, number, report.last_lsn)?;
    }
    Ok(Scan {
        report,
        tail,
        headerless,
        newest,
    })
}

/// Returns the number and the file of each closed segment in `dir`, which gets no more records. Safe to call
/// while the log is open.
pub(crate) fn closed_segments(dir: &Path) -> Result<Vec<(u64, PathBuf)>, WalError> {
    let (mut numbers, newest) = list_segments(dir)?;
    numbers.retain(|number| newest.is_some_and(|newest| *number < newest.number));
    Ok(numbers
        .into_iter()
        .map(|number| (number, segment_path(dir, number)))
        .collect())
}

/// Checks one closed segment as [`scan`] does, but reads it from the disk and not from the page cache.
pub(crate) fn verify_closed(dir: &Path, number: u64, identity: Identity) -> Result<(), WalError> {
    let [file, next] = [number, number + 1].map(|number| segment_path(dir, number));
    let mut content = Vec::with_capacity(disk().metadata(&file).map_or(0, |file| file.bytes as usize));
    let read = UncachedReader::open(&file).and_then(|mut file| file.read_to_end(&mut content));
    read.map_err(WalError::io("read", &file))?;
    let (_, header) = Header::decode(&content).ok_or_else(|| WalError::damaged_header(file.clone()))?;
    let header = headers::check(file.clone(), header, number, identity)?;
    let prefix = replay_segment(&file, &content, &header, &mut |_, _, _| Ok(()))?;
    // The successor says where this segment must end. If its header is damaged, its own check reports that.
    match headers::read(&next, &(VERSION_2..=VERSION))? {
        Some((_, successor)) => check_complete(dir, file, &prefix, &successor),
        None => Ok(()),
    }
}

/// The valid records at the beginning of a segment.
struct ValidPrefix {
    /// The offset at which the last valid record ends.
    end: usize,
    last_lsn: Lsn,
}

/// Replays records up to the first invalid one.
fn replay_segment(
    file: &Path,
    content: &[u8],
    header: &Header,
    replay: &mut impl FnMut(Lsn, u8, &[u8]) -> Result<(), ReplayError>,
) -> Result<ValidPrefix, WalError> {
    let mut prefix = ValidPrefix {
        end: HEADER_BYTES,
        last_lsn: Lsn(header.first_lsn.0 - 1),
    };
    loop {
        let Some((at, record)) =
            Record::decode_next(content, prefix.end, header.segment, prefix.last_lsn.next())
        else {
            return Ok(prefix);
        };
        // The padding before the record must be zero, because the rest of a synced block is never written
        // again.
        if !is_zero(&content[prefix.end..at]) {
            return Err(damaged_record(file.to_owned(), &prefix));
        }
        replay(record.lsn, record.partition, record.payload).map_err(|reason| WalError::Refused {
            file: file.to_owned(),
            offset: at as u64,
            lsn: record.lsn,
            partition: record.partition,
            reason,
        })?;
        prefix.end = at + record.encoded_bytes();
        prefix.last_lsn = record.lsn;
    }
}

/// Checks that a segment's records end just before the first lsn of its `successor`. They must, because a
/// segment with a successor was synced to its end.
fn check_complete(
    dir: &Path,
    file: PathBuf,
    prefix: &ValidPrefix,
    successor: &Header,
) -> Result<(), WalError> {
    match prefix.last_lsn.next().cmp(&successor.first_lsn) {
        Ordering::Equal => Ok(()),
        Ordering::Less => Err(damaged_record(file, prefix)),
        Ordering::Greater => Err(WalError::damaged_header(segment_path(dir, successor.segment))),
    }
}

/// Decides whether the bytes after the last valid record are a torn tail or damage. The [module](super) has
/// the rule. From `used` on, the segment has only zeros.
fn classify_tail(
    file: PathBuf,
    (content, used): (&[u8], usize),
    segment: u64,
    prefix: &ValidPrefix,
) -> Result<TornTail, WalError> {
    let lost = prefix.last_lsn.next();
    let after = |segment| {
        Record::find_all(
            content,
            prefix.end..used,
            segment,
            lost.range_within(content.len()),
        )
    };
    if after(segment)
        .chain(after(seal_crc_seed(segment)))
        .any(|record| record.synced_through >= lost)
    {
        return Err(damaged_record(file, prefix));
    }
    Ok(TornTail {
        file,
        offset: prefix.end as u64,
        bytes: (used - prefix.end) as u64,
        intact_records: after(segment).count() as u64,
    })
}

fn damaged_record(file: PathBuf, prefix: &ValidPrefix) -> WalError {
    WalError::Damaged {
        file,
        offset: prefix.end as u64,
        part: DamagedPart::Record(prefix.last_lsn.next()),
    }
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.iter().fold(0, |all, byte| all | byte) == 0
}
