//! Files, and the tables of the storage engine.
//!
//! Each thread has a [`Disk`]. It is that of the operating system, unless the thread was given another one with
//! [`enter`], as in a simulation.
//!
//! - `os`: the files of the operating system; `lsm`: the tables there
//! - `tree`: what the store needs of any tables
//! - `directory`: directories whose names survive a crash
//! - `small_file`: text files with a checksum
//! - `uncached`: reads that bypass the page cache
//! - `owner`: whose file it is, when a permission is lacking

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

/// A file system. Functions without a comment are those of [`std::fs`].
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

    /// Creates a directory for the present user alone.
    fn create_private_directory(&self, path: &Path) -> io::Result<()>;

    /// Makes the names in a directory durable, or what a file holds.
    fn sync(&self, path: &Path) -> io::Result<()>;

    /// Locks a directory. `None` if another process has locked it.
    fn lock(&self, dir: &Path) -> io::Result<Option<Lock>>;

    /// How many bytes are free on the file system of `path`, or of its nearest parent that exists.
    fn free_bytes(&self, path: &Path) -> io::Result<u64>;

    /// How much of a file of so many bytes is written when it is created.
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
    /// It must exist, and keeps its content.
    Write,
    /// It is empty then, whether it existed or not.
    Create,
    /// It must not exist.
    CreateNew,
}

/// An open file. Functions without a comment are those of [`std::fs::File`].
pub trait File: Read + Write + Debug + Send + Sync {
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    fn sync_all(&self) -> io::Result<()>;
    fn sync_data(&self) -> io::Result<()>;
    fn metadata(&self) -> io::Result<Metadata>;

    /// Makes reads and writes bypass the page cache, if the file system takes blocks of so many bytes that way. Returns
    /// whether it does.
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
    /// Of an open file: a number of its file system that stays when the device gets another one, if there is any.
    pub file_system: Option<u64>,
    /// If the file system says it.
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

/// Does `work` with another disk.
pub fn enter<T>(disk: &'static dyn Disk, work: impl FnOnce() -> T) -> T {
    katakv_platform::with_replaced(&CURRENT, disk, work)
}

/// The content of a file, as text.
pub fn read_text(path: &Path) -> io::Result<String> {
    String::from_utf8(disk().read(path)?).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}
