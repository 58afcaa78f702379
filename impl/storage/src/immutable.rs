//! The files of a running node that never change: its tables, and the closed segments of its log. They can be verified
//! without a lock, one at a time. A compaction or a purge may delete one at any moment.

pub use crate::disk::lsm::corrections::Correction;
use crate::disk::lsm::error::is_caused_by_content;
pub use crate::disk::lsm::error::is_transient;
use crate::disk::{Mismatch, TableFile, disk};
use crate::wal::{self, Identity, WalError};
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// Identifies an immutable file within its data directory. Among files of one kind, a newer file has a
/// greater id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FileId {
    Table(u64),
    Segment(u64),
}

/// A table or a closed segment.
#[derive(Debug)]
pub struct ImmutableFile {
    pub path: PathBuf,
    kind: Kind,
}

#[derive(Debug)]
enum Kind {
    Table(TableFile),
    Segment(u64),
}

/// Lists the immutable files of the data directory `dir`. A concurrent compaction or purge can make this fail.
pub fn list(dir: &Path) -> io::Result<Vec<ImmutableFile>> {
    let tables = disk().tables(&dir.join("store"))?.into_iter();
    let tables = tables.map(|table| (table.path(), Kind::Table(table)));
    let segments = wal::closed_segments(&dir.join("wal"))
        .map_err(io_error)?
        .into_iter();
    let all = tables.chain(segments.map(|(number, path)| (path, Kind::Segment(number))));
    Ok(all.map(|(path, kind)| ImmutableFile { path, kind }).collect())
}

/// Reads the table `id` of the data directory `dir` from the disk, unless a compaction has removed it. Only a damaged
/// file gives an error of the kind `InvalidData`.
pub fn read_table(dir: &Path, id: u64) -> io::Result<()> {
    let tables = disk().tables(&dir.join("store")).map_err(io::Error::other)?;
    let table = tables.iter().find(|table| table.id == id);
    match table.map(|table| disk().verify_table(table)) {
        Some(Err(error)) if is_caused_by_content(&error) => Err(ErrorKind::InvalidData.into()),
        Some(Err(error)) => Err(error),
        _ => Ok(()),
    }
}

impl ImmutableFile {
    pub fn id(&self) -> FileId {
        match &self.kind {
            Kind::Table(table) => FileId::Table(table.id),
            Kind::Segment(number) => FileId::Segment(*number),
        }
    }

    /// Reads the whole file from the disk, and verifies it as `check-data` does. Damage has the kind `InvalidData`.
    /// A [`Mismatch`] is damage, too, unless the caller proves it harmless.
    pub fn verify(&self, identity: Identity) -> io::Result<Option<Mismatch>> {
        match &self.kind {
            Kind::Table(table) => disk().verify_table(table),
            Kind::Segment(number) => {
                let dir = self.path.parent().expect("a segment is in the log's directory");
                wal::verify_closed(dir, *number, identity)
                    .map(|()| None)
                    .map_err(io_error)
            }
        }
    }
}

fn io_error(error: WalError) -> io::Error {
    match error {
        WalError::Io { source, .. } => source,
        damage => io::Error::new(ErrorKind::InvalidData, damage),
    }
}
