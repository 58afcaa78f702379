//! Reads the headers of all segments, and checks that no segment is missing and that all belong to this node.

use std::io::Read;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use super::directory::Directory;
use super::error::WalError;
use super::format::{
    HEADER_BYTES, Header, IDENTITY_AT, Identity, Lsn, Record, SEGMENT_AT, VERSION_AT, used_bytes,
};
use super::newest::{NewestSegment, list_segments};
use crate::disk::{Mode, disk};

/// The format of a segment, and its header.
type VersionedHeader = (u32, Header);

/// The segments of a log, without gaps, from the oldest remaining one to the newest.
pub(super) struct Segments {
    /// The format version and the header of each segment, oldest first.
    pub headers: Vec<VersionedHeader>,
    /// The number of a last segment that was created and has no header.
    pub headerless: Option<u64>,
    pub newest: Option<NewestSegment>,
}

pub(super) fn read_all(directory: &Directory, identity: Identity) -> Result<Segments, WalError> {
    let (numbers, newest) = list_segments(&directory.path)?;
    let mut headers = Vec::new();
    let mut headerless = None;
    for &number in &numbers {
        let file = directory.segment_path(number);
        // A segment must have had a header if the file `newest` names it, or if a later segment exists: the
        // header is synced before either happens.
        let had_header =
            newest.is_some_and(|newest| newest.number == number) || numbers.last() != Some(&number);
        match read(&file, &directory.formats)? {
            Some((version, header)) => headers.push((version, check(file, header, number, identity)?)),
            None if had_header => return Err(WalError::damaged_header(file)),
            // The previous segment must be lost, because a purge keeps the segment to which records are
            // appended.
            None if headers.is_empty() && number != 1 => {
                let file = directory.segment_path(number - 1);
                return Err(WalError::MissingSegment { file });
            }
            // The process crashed after it had created the segment and before it appended to it. If there is
            // a record nevertheless, `check_headerless` finds it.
            None => headerless = Some(number),
        }
    }
    Ok(Segments {
        headers,
        headerless,
        newest,
    })
}

/// The identity in the first segment.
pub(super) fn identity(directory: &Directory) -> Result<Identity, WalError> {
    let (numbers, _) = list_segments(&directory.path)?;
    let file = directory.segment_path(numbers.first().copied().unwrap_or(1));
    if let Some((_, header)) = read(&file, &directory.formats)? {
        return Ok(header.identity);
    }
    // The first file has no valid header. It may be merely preallocated, and the segment before it lost. In
    // that case `read_all` fails with the better error, which names the lost segment.
    read_all(directory, Identity([0; 16]))?;
    Err(WalError::damaged_header(file))
}

/// Reads the header of a segment, or returns `None` if it has no intact one. Fails if the format is not a
/// `known` one.
pub(super) fn read(file: &Path, known: &RangeInclusive<u32>) -> Result<Option<(u32, Header)>, WalError> {
    let mut bytes = Vec::with_capacity(HEADER_BYTES);
    disk()
        .open(file, Mode::Read)
        .and_then(|file| file.take(HEADER_BYTES as u64).read_to_end(&mut bytes))
        .map_err(WalError::io("read", file))?;
    match Header::decode(&bytes) {
        Some((found, _)) if !known.contains(&found) => Err(WalError::UnknownVersion {
            file: file.to_owned(),
            offset: VERSION_AT as u64,
            found,
            known: *known.end(),
        }),
        decoded => Ok(decoded),
    }
}

/// Checks that an intact header has this node's `identity`, and the `number` in its file's name.
pub(super) fn check(
    file: PathBuf,
    header: Header,
    number: u64,
    identity: Identity,
) -> Result<Header, WalError> {
    if header.identity != identity {
        return Err(WalError::WrongIdentity {
            file,
            offset: IDENTITY_AT as u64,
            expected: identity,
            found: header.identity,
        });
    }
    if header.segment != number {
        return Err(WalError::Misplaced {
            file,
            offset: SEGMENT_AT as u64,
            found: header.segment,
        });
    }
    // The first segment must begin at lsn 1. For any other, the records before it determine where it must
    // begin.
    if number == 1 && header.first_lsn != Lsn(1) {
        return Err(WalError::damaged_header(file));
    }
    Ok(header)
}

/// Checks that a segment without a header has no record. If it has a record, its header had been synced and
/// is now damaged.
pub(super) fn check_headerless(directory: &Directory, number: u64, last_lsn: Lsn) -> Result<(), WalError> {
    let file = directory.segment_path(number);
    let content = disk().read(&file).map_err(WalError::io("read", &file))?;
    let lsns = last_lsn.next().range_within(content.len());
    match Record::find_all(&content, 0..used_bytes(&content), number, lsns).next() {
        Some(_) => Err(WalError::damaged_header(file)),
        None => Ok(()),
    }
}
