//! Files, and the tables of the storage engine.
//!
//! Each thread has a [`Disk`]. That is the operating system's file system, unless [`enter`] has given the
//! thread another one, as in a simulation.
//!
//! - `os`: the files of the operating system; `lsm`: the tables there
//! - `tree`: what the store needs of any tables
//! - `directory`: directories whose names survive a crash
//! - `small_file`: text files with a checksum
//! - `uncached`: reads that bypass the page cache
//! - `owner`: names a file's owner when a permission is denied

pub mod directory;
pub(crate) mod lsm;
mod os;
pub(crate) mod owner;
pub mod sample;
pub mod small_file;
pub mod tree;
pub(crate) mod uncached;

pub use lsm::short_writes::Mismatch;
pub use lsm::table_file::TableFile;

use std::any::Any;
use std::cell::Cell;
use std::fmt::Debug;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use tree::Tree;

/// A file system. Methods without a comment behave like the functions of [`std::fs`].
pub trait Disk: Sync {
    fn open(&self, path: &Path, mode: Mode) -> io::Result<Box<dyn File>>;
    fn read(&self, path: &Path) -> io::Result<Vec<u8>>;
    fn write(&self, path: &Path, content: &[u8]) -> io::Result<()>;
    fn exists(&self, path: &Path) -> io::Result<bool>;
    fn metadata(&self, path: &Path) -> io::Result<Metadata>;
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    fn remove_file(&self, path: &Path) -> io::Result<()>;
    fn remove_dir(&self, path: &Path) -> io::Result<()>;
    fn remove_dir_all(&self, path: &Path) -> io::Result<()>;

    /// The paths of everything in a directory.
    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>>;

    /// Creates a directory that only the current user can access.
    fn create_private_directory(&self, path: &Path) -> io::Result<()>;

    /// Makes the names in a directory durable, or the content of a file.
    fn sync(&self, path: &Path) -> io::Result<()>;

    /// Locks a directory. Returns `None` if another process has locked it.
    fn lock(&self, dir: &Path) -> io::Result<Option<Lock>>;

    /// How many bytes are free on the file system of `path`, or of its nearest parent that exists.
    fn free_bytes(&self, path: &Path) -> io::Result<u64>;

    /// Returns how many bytes are really written when a file of size `bytes` is preallocated.
    fn preallocated(&self, bytes: u64) -> u64;

    /// Opens the tables in `dir`, or creates them.
    fn open_tree(&self, dir: &Path) -> io::Result<Box<dyn Tree>>;

    /// Opens the existing tables in `dir` for reading. This changes no file.
    fn read_tree(&self, dir: &Path) -> io::Result<Box<dyn Tree>> {
        self.open_tree(dir)
    }

    /// Checks that `dir` has a tree with all its files. This creates, changes and locks nothing. An error of the
    /// kind `InvalidData` names the file that is missing or damaged.
    fn check_tree(&self, dir: &Path, depth: Depth) -> io::Result<()>;

    /// The tables that the manifest of the tree in `dir` lists.
    fn tables(&self, dir: &Path) -> io::Result<Vec<TableFile>> {
        Ok(lsm::manifest::Manifest::read(dir)?.tables().collect())
    }

    /// Reads a whole table from the disk, and compares it with its checksum. Fails if a block is damaged.
    fn verify_table(&self, table: &TableFile) -> io::Result<Option<Mismatch>> {
        lsm::files::verify(table)
    }
}

/// How much of each table [`Disk::check_tree`] reads.
#[derive(Clone, Copy, Debug)]
pub enum Depth {
    /// Reads nothing, and checks only that the file exists.
    Names,
    /// Reads the file's trailer, which detects truncation. Reads the whole file if it is newer than the
    /// manifest.
    Trailers,
    /// Reads the whole file, and verifies it against the checksum in the manifest.
    Contents,
}

/// How a file is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    Read,
    /// Opens an existing file for writing, and keeps its content.
    Write,
    /// Creates the file, or empties it if it exists.
    Create,
    /// Creates the file, and fails if it exists.
    CreateNew,
}

/// An open file. Methods without a comment behave like those of [`std::fs::File`].
pub trait File: Read + Write + Debug + Send + Sync {
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    fn sync_all(&self) -> io::Result<()>;
    fn sync_data(&self) -> io::Result<()>;
    fn metadata(&self) -> io::Result<Metadata>;

    /// Makes reads and writes bypass the page cache, if the file system supports direct I/O in blocks of
    /// `block_bytes`. Returns whether the cache is now bypassed.
    fn bypass_page_cache(&self, block_bytes: u64) -> bool;
}

/// What is known of a file or a directory.
#[derive(Clone, Copy, Debug)]
pub struct Metadata {
    pub is_dir: bool,
    pub bytes: u64,
    pub inode: u64,
    pub device: u64,
    /// How many hard links the file has.
    pub links: u64,
    /// The id of the file system, which stays the same when the device number changes. It is set only for an
    /// open file, and only if the file system has such an id.
    pub file_system: Option<u64>,
    /// The time of creation, if the file system reports it.
    pub created: Option<SystemTime>,
}

impl Metadata {
    /// Identifies a file for as long as it is open. An inode alone is unique only within one file system.
    pub fn id(&self) -> (u64, u64) {
        (self.device, self.inode)
    }
}

/// Keeps a directory locked until it is dropped.
pub type Lock = Box<dyn Any + Send + Sync>;

thread_local! {
    static CURRENT: Cell<&'static dyn Disk> = const { Cell::new(&os::Os) };
}

/// The disk of this thread.
pub fn disk() -> &'static dyn Disk {
    CURRENT.get()
}

/// Runs `work` with `disk` as this thread's disk.
pub fn enter<T>(disk: &'static dyn Disk, work: impl FnOnce() -> T) -> T {
    katakv_platform::with_replaced(&CURRENT, disk, work)
}

/// The content of a file, as text.
pub fn read_text(path: &Path) -> io::Result<String> {
    String::from_utf8(disk().read(path)?).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}
