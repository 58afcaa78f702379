//! What a power failure would leave of a log's directory: the synced names, with the synced content.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

/// The files of a directory after a power failure.
pub(super) type CrashImage = BTreeMap<OsString, Arc<[u8]>>;

/// An index into [`SyncedFiles::contents`]. Like an inode, it stays the same when the file is renamed.
pub(super) type FileId = usize;

#[derive(Debug, Default)]
pub(super) struct SyncedFiles {
    dir: PathBuf,
    /// The names that the running node sees.
    pub names: BTreeMap<PathBuf, FileId>,
    synced_names: BTreeMap<PathBuf, FileId>,
    contents: Vec<Arc<[u8]>>,
    /// For each recent sync, what a power failure during it would have left. The oldest comes first.
    pub interrupted: Vec<CrashImage>,
}

impl SyncedFiles {
    /// Begins to track `dir`, whose present files count as synced.
    pub fn new(dir: PathBuf) -> io::Result<SyncedFiles> {
        let entries = fs::read_dir(&dir).into_iter().flatten();
        let mut synced = SyncedFiles {
            dir,
            ..SyncedFiles::default()
        };
        for entry in entries {
            let path = entry?.path();
            synced.names.insert(path.clone(), synced.contents.len());
            synced.contents.push(fs::read(path)?.into());
        }
        synced.synced_names = synced.names.clone();
        Ok(synced)
    }

    /// Notes that the file `path` exists. Returns `None` if it is in another directory.
    pub fn track(&mut self, path: &Path) -> Option<FileId> {
        let add = || {
            self.contents.push(Arc::default());
            self.contents.len() - 1
        };
        (path.parent() == Some(&self.dir)).then(|| *self.names.entry(path.to_owned()).or_insert_with(add))
    }

    /// Notes a sync of the directory or file `path`.
    pub fn sync(&mut self, path: &Path) -> io::Result<()> {
        if path == self.dir {
            self.interrupted.push(self.crash_image(0));
            self.synced_names = self.names.clone();
        }
        self.sync_file(self.names.get(path).copied())
    }

    pub fn sync_file(&mut self, file: Option<FileId>) -> io::Result<()> {
        let Some((path, &id)) = self.names.iter().find(|(_, id)| Some(**id) == file) else {
            return Ok(());
        };
        let written = fs::read(path)?;
        // A file system may persist names before anybody syncs them, and before their files' content.
        self.contents[id] = torn_write(&self.contents[id], &written).into();
        self.interrupted.push(self.image_with_names(&self.names));
        self.contents[id] = written.into();
        Ok(())
    }

    /// Returns what a power failure would leave: now if `syncs_ago` is 0, and otherwise during the sync that
    /// many syncs ago. Goes back no further than the oldest sync in `interrupted`.
    pub fn crash_image(&self, syncs_ago: usize) -> CrashImage {
        let earlier = self.interrupted.iter().rev().take(syncs_ago).next_back();
        earlier
            .cloned()
            .unwrap_or_else(|| self.image_with_names(&self.synced_names))
    }

    fn image_with_names(&self, names: &BTreeMap<PathBuf, FileId>) -> CrashImage {
        let files = names
            .iter()
            .filter_map(|(path, id)| Some((path.file_name()?.into(), self.contents[*id].clone())));
        files.collect()
    }
}

/// Simulates a torn write: returns `old` with the first half of the changes that lead to `new`.
fn torn_write(old: &[u8], new: &[u8]) -> Vec<u8> {
    let changed = Vec::from_iter((0..new.len()).filter(|at| old.get(*at) != new.get(*at)));
    let middle = changed.get(changed.len() / 2).copied().unwrap_or(0);
    [&new[..middle], old.get(middle..).unwrap_or_default()].concat()
}
