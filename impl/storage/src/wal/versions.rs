//! Logs and programs of different versions.

use std::path::Path;

use super::directory::{Directory, segment_path, segments};
use super::error::{ReplayError, WalError};
use super::format::{Header, Identity, Lsn, VERSION, VERSION_2};
use super::{Wal, headers, recovery};

/// The number of the fence: a file that is named like a segment, and has only a header of a later version. 0.1.0
/// reads it first, and refuses the log. Later programs continue it in their format.
pub(super) const FENCE: u64 = 0;

impl Wal {
    /// Keeps 0.1.0 from opening the log in `dir`, for good. The log may be open: from its next group on, it has
    /// the format of today.
    #[doc(hidden)]
    pub fn fence(dir: &Path, identity: Identity) -> Result<(), WalError> {
        let header = Header {
            segment: FENCE,
            identity,
            first_lsn: Lsn(0),
        };
        let file = segment_path(dir, FENCE);
        crate::disk::directory::replace_file(&file, &header.encode_as(VERSION))
            .map_err(WalError::io("write", &file))
    }

    /// Whether `dir` has a log, and [`Wal::open`] would not begin a new one. It changes and locks nothing.
    ///
    /// # Errors
    /// `UnknownVersion` if the first one is of another format. Damage is left to [`Wal::open`].
    #[doc(hidden)]
    pub fn exists(dir: &Path) -> Result<bool, WalError> {
        let numbers = segments(dir).unwrap_or_default();
        let Some(&first) = numbers.first() else {
            return Ok(false);
        };
        match headers::read(&segment_path(dir, first), &(VERSION_2..=VERSION)) {
            Err(error @ WalError::UnknownVersion { .. }) => Err(error),
            Ok(None) => Ok(numbers != [1]),
            _ => Ok(true),
        }
    }

    /// Reads a log of format 1 as [`Wal::scan`] reads one of today, and changes nothing. The segments of the two differ
    /// only in that number. Returns the log's identity, and a lock that lasts until it is dropped.
    ///
    /// # Errors
    /// As [`Wal::open`].
    pub fn read_format_1(
        dir: &Path,
        replay: impl FnMut(Lsn, u8, &[u8]) -> Result<(), ReplayError>,
    ) -> Result<(Identity, impl Sized + 'static), WalError> {
        let directory = Directory::open(dir)?.of_format(1);
        let identity = headers::identity(&directory)?;
        recovery::scan(&directory, identity, replay)?;
        Ok((identity, directory))
    }
}
