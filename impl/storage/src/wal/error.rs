//! The errors of the log, and what to do about each.

use std::io;
use std::path::{Path, PathBuf};

use super::format::{Identity, Lsn};
use crate::disk::owner;

/// Why the caller of [`Wal::open`](super::Wal::open) does not accept a record.
pub type ReplayError = Box<dyn std::error::Error + Send + Sync>;

/// An error of the write-ahead log. Offsets are in bytes from the beginning of the file.
///
/// [`Wal::open`](super::Wal::open) can return every variant except `PayloadTooLarge` and `Poisoned`. It has
/// changed no file then, unless the error is `Io`. `append`, `flush` and `sync` return `PayloadTooLarge`,
/// `Io` and `Poisoned`. [`WalHandle`](super::WalHandle) returns `PayloadTooLarge` and `Poisoned`.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each message explains its fields")]
pub enum WalError {
    /// The operating system refused an operation. The kind `InvalidData` means that the file is truncated or
    /// damaged: do as for `Damaged`.
    ///
    /// From `open`: remove the cause and open again. From `append`, `flush` or `sync`: the log is poisoned.
    /// End the process, because nobody knows which of the records that are not synced the disk has.
    #[error(
        "cannot {action} {}: {source}. {}",
        file.display(),
        match source.kind() {
            io::ErrorKind::PermissionDenied => owner::PERMISSION_ADVICE,
            io::ErrorKind::InvalidData => "Check the disk",
            _ => "Check the disk and its free space before starting again",
        }
    )]
    Io {
        action: &'static str,
        file: PathBuf,
        source: io::Error,
    },

    /// Another process, or another `Wal` of this one, has the directory open. Stop it, then open again.
    #[error("{} is in use. Stop the process that has it open before starting this one", dir.display())]
    InUse { dir: PathBuf },

    /// `segment_bytes` of the configuration leaves no room for a record. Correct the configuration.
    #[error("segment_bytes is {segment_bytes}, but must be at least {min}. Correct the configuration")]
    SegmentTooSmall { segment_bytes: u64, min: u64 },

    /// Something that had been synced is not intact any more. Do not serve from this log. Keep the directory
    /// for examination, and rebuild the replica from its peers.
    #[error(
        "{}: offset {offset}: the {part} was synced and is now damaged. Keep the directory for examination, \
         and check the disk",
        file.display()
    )]
    Damaged {
        file: PathBuf,
        offset: u64,
        part: DamagedPart,
    },

    /// A segment is missing, and no record replaces its content. If somebody moved the
    /// file, put it back. Otherwise do as for `Damaged`.
    #[error(
        "{} is missing from the log. If it was moved while the node was stopped, put it back",
        file.display()
    )]
    MissingSegment { file: PathBuf },

    /// The number in a segment's header is not that of its file name: somebody renamed or copied the file.
    /// Restore the right one.
    #[error(
        "{}: offset {offset}: this is segment {found} under a wrong name. Restore the files to their places",
        file.display()
    )]
    Misplaced { file: PathBuf, offset: u64, found: u64 },

    /// The log belongs to another node or cluster. Configure this node's own directory.
    #[error(
        "{}: offset {offset}: the log belongs to {found}, this node is {expected}. \
         Configure this node's own directory",
        file.display()
    )]
    WrongIdentity {
        file: PathBuf,
        offset: u64,
        expected: Identity,
        found: Identity,
    },

    /// Another version of the program wrote the segment. If that version is a later one, start it. If the log
    /// has format 1, convert the log.
    #[error(
        "{}: offset {offset}: it has format version {found}, and katakv {} reads up to {known}. Nothing was \
         changed. {}",
        file.display(),
        env!("CARGO_PKG_VERSION"),
        match found {
            1 => "Convert the data of the cluster with `katakv-convert`: see specs/running/upgrades.md",
            _ => "Start the version of the program that wrote it",
        }
    )]
    UnknownVersion {
        file: PathBuf,
        offset: u64,
        found: u32,
        known: u32,
    },

    /// The payload does not fit into a record. Nothing was appended and the log is still good: split the
    /// payload.
    #[error("a payload of {bytes} bytes exceeds the limit of {max} bytes")]
    PayloadTooLarge { bytes: usize, max: usize },

    /// The caller does not accept an intact record, so nothing was changed. Either another version of the
    /// program wrote it, or a defective one. Keep the directory, and start the right version or rebuild the
    /// replica from its peers.
    #[error("{}: offset {offset}: the record of lsn {lsn} (partition {partition}): {reason}", file.display())]
    Refused {
        file: PathBuf,
        offset: u64,
        lsn: Lsn,
        partition: u8,
        #[source]
        reason: ReplayError,
    },

    /// An earlier operation failed with `Io`. End the process.
    #[error("an earlier failure left the state of the log unknown. End the process and open the log again")]
    Poisoned,
}

impl WalError {
    /// For `map_err`: `action`, a verb, failed on `file`.
    pub fn io(action: &'static str, file: &Path) -> impl FnOnce(io::Error) -> WalError {
        move |source| WalError::Io {
            action,
            file: file.to_owned(),
            source: owner::explain_permission_error(source, file),
        }
    }

    pub(super) fn damaged_header(file: PathBuf) -> WalError {
        WalError::Damaged {
            file,
            offset: 0,
            part: DamagedPart::Header,
        }
    }
}

/// The part of a segment that [`WalError::Damaged`] is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DamagedPart {
    /// The segment's header is damaged, so nothing in the segment can be trusted.
    #[error("header of the segment")]
    Header,
    /// The record with this lsn is damaged. The records before it are intact, and those after it may be.
    #[error("record of lsn {0}")]
    Record(Lsn),
}
