//! What the rest of this crate finds here instead of the operating system: see `production.rs`.

use super::machine::{Machine, current};
use rand::RngCore;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::task::AbortHandle;

pub(crate) use super::port::TcpListener;
pub(crate) use super::tree;
pub(crate) use turmoil_net::shim::tokio::net::TcpStream;

/// A killed process still writes what it has recorded.
pub(crate) const EVENTS_UNWRITTEN_MAX: Duration = Duration::MAX;

/// Records are small, so that a log often begins a segment, and removes one.
pub(crate) const SEGMENT_BYTES_MIN: u64 = 16 << 10;

/// A few keys take several pages.
pub(crate) const TRANSFER_PAGE_BYTES: usize = 64;

/// What a broken transfer has left is removed before the last look at the disks.
pub(crate) const TRANSFER_PAGE_TIMEOUT: Duration = Duration::from_millis(500);

pub(crate) const REMOVED_ROWS_MAX: usize = 2;

/// Some snapshots take several tables.
pub(crate) const STAGED_TABLE_BYTES: usize = 512;

const PREALLOCATED_BYTES_MAX: u64 = 16 << 10;

/// Files. The simulated file system lacks a few functions, or they have other errors.
pub(crate) mod fs {
    use super::super::machine;
    use std::io;
    use std::path::Path;
    use turmoil_fs::shim::std::fs;

    pub(crate) use super::super::files::{File, OpenOptions};
    pub(crate) use fs::*;

    pub(crate) fn exists(path: &Path) -> io::Result<bool> {
        Ok(fs::exists(path))
    }

    pub(crate) fn create_dir(path: &Path) -> io::Result<()> {
        match fs::exists(path) {
            true => Err(io::ErrorKind::AlreadyExists.into()),
            false => fs::create_dir(path),
        }
    }

    pub(crate) fn rename(from: &Path, to: &Path) -> io::Result<()> {
        machine::rename_tables(from, to);
        if !fs::metadata(from)?.is_dir() {
            return fs::rename(from, to);
        }
        // The simulated file system leaves behind what is in a directory.
        fs::create_dir(to)?;
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            rename(&entry.path(), &to.join(entry.file_name()))?;
        }
        fs::sync_dir(to)?;
        fs::remove_dir(from)
    }
}

pub(crate) fn enable_keepalive(_: &TcpStream) {}

pub(crate) fn rng() -> impl rand::Rng {
    MachineRng
}

/// The randomness of the machine that runs.
struct MachineRng;

impl RngCore for MachineRng {
    fn next_u32(&mut self) -> u32 {
        current(|machine| machine.rng.next_u32())
    }

    fn next_u64(&mut self) -> u64 {
        current(|machine| machine.rng.next_u64())
    }

    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        current(|machine| machine.rng.fill_bytes(bytes));
    }
}

pub(crate) fn unix_time() -> Duration {
    current(|machine| machine.unix_time)
}

pub(crate) fn report_ready() {}

pub(crate) fn free_bytes(_: &Path) -> io::Result<u64> {
    Ok(current(|machine| machine.free_bytes))
}

#[derive(Debug)]
pub(crate) struct LockedDirectory(PathBuf);

impl LockedDirectory {
    pub(crate) fn open(path: &Path) -> io::Result<Option<LockedDirectory>> {
        let is_free = current(|machine| machine.locks.insert(path.to_owned()));
        Ok(is_free.then(|| LockedDirectory(path.to_owned())))
    }
}

impl Drop for LockedDirectory {
    fn drop(&mut self) {
        current(|machine| machine.locks.remove(&self.0));
    }
}

pub(crate) fn create_private_directory(path: &Path) -> io::Result<()> {
    fs::create_dir(path)
}

/// Makes the names in a directory durable, or what a file holds.
pub(crate) fn sync_directory(path: &Path) -> io::Result<()> {
    match fs::metadata(path)?.is_dir() {
        true => fs::sync_dir(path),
        false => fs::File::open(path)?.sync_all(),
    }
}

/// A file grows by itself, so most of it need not take memory.
pub(crate) fn preallocated(bytes: u64) -> u64 {
    bytes.min(PREALLOCATED_BYTES_MAX)
}

/// The simulated disk has no blocks.
pub(crate) fn bypass_page_cache(_: &fs::File, _block_bytes: u64) -> bool {
    false
}

pub(crate) async fn disk_latency() {
    tokio::time::sleep(Machine::sample_disk_latency()).await;
}

pub(crate) async fn blocking<T>(work: impl FnOnce() -> T) -> T {
    disk_latency().await;
    work()
}

/// Work that is done already.
#[derive(Debug)]
pub(crate) struct Begun<T>(T);

pub(crate) fn begin<T>(_: &str, work: impl FnOnce() -> T) -> io::Result<Begun<T>> {
    Ok(Begun(work()))
}

impl<T> Begun<T> {
    pub(crate) fn finish(self) -> T {
        self.0
    }
}

/// A task like all others.
#[derive(Debug)]
pub(crate) struct BackgroundTask(AbortHandle);

impl BackgroundTask {
    pub(crate) fn spawn(
        _: &str,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> io::Result<BackgroundTask> {
        Ok(BackgroundTask(tokio::spawn(task).abort_handle()))
    }
}

impl Drop for BackgroundTask {
    fn drop(&mut self) {
        self.0.abort();
    }
}
