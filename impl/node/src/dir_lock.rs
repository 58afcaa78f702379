//! Keeps the data directory locked for as long as any thread of the node uses it.
//!
//! Aborting a task does not stop the blocking job that the task awaits. Such a job could write a file after the
//! node has stopped, while the next process or a `rebuild` owns the directory. So every job shares the lock:
//! the writers of metadata files through [`DirWriter`], and the users of the store through the store itself.

use katakv_platform::blocking;
use katakv_storage::disk::Lock;
use parking_lot::Mutex;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use tokio::sync::oneshot;

/// The running node's share of the lock.
#[derive(Debug)]
pub(crate) struct DirLock {
    locked: Arc<LockedDir>,
    unlocked: oneshot::Receiver<()>,
}

#[derive(Debug)]
struct LockedDir {
    /// A writer holds this mutex, so that two writes of one file never overlap.
    dir: Mutex<PathBuf>,
    _lock: Lock,
    /// Dropping this sender wakes [`DirLock::release`]. Fields drop in order, so it must follow `_lock`.
    _unlocked: oneshot::Sender<()>,
}

impl DirLock {
    /// Takes over `lock`, which keeps other processes out of `dir`.
    pub(crate) fn new(dir: PathBuf, lock: Lock) -> DirLock {
        let (sender, unlocked) = oneshot::channel();
        let locked = Arc::new(LockedDir {
            dir: Mutex::new(dir),
            _lock: lock,
            _unlocked: sender,
        });
        DirLock { locked, unlocked }
    }

    /// Returns a guard that keeps the directory locked until the guard is dropped.
    pub(crate) fn share(&self) -> Lock {
        Box::new(Arc::clone(&self.locked))
    }

    pub(crate) fn writer(&self) -> DirWriter {
        DirWriter(Arc::downgrade(&self.locked))
    }

    /// Waits until all writes have ended and all shares are dropped. The directory is unlocked then.
    pub(crate) async fn release(self) {
        drop(self.locked);
        let _ = self.unlocked.await;
    }
}

/// Writes the metadata files of a running node. An idle writer does not keep the directory locked. The default
/// writer has no directory, and refuses every write.
#[derive(Clone, Debug, Default)]
pub struct DirWriter(Weak<LockedDir>);

impl DirWriter {
    /// Calls `write` with the directory's path on a blocking thread, one write at a time. The write runs to its
    /// end even if the caller is aborted. If the directory is unlocked already, this fails without writing.
    pub(crate) async fn write(
        &self,
        write: impl FnOnce(&Path) -> io::Result<()> + Send + 'static,
    ) -> io::Result<()> {
        let stopped = || io::Error::other("the node has stopped");
        let locked = self.0.upgrade().ok_or_else(stopped)?;
        blocking(move || write(&locked.dir.lock())).await
    }
}

#[cfg(test)]
impl DirLock {
    /// Locks `dir` itself, for tests that open no log.
    pub(crate) fn of(dir: &Path) -> DirLock {
        let lock = katakv_storage::disk::disk().lock(dir).unwrap().unwrap();
        DirLock::new(dir.to_owned(), lock)
    }

    /// Begins a write that hangs until the returned guard is dropped. All later writes wait behind it.
    pub(crate) async fn begin_hung_write(&self) -> impl Sized + use<> {
        let (began, has_begun) = oneshot::channel();
        let (guard, gate) = oneshot::channel::<()>();
        let write = move |_: &Path| {
            began.send(()).unwrap();
            gate.blocking_recv().map_err(io::Error::other)
        };
        let writer = self.writer();
        tokio::spawn(async move { writer.write(write).await });
        has_begun.await.unwrap();
        guard
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_task_that_outlives_the_node_writes_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let lock = DirLock::of(dir.path());
        let writer = lock.writer();
        let write = |text| writer.write(move |dir| std::fs::write(dir.join("file"), text));
        write("in time").await.unwrap();
        lock.release().await;
        assert!(write("too late").await.is_err());
        assert_eq!(std::fs::read(dir.path().join("file")).unwrap(), b"in time");
    }
}
