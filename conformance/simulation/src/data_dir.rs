//! Where nodes keep their data.

use anyhow::Context;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use tempfile::TempDir;

/// The free space that the in-memory file system must have. With less, nodes would fail.
const MEMORY_BYTES_MIN: u64 = 32 << 20;

/// Creates a temporary directory, in memory if there is room. Without disk syncs a replay is some eight times
/// faster.
///
/// # Errors
/// Fails if no temporary directory can be created on the disk either.
pub fn temporary_in_memory() -> io::Result<TempDir> {
    let memory = "/dev/shm";
    match free_bytes(Path::new(memory)) >= Some(MEMORY_BYTES_MIN) {
        true => tempfile::tempdir_in(memory).or_else(|_| tempfile::tempdir()),
        false => tempfile::tempdir(),
    }
}

pub fn free_bytes(dir: &Path) -> Option<u64> {
    rustix::fs::statvfs(dir)
        .ok()
        .map(|stat| stat.f_bavail.saturating_mul(stat.f_frsize))
}

/// The directories that an error has named.
static KEPT: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

/// Keeps the temporary directory that contains `dir` from being removed.
pub fn keep(dir: &Path) {
    KEPT.lock()
        .unwrap_or_else(PoisonError::into_inner)
        .push(dir.to_owned());
}

#[derive(Debug)]
pub enum DataDir {
    Named(PathBuf),
    /// Removed when it is dropped, unless it has the logs of a failure.
    Temporary(TempDir),
}

impl DataDir {
    /// The named directory, which is created if necessary, or a temporary one.
    pub fn new(named: Option<PathBuf>) -> anyhow::Result<DataDir> {
        DataDir::open(named, tempfile::tempdir)
    }

    /// Like [`DataDir::new`], but a temporary directory is in memory where possible.
    pub fn in_memory(named: Option<PathBuf>) -> anyhow::Result<DataDir> {
        DataDir::open(named, temporary_in_memory)
    }

    fn open(named: Option<PathBuf>, temporary: fn() -> io::Result<TempDir>) -> anyhow::Result<DataDir> {
        let Some(dir) = named else {
            let dir = temporary().context("no temporary directory")?;
            return Ok(DataDir::Temporary(dir));
        };
        std::fs::create_dir_all(&dir).with_context(|| format!("cannot create {}", dir.display()))?;
        Ok(DataDir::Named(dir))
    }

    pub fn path(&self) -> &Path {
        match self {
            DataDir::Named(dir) => dir,
            DataDir::Temporary(dir) => dir.path(),
        }
    }
}

impl Drop for DataDir {
    fn drop(&mut self) {
        if let DataDir::Temporary(dir) = self {
            let kept = KEPT.lock().unwrap_or_else(PoisonError::into_inner);
            dir.disable_cleanup(kept.iter().any(|kept| kept.starts_with(dir.path())));
        }
    }
}
