//! The file of one table, read without opening its tree.
//!
//! ```text
//!   | sections | table of contents | ... its checksum 16 | its offset 8 | its length 8 |
//! ```
//! The sections hold the rows, the index, the filter and the metadata, in blocks that each have a checksum.

use super::error::{ensure_intact, io_error};
use lsm_tree::coding::Decode;
use lsm_tree::table::block::Header;
use lsm_tree::{Cache, Checksum, DescriptorTable, Table};
use std::cmp::Ordering;
use std::fs::{self, File};
use std::io::ErrorKind::InvalidData;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use xxhash_rust::xxh3::{Xxh3Default, xxh3_128};

/// The size of a table file's trailer: the checksum, offset and length of its table of contents.
const TRAILER_BYTES: i64 = 32;

/// A table, as its manifest lists it.
#[derive(Clone, Debug)]
pub struct TableFile {
    pub manifest: PathBuf,
    pub id: u64,
    /// The checksum of the whole file.
    pub checksum: u128,
}

impl TableFile {
    /// The directory of the tree.
    pub(super) fn dir(&self) -> &Path {
        self.manifest.parent().expect("a manifest is in a directory")
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.manifest.with_file_name(format!("tables/{}", self.id))
    }

    /// Whether the timestamps show that the table is unchanged since its manifest was written. Tables are immutable,
    /// so a newer timestamp may mean that another program has replaced the file. The caller then verifies the
    /// whole file's checksum, since even a table of another store has a valid trailer.
    pub(super) fn is_untouched(&self) -> bool {
        self.compare_time_with_manifest().is_some_and(Ordering::is_lt)
    }

    /// Compares the last change of the table's inode with the time at which the manifest was written.
    pub(super) fn compare_time_with_manifest(&self) -> Option<Ordering> {
        let table = fs::metadata(self.path()).ok()?;
        let manifest = fs::metadata(&self.manifest).ok()?;
        Some((table.ctime(), table.ctime_nsec()).cmp(&(manifest.mtime(), manifest.mtime_nsec())))
    }

    /// Verifies the checksum of the table of contents. `lsm-tree` allocates memory according to a
    /// count in there before it verifies the checksum, so a flipped bit could abort the process.
    pub(super) fn check_trailer(&self) -> io::Result<()> {
        check_trailer(File::open(self.path())?)
    }

    /// Opens the table for reading. Fails if its metadata is damaged, or is that of a table with another id.
    pub(super) fn open(&self, cache: &Arc<Cache>, files: Option<&Arc<DescriptorTable>>) -> io::Result<Table> {
        self.check_trailer()?;
        let checksum = Checksum::from_raw(self.checksum);
        let sequence_offset = 0;
        let tree_id = 0;
        let is_pinned = false;
        let table = Table::recover(
            self.path(),
            checksum,
            sequence_offset,
            tree_id,
            Arc::clone(cache),
            files.cloned(),
            is_pinned,
            is_pinned,
        );
        let table = table.map_err(io_error)?;
        ensure_intact(table.id() == self.id).map(|()| table)
    }
}

fn check_trailer(mut file: impl Read + Seek) -> io::Result<()> {
    seek(&mut file, SeekFrom::End(-TRAILER_BYTES))?;
    let checksum = u128::from_le_bytes(read_array(&mut file)?);
    let offset = u64::from_le_bytes(read_array(&mut file)?);
    let length = u64::from_le_bytes(read_array(&mut file)?);
    seek(&mut file, SeekFrom::Start(offset))?;
    ensure_intact(checksum_of(BufReader::new(file.take(length)))? == checksum)
}

/// Seeks in a table's file. An impossible position is reported as damage. Any other error may be transient,
/// and is returned as it is.
fn seek(file: &mut impl Seek, to: SeekFrom) -> io::Result<()> {
    match file.seek(to) {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => Err(InvalidData.into()),
        sought => sought.map(drop),
    }
}

/// Verifies each block in a table's `content`. Returns the byte ranges that `lsm-tree` has passed to the file in
/// one call each, in order.
pub(super) fn check_blocks(content: &[u8]) -> io::Result<Vec<Range<usize>>> {
    check_trailer(io::Cursor::new(content))?;
    let sections = sfa::Reader::from_reader(&mut io::Cursor::new(content)).map_err(|_| InvalidData)?;
    let is_partitioned = |name: &[u8]| {
        name == b"index" || (name == b"filter" && sections.toc().section(b"filter_tli").is_some())
    };
    let mut writes = Vec::new();
    for section in sections.toc().iter() {
        let range = section.pos() as usize..section.pos().saturating_add(section.len()) as usize;
        if section.name() == b"table_version" {
            ensure_intact(content.get(range) == Some(&[3]))?;
            continue;
        }
        let payloads = verified_payloads(content, range.clone())?;
        if is_partitioned(section.name()) {
            writes.push(range);
        } else {
            writes.extend(payloads);
        }
    }
    Ok(writes)
}

/// Verifies the blocks in one `section` of `content`, and returns where their payloads are.
fn verified_payloads(content: &[u8], section: Range<usize>) -> io::Result<Vec<Range<usize>>> {
    let mut rest = content.get(section.clone()).ok_or(InvalidData)?;
    let mut payloads = Vec::new();
    while !rest.is_empty() {
        let header = Header::decode_from(&mut rest).map_err(io_error)?;
        let start = section.end - rest.len();
        let payload = rest.split_off(..header.data_length as usize).ok_or(InvalidData)?;
        ensure_intact(xxh3_128(payload) == header.checksum.into_u128())?;
        payloads.push(start..start + payload.len());
    }
    Ok(payloads)
}

pub(super) fn checksum_of(mut content: impl BufRead) -> io::Result<u128> {
    let mut hasher = Xxh3Default::new();
    while let bytes @ [_, ..] = content.fill_buf()? {
        hasher.update(bytes);
        let count = bytes.len();
        content.consume(count);
    }
    Ok(hasher.digest128())
}

pub(super) fn read_array<const N: usize>(from: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    from.read_exact(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Failing(io::ErrorKind);

    impl Seek for Failing {
        fn seek(&mut self, _: SeekFrom) -> io::Result<u64> {
            Err(self.0.into())
        }
    }

    #[test]
    fn only_an_impossible_position_makes_a_failed_seek_damage() {
        use io::ErrorKind::{InvalidInput, TimedOut};
        for (error, expected) in [(InvalidInput, InvalidData), (TimedOut, TimedOut)] {
            let failed = seek(&mut Failing(error), SeekFrom::Start(0)).unwrap_err();
            assert_eq!(failed.kind(), expected);
        }
    }
}
