//! The interface between the store and its tables: sorted rows, and writes that are atomic and durable.
//!
//! An error of the kind `InvalidData` means that a file is damaged. `Unsupported` means another format.

use super::sample::Sample;
use std::io;
use std::ops::{Bound, Range};
use std::path::PathBuf;
use std::sync::Arc;

pub use super::lsm::error::{read_error, stale_error};
pub use lsm_tree::Slice;

/// A key with its new row. `None` removes the key.
pub type Write = io::Result<(Slice, Option<Slice>)>;

/// An iterator over keys and their rows, in key order. Rows are read lazily.
pub type Rows = Box<dyn Iterator<Item = io::Result<(Slice, Slice)>>>;

/// The payload of an error that a read of one table has met. The tree itself still works.
#[derive(Debug, thiserror::Error)]
#[error("{} {}", path.display(), match errno {
    Some(errno) => format!("cannot be read: {}", io::Error::from_raw_os_error(*errno)),
    None if *is_stale => "is damaged, and may hold outdated values".to_owned(),
    None => "is missing or damaged".to_owned(),
})]
pub(crate) struct UnreadableTable {
    pub id: u64,
    pub path: PathBuf,
    /// Set if the operating system has refused the read, which says nothing about the table's content.
    pub errno: Option<i32>,
    /// Whether the table has valid blocks under a wrong checksum, so that reads of it succeed, and may be wrong.
    pub is_stale: bool,
}

/// An open tree. Any number of threads may read and write, but no two may write the same key at the same time.
pub trait Tree: Send + Sync {
    /// Returns the current version of the rows. This never waits for the disk.
    fn version(&self) -> Arc<dyn Version>;

    /// Writes rows, which come in the order of their keys. If one of them is an error, nothing changes.
    fn write(&self, rows: &mut dyn Iterator<Item = Write>) -> io::Result<()>;

    /// Merges some tables, if a level has too many. Returns whether there may be more to merge.
    fn compact(&self) -> io::Result<bool>;

    /// Merges all tables, and drops every removed or overwritten row.
    fn compact_all(&self) -> io::Result<()>;

    /// Removes the files that a crash has left. Opening a tree keeps them; the first write calls this method.
    fn remove_leftovers(&self) -> io::Result<()> {
        Ok(())
    }

    /// Removes the files of merged tables that nobody reads any more. Returns whether to call it again later.
    fn remove_unused_files(&self) -> bool;

    /// Opens a new file descriptor for the table `id`. If the file cannot be opened, the table keeps the old
    /// descriptor.
    fn reopen_table(&self, _id: u64) {}
}

/// The rows of a tree at one moment.
pub trait Version: Send + Sync {
    fn get(&self, key: &[u8]) -> io::Result<Option<Slice>>;

    /// Returns the rows whose keys lie between `from` and `end`, excluding `end`.
    fn range(&self, from: Bound<Vec<u8>>, end: Vec<u8>) -> Rows;

    /// The first key from `from` on that a table has, even if it is removed. Unlike [`Version::range`], this does not
    /// read its way through millions of removed keys.
    fn first_key_in_tables(&self, from: &[u8]) -> io::Result<Option<Slice>>;

    /// Fails if a table that overlaps these `keys` may hold outdated rows. This may read whole tables.
    fn verify(&self, _keys: Range<Slice>) -> io::Result<()> {
        Ok(())
    }

    /// How many sorted runs there are. A read may have to look into one table of each.
    fn runs(&self) -> usize;

    /// Updates the `sample` of an earlier version. Returns whether there are new tables. If there are none,
    /// nothing is read.
    fn update_sample(&self, sample: &mut Sample) -> io::Result<bool>;

    /// Walks through the long stretches of removed keys in new tables, so that later reads can jump over them.
    fn find_dead_ranges(&self) -> io::Result<()> {
        Ok(())
    }

    /// Whether any table has a tombstone.
    fn has_removed_rows(&self) -> bool;

    /// The size of the tables on the disk.
    fn bytes(&self) -> u64;
}
