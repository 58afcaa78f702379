//! The file `synced` in a data directory: how far the log was synced, kept outside the log.
//!
//! A log whose last records have turned into zeros looks as it did before they were written. So does an
//! earlier copy of the log. This file tells both from a complete log.
//!
//! The node overwrites the file after each sync of the log, before it acts on that sync. The node does not
//! wait for the file's own sync, so a power failure may leave an older position, or corrupt the file. The
//! position is therefore only a lower bound, and a corrupt file is ignored.

use super::OpenError;
use katakv_storage::disk::{File, Mode, directory, disk};
use katakv_storage::wal::Lsn;
use std::io::ErrorKind;
use std::path::Path;

pub(super) const FILE: &str = "synced";

/// The file's content: the LSN of the last synced record, and a checksum of that LSN.
type Content = [u8; 12];

fn encode(Lsn(lsn): Lsn) -> Content {
    let mut content = [0; _];
    let position = lsn.to_le_bytes();
    content[..8].copy_from_slice(&position);
    content[8..].copy_from_slice(&crc32c::crc32c(&position).to_le_bytes());
    content
}

fn read(dir: &Path) -> Result<Option<Lsn>, OpenError> {
    let file = dir.join(FILE);
    let content = match disk().read(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        content => content.map_err(|source| OpenError::UnreadableSynced { file, source })?,
    };
    let lsn = content.first_chunk().map(|bytes| Lsn(u64::from_le_bytes(*bytes)));
    Ok(lsn.filter(|lsn| content == encode(*lsn)))
}

/// Fails if the log in `dir`, whose last record is `last`, has lost records that were synced.
pub(super) fn check(dir: &Path, last: Lsn) -> Result<(), OpenError> {
    match read(dir)? {
        Some(synced) if synced > last => Err(OpenError::ShortLog {
            log: dir.join("wal"),
            last,
            synced,
        }),
        _ => Ok(()),
    }
}

/// The file `synced`, which a running node keeps open.
#[derive(Debug)]
pub struct SyncedFile(Option<Box<dyn File>>);

impl SyncedFile {
    /// Creates the file in `dir`, whose log is synced through `lsn`. An existing file is replaced and not
    /// overwritten, so that a hard-linked copy of the directory keeps the old one. If replacing fails, the
    /// node goes on with the old file, because it must start even with a full disk.
    pub fn create(dir: &Path, lsn: Lsn) -> SyncedFile {
        let file = dir.join(FILE);
        let replaced = directory::replace_file(&file, &encode(lsn));
        let opened = disk()
            .open(&file, Mode::Write)
            .map_err(|error| replaced.err().unwrap_or(error));
        let warn = |error: &std::io::Error| tracing::warn!(%error, "cannot write {}: a loss of the log's end may go unnoticed", file.display());
        SyncedFile(opened.inspect_err(warn).ok())
    }

    /// Records that the log is synced through `lsn`. Errors are ignored: they leave an older position in the
    /// file, or none.
    pub fn note(&self, lsn: Lsn) {
        let _ = self.0.as_ref().map(|file| file.write_all_at(&encode(lsn), 0));
    }

    /// Syncs the file, so that the position survives a power failure. Errors are ignored.
    pub fn sync(&self) {
        let _ = self.0.as_ref().map(|file| file.sync_data());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;
    use std::fs;

    #[test]
    fn a_log_must_reach_the_noted_position_unless_the_file_is_lost_or_ruined() {
        let dir = tempfile::tempdir().unwrap();
        check(dir.path(), Lsn(0)).unwrap();
        SyncedFile::create(dir.path(), Lsn(3)).note(Lsn(7));
        assert!(check(dir.path(), Lsn(7)).is_ok() && check(dir.path(), Lsn(8)).is_ok());
        assert_matches!(check(dir.path(), Lsn(6)), Err(error) if error.needs_rebuild());
        let file = dir.path().join(FILE);
        let content = fs::read(&file).unwrap();
        assert_eq!(hex::encode(&content[..8]), "0700000000000000");
        for place in 0..content.len() {
            let mut ruined = content.clone();
            ruined[place] ^= 0x80;
            fs::write(&file, ruined).unwrap();
            check(dir.path(), Lsn(7)).unwrap();
        }
    }

    #[test]
    fn a_read_error_does_not_switch_the_check_off() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join(FILE)).unwrap();
        assert_matches!(check(dir.path(), Lsn(7)), Err(error) if !error.needs_rebuild());
    }
}
