//! The directory of a log: the names of its segments, its lock, and the sync that makes new names durable.

use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use super::error::WalError;
use super::format::{VERSION, VERSION_2};
use super::versions::FENCE;
use crate::disk::directory;
use crate::disk::{Lock, disk};

/// An open directory. No other `Wal` can open it until this is dropped.
#[derive(Debug)]
pub(super) struct Directory {
    pub(super) path: PathBuf,
    /// The format versions that the log's segments may have.
    pub(super) formats: RangeInclusive<u32>,
    _lock: Lock,
}

impl Directory {
    /// Opens and locks the directory, and creates it if it is missing. Its parent must exist.
    pub(super) fn open(path: &Path) -> Result<Directory, WalError> {
        match disk().create_private_directory(path) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
                return Err(WalError::io("create", path)(error));
            }
            _ => {}
        }
        // Sync even if the directory existed: the process that created it may have died before it synced the
        // parent.
        directory::sync_name(path).map_err(WalError::io("sync the name of", path))?;
        // Locks the directory itself, so no lock file is left behind.
        let lock = disk().lock(path).map_err(WalError::io("lock", path))?;
        Ok(Directory {
            path: path.to_owned(),
            formats: VERSION_2..=VERSION,
            _lock: lock.ok_or_else(|| WalError::InUse { dir: path.to_owned() })?,
        })
    }

    /// Returns this directory, set to accept only segments of the older `format`.
    pub(super) fn accepting_only_format(self, format: u32) -> Directory {
        let formats = format..=format;
        Directory { formats, ..self }
    }

    pub(super) fn has_fence(&self) -> bool {
        directory::exists(&self.segment_path(FENCE))
    }

    /// Makes created and removed names durable.
    pub(super) fn sync(&self) -> Result<(), WalError> {
        disk().sync(&self.path).map_err(WalError::io("sync", &self.path))
    }

    pub(super) fn segment_path(&self, segment: u64) -> PathBuf {
        segment_path(&self.path, segment)
    }
}

pub(super) fn segment_path(dir: &Path, segment: u64) -> PathBuf {
    dir.join(format!("wal-{segment:08}.seg"))
}

/// The numbers of the segments in `dir`, ascending. The fence and files with other names are ignored.
pub(super) fn segment_numbers(dir: &Path) -> Result<Vec<u64>, WalError> {
    let mut segments = Vec::new();
    for path in disk().list(dir).map_err(WalError::io("list", dir))? {
        let name = path.file_name().unwrap_or_default();
        let digits = name
            .to_str()
            .and_then(|name| name.strip_prefix("wal-")?.strip_suffix(".seg"));
        let number = digits.and_then(|digits| digits.parse::<u64>().ok());
        // Accept only names that `segment_path` makes: "wal-1.seg" is not the file "wal-00000001.seg".
        let is_segment = |number: &u64| *number != FENCE && segment_path(dir, *number) == path;
        segments.extend(number.filter(is_segment));
    }
    segments.sort_unstable();
    Ok(segments)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn a_directory_that_cannot_be_synced_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let directory = Directory::open(dir.path()).unwrap();
        directory.sync().unwrap();
        dir.close().unwrap();
        assert_matches!(directory.sync(), Err(WalError::Io { .. }));
    }
}
