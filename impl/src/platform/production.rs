//! The operating system, real time and real randomness.

pub(crate) use super::keepalive::enable as enable_keepalive;
pub(crate) use tokio::net::TcpStream;

#[cfg(feature = "server")]
pub(crate) use server::*;

/// Randomness.
pub(crate) fn rng() -> impl rand::Rng {
    rand::rng()
}

/// What only nodes need.
#[cfg(feature = "server")]
mod server {
    use crate::wire::limits::RECORD_BYTES_MAX;
    use std::fs::File;
    use std::io;
    use std::os::unix::fs::{DirBuilderExt, MetadataExt};
    use std::path::Path;
    use std::sync::Arc;
    use std::thread::{self, JoinHandle};
    use std::time::{Duration, SystemTime, UNIX_EPOCH};
    use tokio::sync::Notify;

    pub(crate) use std::fs;
    pub(crate) use tokio::net::TcpListener;

    /// For how long events may wait before they are written to the event log. A killed process loses them.
    pub(crate) const EVENTS_UNWRITTEN_MAX: Duration = Duration::from_millis(10);

    /// The smallest segments of a log: every record fits into one.
    pub(crate) const SEGMENT_BYTES_MIN: u64 = 2 * RECORD_BYTES_MAX as u64;

    /// The size of a page of a snapshot that is sent to a peer, except for its last item.
    pub(crate) const TRANSFER_PAGE_BYTES: usize = 128 << 10;

    /// How long a page and its acknowledgement may take.
    pub(crate) const TRANSFER_PAGE_TIMEOUT: Duration = Duration::from_secs(10);

    /// How many rows of an unused snapshot are removed with one table of tombstones.
    pub(crate) const REMOVED_ROWS_MAX: usize = 1 << 20;

    /// How many bytes of a received snapshot gather before they go to the disk, as a table of the engine.
    pub(crate) const STAGED_TABLE_BYTES: usize = 8 << 20;

    /// The time since the Unix epoch by the system's clock; zero before it.
    pub(crate) fn unix_time() -> Duration {
        SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
    }

    /// Tells systemd, if it started this process, that it is ready.
    pub(crate) fn report_ready() {
        // Without systemd there is nobody to hear it.
        let _ = sd_notify::notify(&[sd_notify::NotifyState::Ready]);
    }

    /// How many bytes are free on the file system of `path`, or of its nearest parent that exists.
    pub(crate) fn free_bytes(path: &Path) -> io::Result<u64> {
        match (rustix::fs::statvfs(path), path.parent()) {
            (Err(rustix::io::Errno::NOENT), Some(parent)) => free_bytes(parent),
            (stat, _) => Ok(available_bytes(&stat?)),
        }
    }

    /// Without what is reserved for root.
    fn available_bytes(stat: &rustix::fs::StatVfs) -> u64 {
        stat.f_bavail.saturating_mul(stat.f_frsize)
    }

    /// A directory that this process has locked.
    #[derive(Debug)]
    pub(crate) struct LockedDirectory {
        _handle: File,
    }

    impl LockedDirectory {
        /// `None` if another process has locked it.
        pub(crate) fn open(path: &Path) -> io::Result<Option<LockedDirectory>> {
            let handle = File::open(path)?;
            match handle.try_lock() {
                Ok(()) => Ok(Some(LockedDirectory { _handle: handle })),
                Err(fs::TryLockError::WouldBlock) => Ok(None),
                Err(fs::TryLockError::Error(error)) => Err(error),
            }
        }
    }

    /// How much of a file of so many bytes is written when it is created.
    pub(crate) fn preallocated(bytes: u64) -> u64 {
        bytes
    }

    /// Makes reads and writes of `file` bypass the page cache, if its file system takes blocks of so many bytes that
    /// way. Returns whether it does.
    pub(crate) fn bypass_page_cache(file: &File, block_bytes: u64) -> bool {
        #[cfg(target_os = "linux")]
        let bypass = || rustix::fs::fcntl_setfl(file, rustix::fs::OFlags::DIRECT).is_ok();
        #[cfg(not(target_os = "linux"))]
        let bypass = || false;
        file.metadata().is_ok_and(|found| found.blksize() <= block_bytes) && bypass()
    }

    /// Creates a directory for the present user alone.
    pub(crate) fn create_private_directory(path: &Path) -> io::Result<()> {
        fs::DirBuilder::new().mode(0o700).create(path)
    }

    /// Makes the names in a directory durable.
    pub(crate) fn sync_directory(path: &Path) -> io::Result<()> {
        File::open(path)?.sync_all()
    }

    /// How long the disk takes: a simulation waits here, and may lose its power then.
    pub(crate) async fn disk_latency() {}

    /// Does work that may block, on a thread that is free.
    pub(crate) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
        match tokio::task::spawn_blocking(work).await {
            Ok(done) => done,
            Err(failed) => std::panic::resume_unwind(failed.into_panic()),
        }
    }

    /// Work that began on a thread of its own. Dropping it waits for the end.
    #[derive(Debug)]
    pub(crate) struct Begun<T>(Option<JoinHandle<T>>);

    /// Begins work on a new thread. Fails only if the system has no thread left.
    pub(crate) fn begin<T: Send + 'static>(
        name: &str,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<Begun<T>> {
        let thread = thread::Builder::new().name(name.to_owned()).spawn(work)?;
        Ok(Begun(Some(thread)))
    }

    impl<T> Begun<T> {
        /// Waits for the result.
        pub(crate) fn finish(mut self) -> T {
            let thread = self.0.take().expect("only this and `drop` take it");
            thread
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        }
    }

    impl<T> Drop for Begun<T> {
        fn drop(&mut self) {
            if let Some(thread) = self.0.take() {
                // The message of a panic is on the standard error output already.
                let _ = thread.join();
            }
        }
    }

    /// A task with a thread of its own, because it blocks. Dropping this ends the task when it next has to
    /// wait, and waits for that.
    #[derive(Debug)]
    pub(crate) struct BackgroundTask {
        stop: Arc<Notify>,
        _thread: Begun<()>,
    }

    impl BackgroundTask {
        /// Fails only if the system has no thread left.
        pub(crate) fn spawn(
            name: &str,
            task: impl Future<Output = ()> + Send + 'static,
        ) -> io::Result<BackgroundTask> {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_time()
                .build()?;
            let stop = Arc::<Notify>::default();
            let stopped = Arc::clone(&stop);
            let run = move || {
                runtime.block_on(tokio::task::unconstrained(async move {
                    tokio::select! {
                        biased;
                        () = task => {}
                        () = stopped.notified() => {}
                    }
                }));
            };
            let _thread = begin(name, run)?;
            Ok(BackgroundTask { stop, _thread })
        }
    }

    impl Drop for BackgroundTask {
        fn drop(&mut self) {
            self.stop.notify_one();
        }
    }

    #[cfg(test)]
    mod tests {
        use super::*;

        #[test]
        fn what_is_reserved_for_root_is_not_free() {
            let stat = rustix::fs::StatVfs {
                f_frsize: 4096,
                f_bfree: 100,
                f_bavail: 5,
                ..rustix::fs::statvfs("/").unwrap()
            };
            assert_eq!(available_bytes(&stat), 5 * 4096);
        }
    }
}
