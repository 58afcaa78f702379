//! The file of one partition: a header, then pages of items.

use super::{BackupError, PartitionManifest};
use katakv_codec as codec;
use katakv_core::{EpochHistory, Partition};
use katakv_storage::blocks;
use katakv_wire::wire::Items;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{BufReader, BufWriter, IntoInnerError};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// The largest block: no node sends a larger page.
const BLOCK_BYTES_MAX: u32 = codec::VALUE_BYTES_MAX as u32;

/// The first block of a partition's file.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Header {
    partition: Partition,
    epoch_history: EpochHistory,
}

pub(super) fn path(dir: &Path, partition: Partition) -> PathBuf {
    dir.join(format!("p{}.state", partition.0))
}

/// Writes the file of a partition.
pub(super) struct Writer {
    path: PathBuf,
    file: BufWriter<File>,
    /// The counts and the checksum of the pages written so far.
    manifest: PartitionManifest,
}

impl Writer {
    pub(super) fn create(
        dir: &Path,
        partition: Partition,
        epoch_history: EpochHistory,
    ) -> Result<Writer, BackupError> {
        let path = path(dir, partition);
        let mut options = File::options();
        // Only the owner may read the file, because other users may have access to the directory.
        let options = options.write(true).create(true).truncate(true).mode(0o600);
        let file = options.open(&path).map_err(BackupError::io("create", &path))?;
        let mut writer = Writer {
            path,
            file: BufWriter::new(file),
            manifest: PartitionManifest::new(partition, epoch_history.last()),
        };
        writer.block(&Header {
            partition,
            epoch_history,
        })?;
        Ok(writer)
    }

    pub(super) fn page(&mut self, items: &Items) -> Result<(), BackupError> {
        items.iter().for_each(|item| self.manifest.add(item));
        self.block(items)
    }

    fn block(&mut self, value: &impl Serialize) -> Result<(), BackupError> {
        let written = blocks::write(&mut self.file, &codec::encode(value));
        written.map_err(BackupError::io("write", &self.path))
    }

    /// Makes the file durable.
    pub(super) fn finish(self) -> Result<PartitionManifest, BackupError> {
        let file = self.file.into_inner().map_err(IntoInnerError::into_error);
        file.and_then(|file| file.sync_all())
            .map_err(BackupError::io("sync", &self.path))?;
        Ok(self.manifest)
    }
}

/// Reads the file of a partition.
pub(super) struct Reader {
    path: PathBuf,
    file: BufReader<File>,
}

impl Reader {
    /// Opens the file, and reads its header.
    pub(super) fn open(dir: &Path, partition: Partition) -> Result<(Reader, Header), BackupError> {
        let path = path(dir, partition);
        let file = BufReader::new(File::open(&path).map_err(BackupError::io("read", &path))?);
        let mut reader = Reader { path, file };
        let header = reader.block()?;
        let header = header.ok_or_else(|| BackupError::damaged(&reader.path, "it is empty"))?;
        Ok((reader, header))
    }

    /// The next page, if there is one.
    pub(super) fn page(&mut self) -> Result<Option<Items>, BackupError> {
        self.block()
    }

    fn block<T: DeserializeOwned>(&mut self) -> Result<Option<T>, BackupError> {
        let block = blocks::read(&mut self.file, BLOCK_BYTES_MAX).map_err(BackupError::block(&self.path))?;
        let decoded = block.map(|block| codec::decode(&block)).transpose();
        decoded.map_err(|error| BackupError::damaged(&self.path, error))
    }
}

/// Reads a file, calls `take` with the items of each page, and returns the epoch history. The file is checked
/// against `expected` only at the end, so `take` sees unverified items.
pub(super) fn read(
    dir: &Path,
    expected: &PartitionManifest,
    mut take: impl FnMut(&Items) -> Result<(), BackupError>,
) -> Result<EpochHistory, BackupError> {
    let (mut file, header) = Reader::open(dir, expected.partition)?;
    let mut found = PartitionManifest::new(header.partition, header.epoch_history.last());
    while let Some(items) = file.page()? {
        items.iter().for_each(|item| found.add(item));
        take(&items)?;
    }
    if found != *expected || !header.epoch_history.is_valid() {
        return Err(BackupError::damaged(&file.path, "it does not match the manifest"));
    }
    Ok(header.epoch_history)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each block has its checksum, so only the manifest shows that whole ones are missing.
    #[test]
    fn a_file_without_its_last_page_is_damaged() {
        let dir = tempfile::tempdir().unwrap();
        let write = |pages| {
            let mut writer = Writer::create(dir.path(), Partition(3), EpochHistory::default()).unwrap();
            for _ in 0..pages {
                writer
                    .page(&Items::from_iter([("k".into(), "v".into())]))
                    .unwrap();
            }
            writer.finish().unwrap()
        };
        let manifest = write(2);
        assert!(read(dir.path(), &manifest, |_| Ok(())).is_ok());
        write(1);
        assert!(read(dir.path(), &manifest, |_| Ok(())).is_err());
    }
}
