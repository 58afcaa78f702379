//! Repairs the files after a scan that found a valid log: cuts the torn tail, syncs the records that stay,
//! and removes a segment without a header. A crash may interrupt any step: then the next scan comes to the
//! same result.

use super::directory::Directory;
use super::error::WalError;
use super::format::{Header, Identity, Lsn};
use super::recovery::Tail;
use super::segment::Segment;
use crate::disk::{Mode, disk};

/// Returns the segment to continue in: the repaired tail, or the first segment of a new log. Then every
/// replayed record is synced.
pub(super) fn repair(
    directory: &Directory,
    tail: Option<Tail>,
    headerless: Option<u64>,
    identity: Identity,
    segment_bytes: u64,
) -> Result<Segment, WalError> {
    let kept = tail
        .map(|tail| repair_tail(directory, tail, segment_bytes))
        .transpose()?;
    if let Some(number) = headerless {
        let file = directory.segment_path(number);
        disk().remove_file(&file).map_err(WalError::io("remove", &file))?;
    }
    // Also for the process before this one: it may have died after it created a file and before it synced the
    // name.
    directory.sync()?;
    if let Some(segment) = kept {
        return Ok(segment);
    }
    let mut segment = Segment::create(directory, 1, segment_bytes)?;
    segment.begin(&Header {
        segment: 1,
        identity,
        first_lsn: Lsn(1),
    })?;
    Ok(segment)
}

/// Writes zeros over the torn bytes and where the file is too short, and syncs the records that stay.
fn repair_tail(directory: &Directory, tail: Tail, segment_bytes: u64) -> Result<Segment, WalError> {
    let Tail {
        number,
        mut kept,
        unconfirmed,
        file_bytes,
        torn_bytes,
    } = tail;
    let end = kept.len();
    let bytes = segment_bytes.max(file_bytes as u64);
    let preallocated = disk().preallocated(bytes);
    let zeros_end = match (file_bytes as u64) < preallocated {
        true => preallocated as usize,
        false => end + torn_bytes,
    };
    kept.resize(zeros_end, 0);

    // Writes again every record that may not have been synced, although the file shows it. If the last
    // process died of a failed sync, the page cache still has the record, but marked clean. Then a sync alone
    // would succeed and the disk would never get it ("Can Applications Recover from fsync Failures?", USENIX
    // ATC 2020).
    let path = directory.segment_path(number);
    let file = disk().open(&path, Mode::Write);
    let file = file.map_err(WalError::io("open", &path))?;
    file.write_all_at(&kept[unconfirmed..], unconfirmed as u64)
        .map_err(WalError::io("repair", &path))?;
    file.sync_all().map_err(WalError::io("sync", &path))?;
    Ok(Segment::resume(number, path, file, &kept[..end], bytes))
}
