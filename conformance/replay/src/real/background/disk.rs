//! The real file system, with every sync of the log noted in [`SyncedFiles`]. `lsm-tree` opens its own files,
//! so a finished write to the tree counts as durable.

use super::store_tasks::PausingTree;
use super::synced::{FileId, SyncedFiles};
use katakv_storage::disk::tree::Tree;
use katakv_storage::disk::{self, Depth, Disk, File, Lock, Metadata, Mode};
use std::cell::RefCell;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};

/// The disk of a node, from one start until the next crash.
#[derive(Debug)]
pub(super) struct NodeDisk {
    synced: Mutex<SyncedFiles>,
    pub is_off: Arc<AtomicBool>,
}

thread_local! {
    static CURRENT: RefCell<Option<Arc<NodeDisk>>> = RefCell::default();
}

fn current() -> Arc<NodeDisk> {
    CURRENT.with_borrow(Clone::clone).expect("`enter` has set it")
}

impl NodeDisk {
    pub fn new(log_dir: PathBuf) -> io::Result<Arc<NodeDisk>> {
        Ok(Arc::new(NodeDisk {
            synced: SyncedFiles::new(log_dir)?.into(),
            is_off: Arc::default(),
        }))
    }

    /// Runs `work` with this disk.
    pub fn enter<T>(self: &Arc<Self>, work: impl FnOnce() -> T) -> T {
        static TRACKED: OnceLock<SyncTrackingDisk> = OnceLock::new();
        CURRENT.set(Some(Arc::clone(self)));
        disk::enter(TRACKED.get_or_init(|| SyncTrackingDisk(disk::disk())), work)
    }

    pub fn synced(&self) -> MutexGuard<'_, SyncedFiles> {
        self.synced.lock().expect("tracking does not panic")
    }
}

struct SyncTrackingDisk(&'static dyn Disk);

impl Disk for SyncTrackingDisk {
    fn open(&self, path: &Path, mode: Mode) -> io::Result<Box<dyn File>> {
        let file = self.0.open(path, mode)?;
        Ok(Box::new(TrackedFile(file, current().synced().track(path))))
    }

    fn write(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        self.open(path, Mode::Create)?.write_all(content)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(from, to)?;
        let file = current().synced().names.remove(from);
        current()
            .synced()
            .names
            .extend(file.map(|id| (to.to_owned(), id)));
        Ok(())
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        current().synced().names.remove(path);
        self.0.remove_file(path)
    }

    fn sync(&self, path: &Path) -> io::Result<()> {
        current().synced().sync(path)
    }

    fn open_tree(&self, dir: &Path) -> io::Result<Box<dyn Tree>> {
        let is_off = Arc::clone(&current().is_off);
        Ok(Box::new(PausingTree(self.0.open_tree(dir)?, is_off)))
    }

    forward! {
        fn read(path: &Path) -> io::Result<Vec<u8>>;
        fn exists(path: &Path) -> io::Result<bool>;
        fn metadata(path: &Path) -> io::Result<Metadata>;
        fn remove_dir(path: &Path) -> io::Result<()>;
        fn remove_dir_all(path: &Path) -> io::Result<()>;
        fn list(dir: &Path) -> io::Result<Vec<PathBuf>>;
        fn create_private_directory(path: &Path) -> io::Result<()>;
        fn lock(dir: &Path) -> io::Result<Option<Lock>>;
        fn free_bytes(path: &Path) -> io::Result<u64>;
        fn preallocated(bytes: u64) -> u64;
        fn check_tree(dir: &Path, depth: Depth) -> io::Result<()>;
    }
}

#[derive(Debug)]
struct TrackedFile(Box<dyn File>, Option<FileId>);

impl File for TrackedFile {
    fn sync_all(&self) -> io::Result<()> {
        current().synced().sync_file(self.1)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.sync_all()
    }

    forward! {
        fn write_all_at(bytes: &[u8], offset: u64) -> io::Result<()>;
        fn metadata() -> io::Result<Metadata>;
        fn bypass_page_cache(block_bytes: u64) -> bool;
    }
}

impl Read for TrackedFile {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.0.read(bytes)
    }
}

impl Write for TrackedFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_power_failure_leaves_only_synced_names_and_bytes() {
        let dir = tempfile::tempdir().unwrap();
        let [a, b] = ["a", "b"].map(|name| dir.path().join(name));
        std::fs::write(&a, "....").unwrap();
        let node = NodeDisk::new(dir.path().to_owned()).unwrap();
        let left = |syncs_ago| {
            let files = node.synced().crash_image(syncs_ago).into_iter();
            String::from_iter(
                files.map(|(name, bytes)| format!("{}={}", name.display(), bytes.escape_ascii())),
            )
        };
        node.enter(|| {
            let disk = disk::disk();
            disk.write(&a, b"1234").unwrap();
            disk.rename(&a, &b).unwrap();
            assert_eq!(left(0), "a=....");
            disk.sync(&b).unwrap();
            disk.sync(dir.path()).unwrap();
            disk.remove_file(&b).unwrap();
            assert_eq!([0, 1, 2].map(left), ["b=1234", "a=1234", "b=12.."]);
            disk.write(&a, b"new").unwrap();
            disk.sync(dir.path()).unwrap();
            assert_eq!(left(0), "a=");
        });
    }
}
