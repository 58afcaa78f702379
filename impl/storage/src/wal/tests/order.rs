//! The order of calls to the disk, where a power failure between two of them is too rare for the simulation to meet.

use super::{TestDirectory, append_all};
use crate::disk::tree::Tree;
use crate::disk::{self, Disk, File, Lock, Metadata, Mode};
use parking_lot::Mutex;
use std::io::Result;
use std::path::{Path, PathBuf};

/// A disk that notes the name of each call, and passes it on.
struct Noting(&'static dyn Disk, Mutex<Vec<&'static str>>);

macro_rules! noted {
    ($($name:ident($($argument:ident: $kind:ty),*) -> $result:ty;)*) => {$(
        fn $name(&self, $($argument: $kind),*) -> $result {
            self.1.lock().push(stringify!($name));
            self.0.$name($($argument),*)
        }
    )*};
}

impl Disk for Noting {
    noted! {
        open(path: &Path, mode: Mode) -> Result<Box<dyn File>>;
        read(path: &Path) -> Result<Vec<u8>>;
        write(path: &Path, content: &[u8]) -> Result<()>;
        exists(path: &Path) -> Result<bool>;
        metadata(path: &Path) -> Result<Metadata>;
        rename(from: &Path, to: &Path) -> Result<()>;
        remove_file(path: &Path) -> Result<()>;
        remove_dir(path: &Path) -> Result<()>;
        remove_dir_all(path: &Path) -> Result<()>;
        list(dir: &Path) -> Result<Vec<PathBuf>>;
        create_private_directory(path: &Path) -> Result<()>;
        sync(path: &Path) -> Result<()>;
        lock(dir: &Path) -> Result<Option<Lock>>;
        free_bytes(path: &Path) -> Result<u64>;
        preallocated(bytes: u64) -> u64;
        open_tree(dir: &Path) -> Result<Box<dyn Tree>>;
        check_tree(dir: &Path, depth: disk::Depth) -> Result<()>;
    }
}

/// Otherwise the later removal could be durable without the earlier one, and the gap would look like damage.
#[test]
fn a_segment_is_removed_durably_before_the_next_one_is() {
    let test_dir = TestDirectory::new(256);
    let (mut wal, _, _) = test_dir.open();
    append_all(&mut wal, 0..40);
    wal.sync().unwrap();
    let noting: &Noting = Box::leak(Box::new(Noting(disk::disk(), Mutex::default())));
    disk::enter(noting, || wal.purge_before(3)).unwrap();
    assert_eq!(*noting.1.lock(), ["remove_file", "sync", "remove_file", "sync"]);
}
