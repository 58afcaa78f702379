//! Compatibility between logs and programs of different releases.

use std::path::Path;

use super::directory::{Directory, segment_numbers, segment_path};
use super::error::{ReplayError, WalError};
use super::format::{HEADER_BYTES, Header, Identity, Layout, Lsn, VERSION, VERSION_2};
use super::{ScannedLog, Wal, headers, newest, recovery};
use crate::disk::{directory, disk};

/// The segment number of the fence. The fence is a file that is named like a segment, and holds only a header
/// of a later format. Release 0.1.0 reads it first, and refuses the log. Later releases continue a fenced log
/// in their own format.
pub(super) const FENCE: u64 = 0;

impl Wal {
    /// Keeps release 0.1.0 from opening the log in `dir`, for good. The log may be open: it uses the current
    /// format from its next group on.
    pub fn fence(dir: &Path, identity: Identity) -> Result<(), WalError> {
        let header = Header {
            segment: FENCE,
            identity,
            first_lsn: Lsn(0),
        };
        let file = segment_path(dir, FENCE);
        directory::replace_file(&file, &header.encode_as(VERSION)).map_err(WalError::io("write", &file))
    }

    /// Whether `dir` has a log, so that [`Wal::open`] would not begin a new one. This changes and locks
    /// nothing.
    ///
    /// # Errors
    /// `UnknownVersion` if the first segment has another format. Damage is left to [`Wal::open`].
    pub fn exists(dir: &Path) -> Result<bool, WalError> {
        // If the folder exists but cannot be listed, fail instead of reporting that there is no log.
        let numbers = if directory::exists(dir) {
            segment_numbers(dir)?
        } else {
            Vec::new()
        };
        let has_begun = directory::exists(&dir.join(newest::FILE));
        let Some(&first) = numbers.first() else {
            return Ok(has_begun);
        };
        match headers::read(&segment_path(dir, first), &(VERSION_2..=VERSION)) {
            Err(error @ WalError::UnknownVersion { .. }) => Err(error),
            Ok(None) => Ok(has_begun || numbers != [1]),
            _ => Ok(true),
        }
    }

    /// Reads a log of format 1 as [`Wal::scan`] reads a current one, and changes nothing. The segments of the
    /// two formats differ only in their version number. Returns the log's identity, and a lock that lasts
    /// until it is dropped.
    ///
    /// # Errors
    /// As [`Wal::open`].
    pub fn read_format_1(
        dir: &Path,
        replay: impl FnMut(Lsn, u8, &[u8]) -> Result<(), ReplayError>,
    ) -> Result<(Identity, impl Sized + 'static), WalError> {
        let directory = Directory::open(dir)?.accepting_only_format(1);
        let identity = headers::identity(&directory)?;
        recovery::scan(&directory, identity, replay)?;
        Ok((identity, directory))
    }
}

impl ScannedLog {
    /// Checks that a log last written by release 0.5.0 or earlier has not lost its end. Those releases do not
    /// record their last segment in the file `newest`, so the check relies on two weaker signs:
    ///
    /// - A segment was truncated if it ends among its records and has an unexpected size.
    /// - A segment is lost if no preallocated file follows the last records. Only 0.5.0 is known to create
    ///   that file before writing a record, so this sign counts only if `is_of_0_5_0`.
    pub fn check_end_of_older_log(&self, is_of_0_5_0: bool) -> Result<(), WalError> {
        let named = self.scan.newest.map(|newest| newest.number);
        let Some(tail) = self.scan.tail.as_ref().filter(|tail| named != Some(tail.number)) else {
            return Ok(());
        };
        let path = |number| self.directory.segment_path(number);

        let bytes = tail.file_bytes as u64;
        let configured = self.config.segment_bytes;
        let is_as_configured =
            (disk().preallocated(configured)..=Layout::new(configured).file_bytes).contains(&bytes);
        let is_as_previous = self.scan.report.segments > 1
            && disk()
                .metadata(&path(tail.number - 1))
                .is_ok_and(|previous| previous.bytes == bytes);
        if tail.is_open_ended && !is_as_configured && !is_as_previous {
            return Err(newest::truncation_error(&path(tail.number), bytes));
        }

        let has_records = tail.kept.len() > HEADER_BYTES;
        if is_of_0_5_0 && named.is_none() && has_records && self.scan.headerless.is_none() {
            let file = path(tail.number + 1);
            return Err(WalError::MissingSegment { file });
        }
        Ok(())
    }
}
