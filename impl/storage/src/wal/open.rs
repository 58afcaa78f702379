//! Opens a log: reads and checks all of it, and only then changes the files.

use std::path::Path;
use std::sync::Arc;

use super::directory::Directory;
use super::error::{ReplayError, WalError};
use super::format::{HEADER_BYTES, Identity, Layout, Lsn, RECORD_HEADER_BYTES};
use super::log::{Wal, WalConfig};
use super::recovery::{self, RecoveryReport, Scan, TornTail};
use super::repair::repair;
use super::{headers, newest};
use katakv_platform::Mechanism;

impl Wal {
    /// Opens the log in `dir`, or creates one, and calls `replay` with lsn, partition and payload of each
    /// record, in order. The first record has lsn 1, unless earlier ones were purged. If `replay` returns an
    /// error, opening fails.
    ///
    /// When this returns, all replayed records are synced. It creates the directory if it is missing, but not
    /// the parent, and locks it until the `Wal` is dropped. It holds one segment at a time in memory.
    ///
    /// # Errors
    /// Any [`WalError`] except `PayloadTooLarge` and `Poisoned`. Then discard what `replay` has built.
    /// Nothing on the disk changes before the whole log has been read and is valid.
    pub fn open(
        dir: &Path,
        identity: Identity,
        config: WalConfig,
        replay: impl FnMut(Lsn, u8, &[u8]) -> Result<(), ReplayError>,
    ) -> Result<(Wal, RecoveryReport), WalError> {
        Wal::scan(dir, identity, config, replay)?.repair()
    }

    /// The identity in the log's first segment.
    ///
    /// # Errors
    /// `Io`, or `Damaged` if it cannot be read.
    pub fn identity(dir: &Path) -> Result<Identity, WalError> {
        headers::identity(&Directory::open(dir)?)
    }

    /// Checks that the segment numbers in `dir` have no gap, and that the newest segment exists at its full
    /// size. Safe to call while the log is open.
    pub fn check_files(dir: &Path) -> Result<(), WalError> {
        newest::list_segments(dir).map(drop)
    }

    /// Locks the directory of a log until the result is dropped, so that it can be moved away. No `Wal` can
    /// open it during that time.
    ///
    /// # Errors
    /// [`WalError::InUse`], if it is locked already, or [`WalError::Io`].
    pub fn lock(dir: &Path) -> Result<impl Sized + use<>, WalError> {
        Directory::open(dir)
    }

    /// Returns a guard that keeps the log's directory locked, even after the log is closed.
    pub fn share_lock(&self) -> crate::disk::Lock {
        Box::new(Arc::clone(&self.directory))
    }

    /// The first half of [`Wal::open`]: reads the whole log and changes nothing. Use it if more must be
    /// checked before a torn tail is cut. The directory is locked from here on.
    ///
    /// # Errors
    /// As [`Wal::open`].
    pub fn scan(
        dir: &Path,
        identity: Identity,
        config: WalConfig,
        replay: impl FnMut(Lsn, u8, &[u8]) -> Result<(), ReplayError>,
    ) -> Result<ScannedLog, WalError> {
        let min = (HEADER_BYTES + RECORD_HEADER_BYTES + 1) as u64;
        let segment_bytes = config.segment_bytes;
        if segment_bytes < min {
            return Err(WalError::SegmentTooSmall { segment_bytes, min });
        }
        let directory = Arc::new(Directory::open(dir)?);
        let scan = recovery::scan(&directory, identity, replay)?;
        Ok(ScannedLog {
            directory,
            identity,
            config,
            scan,
        })
    }
}

/// A log that was read and is valid. Dropping it leaves the files as they are.
#[derive(Debug)]
pub struct ScannedLog {
    pub(super) directory: Arc<Directory>,
    identity: Identity,
    pub(super) config: WalConfig,
    pub(super) scan: Scan,
}

impl ScannedLog {
    /// What the scan found.
    pub fn report(&self) -> &RecoveryReport {
        &self.scan.report
    }

    /// Returns an error that reports the segment before the oldest remaining one as missing. Callers use it
    /// when the log's beginning is gone, and no checkpoint replaces it.
    pub fn missing_beginning(&self) -> WalError {
        let file = self.directory.segment_path(self.scan.report.first_segment - 1);
        WalError::MissingSegment { file }
    }

    /// The second half of [`Wal::open`]: cuts the torn tail, and syncs the records that stay.
    ///
    /// # Errors
    /// `Io`.
    pub fn repair(self) -> Result<(Wal, RecoveryReport), WalError> {
        let ScannedLog {
            directory,
            identity,
            config,
            scan,
        } = self;
        let report = scan.report;
        let segment = repair(
            &directory,
            scan.tail,
            scan.headerless,
            scan.newest,
            identity,
            Layout::new(config.segment_bytes),
        )?;
        if let Some(TornTail {
            file,
            offset,
            bytes,
            intact_records,
        }) = &report.torn_tail
        {
            Mechanism::TornTail.reached();
            tracing::warn!(file = %file.display(), offset, bytes, intact_records, "cut a torn tail");
        }
        let wal = Wal {
            directory,
            identity,
            config,
            first_segment: report.first_segment,
            segment,
            next: None,
            buffer: Vec::new(),
            appended_through: report.last_lsn,
            synced_through: report.last_lsn,
            padding_bytes: 0,
            poisoned: false,
        };
        Ok((wal, report))
    }
}
