//! A disk for a search that branches at each disk operation. The disk of a [`Machine`](super::Machine) cannot
//! serve there, because its file system cannot be copied together with its unsynced data.

mod calls;

use super::machine::tree::{MemoryTree, MemoryVersion};
use calls::BranchingPlatform;
use katakv_storage::disk::tree::{self, Tree, Version};
use katakv_storage::disk::{self, Disk, Lock, Metadata, Mode};
use parking_lot::Mutex;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

/// How a file system records the creation times of files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BirthTimes {
    Kept,
    /// A power failure sets the creation times to 0, as btrfs did.
    LostWithPower,
    /// Files have no creation time, and a new file always gets the inode of the file that it replaces.
    Unknown,
}

#[derive(Clone, Default)]
pub struct Content {
    bytes: Arc<Vec<u8>>,
    /// The rows of the storage engine, if this is its one file.
    rows: MemoryVersion,
    checksum: u32,
}

impl Content {
    fn of(bytes: Vec<u8>, rows: MemoryVersion) -> Content {
        Content {
            checksum: crc32c::crc32c(&bytes),
            bytes: Arc::new(bytes),
            rows,
        }
    }
}

/// A file or a directory.
#[derive(Clone, Default)]
pub struct Inode {
    is_dir: bool,
    content: Content,
    entries: Arc<BTreeMap<String, usize>>,
    /// The [`Files::time`] at which the inode was created. Only the file `origin` has a creation time,
    /// because the store reads no other.
    born: u64,
    has_lost_birth: bool,
}

/// The inodes below a directory, each with its relative path. A parent comes before its children.
pub type Subtree = Vec<(PathBuf, Inode)>;

/// The whole disk.
#[derive(Clone)]
pub struct Files {
    /// Two versions of each inode: as a process sees it, and as it was last synced. The first inode is the
    /// root.
    inodes: Vec<Arc<[Inode; 2]>>,
    pub birth_times: BirthTimes,
    pub time: u64,
}

const VISIBLE: usize = 0;
const SYNCED: usize = 1;

fn name(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

fn mix_digest(digest: u64, value: u64) -> u64 {
    (digest.rotate_left(23) ^ value)
        .wrapping_mul(0x9e37_79b9_7f4a_7c15)
        .wrapping_add(1)
}

impl Files {
    pub fn new(birth_times: BirthTimes) -> Files {
        let root = Inode {
            is_dir: true,
            ..Inode::default()
        };
        Files {
            inodes: vec![Arc::new([root.clone(), root])],
            birth_times,
            time: 1,
        }
    }

    fn find(&self, path: &Path) -> io::Result<usize> {
        let child = |dir: usize, name: &std::ffi::OsStr| {
            self.inodes[dir][VISIBLE].entries.get(name.to_str()?).copied()
        };
        Ok(path
            .iter()
            .skip(1)
            .try_fold(0, child)
            .ok_or(ErrorKind::NotFound)?)
    }

    fn parent(&self, path: &Path) -> io::Result<usize> {
        self.find(path.parent().unwrap_or(path))
    }

    fn visible_inode(&mut self, number: usize) -> &mut Inode {
        &mut Arc::make_mut(&mut self.inodes[number])[VISIBLE]
    }

    fn link(&mut self, path: &Path, number: usize) -> io::Result<()> {
        let parent = self.parent(path)?;
        Arc::make_mut(&mut self.visible_inode(parent).entries).insert(name(path), number);
        Ok(())
    }

    fn unlink(&mut self, path: &Path) -> io::Result<usize> {
        let parent = self.parent(path)?;
        let removed = Arc::make_mut(&mut self.visible_inode(parent).entries).remove(&name(path));
        Ok(removed.ok_or(ErrorKind::NotFound)?)
    }

    fn create(&mut self, path: &Path, is_dir: bool) -> io::Result<usize> {
        if self.find(path).is_ok() {
            return Err(ErrorKind::AlreadyExists.into());
        }
        let inode = Inode {
            is_dir,
            born: if name(path).starts_with("origin") {
                self.time
            } else {
                0
            },
            ..Inode::default()
        };
        self.link(path, self.inodes.len())?;
        self.inodes.push(Arc::new([inode.clone(), inode]));
        Ok(self.inodes.len() - 1)
    }

    fn sync(&mut self, number: usize) {
        let [seen, synced] = Arc::make_mut(&mut self.inodes[number]);
        *synced = seen.clone();
    }

    /// Returns a copy of the disk that has lost everything that was not synced.
    pub fn after_power_failure(&self) -> Files {
        let recover = |inode: &Arc<[Inode; 2]>| {
            let mut synced = inode[SYNCED].clone();
            synced.has_lost_birth = synced.born > 0 && self.birth_times == BirthTimes::LostWithPower;
            Arc::new([synced.clone(), synced])
        };
        Files {
            inodes: self.inodes.iter().map(recover).collect(),
            ..*self
        }
    }

    /// Hashes the tree below `dir`. Two disks have the same hash if both their synced and their unsynced
    /// contents are equal there.
    pub fn digest(&self, dir: &Path) -> u64 {
        let entries = self.inodes[0].iter().map(|root| root.entries.get(&name(dir)));
        entries.fold(0, |digest, number| {
            mix_digest(digest, number.map_or(0, |number| self.inode_digest(*number)))
        })
    }

    fn inode_digest(&self, number: usize) -> u64 {
        let [seen, synced] = &*self.inodes[number];
        let mut digest = mix_digest(seen.born, seen.has_lost_birth.into());
        digest = mix_digest(
            mix_digest(digest, seen.content.checksum.into()),
            synced.content.checksum.into(),
        );
        let is_synced = Arc::ptr_eq(&seen.entries, &synced.entries) || seen.entries == synced.entries;
        for inode in [seen].into_iter().chain((!is_synced).then_some(synced)) {
            for (name, child) in inode.entries.iter() {
                digest = mix_digest(
                    mix_digest(digest, crc32c::crc32c(name.as_bytes()).into()),
                    self.inode_digest(*child),
                );
            }
            digest = mix_digest(digest, 0);
        }
        digest
    }

    /// Returns `dir` and all inodes below it.
    pub fn subtree(&self, dir: &Path) -> Subtree {
        let mut open = Vec::from_iter(self.find(dir).map(|number| (PathBuf::new(), number)));
        let mut subtree = Vec::new();
        while let Some((path, number)) = open.pop() {
            let inode = &self.inodes[number][VISIBLE];
            open.extend(
                inode
                    .entries
                    .iter()
                    .map(|(name, child)| (path.join(name), *child)),
            );
            subtree.push((path, inode.clone()));
        }
        subtree
    }

    /// The files below `dir`, and whether each is empty.
    pub fn files(&self, dir: &Path) -> Vec<(PathBuf, bool)> {
        let files = self.subtree(dir).into_iter().filter(|(_, inode)| !inode.is_dir);
        files
            .map(|(path, inode)| (path, inode.content.bytes.is_empty()))
            .collect()
    }

    /// Writes `subtree` into `dir`, durably, as `cp -a` does: a file that exists keeps its inode. With `is_moved` the files keep
    /// their own inodes instead.
    pub fn put(&mut self, dir: &Path, subtree: &Subtree, is_moved: bool) {
        for (path, from) in subtree {
            let path = dir.join(path);
            let number = self.find(&path).or_else(|_| self.create(&path, from.is_dir));
            let number = number.expect("its parent came before");
            let inode = self.visible_inode(number);
            inode.content = from.content.clone();
            if is_moved {
                (inode.born, inode.has_lost_birth) = (from.born, from.has_lost_birth);
            }
        }
        (0..self.inodes.len()).for_each(|number| self.sync(number));
    }

    /// Removes a file or a whole directory, durably, if it exists.
    pub fn lose(&mut self, path: &Path) {
        if let Ok(parent) = self.parent(path) {
            for inode in Arc::make_mut(&mut self.inodes[parent]) {
                Arc::make_mut(&mut inode.entries).remove(&name(path));
            }
        }
    }

    /// Empties a file, durably.
    pub fn empty(&mut self, path: &Path) {
        let number = self.find(path).expect("it is a file");
        self.visible_inode(number).content = Content::default();
        self.sync(number);
    }

    /// Runs `work` on this disk. Returns its result, and a copy of the disk from before each operation that
    /// could change the disk.
    pub fn run<T>(&mut self, work: impl FnOnce() -> T) -> (T, Vec<Files>) {
        HISTORY.set(vec![self.clone()]);
        let done = disk::enter(&BranchingPlatform, work);
        let mut history = HISTORY.take();
        *self = history.pop().expect("the last one is the present");
        (done, history)
    }

    /// How many operations that could change the disk the current [`Files::run`] has performed so far.
    pub fn operations() -> usize {
        HISTORY.with_borrow(|history| history.len() - 1)
    }
}

thread_local! {
    static HISTORY: RefCell<Vec<Files>> = const { RefCell::new(Vec::new()) };
}
