//! Replaces the operating system for a simulated process. Each function uses the machine whose process is
//! running.

use super::files::{File, metadata};
use super::port::{Listener, Stream};
use super::told;
use super::tree::MemoryTree;
use crate::DATA;
use crate::machine::{self, check_directory_change, with_current_state};
use katakv_platform::tcp::{BoxFuture, TcpListener, TcpStream};
use katakv_platform::{DiskWork, Mechanism, Platform, Sizes};
use katakv_storage::disk::tree::Tree;
use katakv_storage::disk::{self, Disk, Lock, Metadata, Mismatch, Mode, TableFile};
use rand::Rng;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::task::{Context, Poll};
use std::time::Duration;
use turmoil_fs::shim::std::fs;
use turmoil_net::shim::tokio::net;

const SIZES: Sizes = Sizes {
    // A killed process still writes what it has recorded.
    events_unwritten_max: Duration::MAX,
    // Records are small, so that a log often begins a segment, and removes one.
    segment_bytes_min: 16 << 10,
    // Pages are small, so that a few keys take several pages.
    transfer_page_bytes: 64,
    // The timeout is short, so that the leftovers of a broken transfer are removed before the final check of
    // the disks.
    transfer_page_timeout: Duration::from_millis(500),
    removed_rows_max: 2,
    // Tables are small, so that some snapshots take several tables.
    staged_table_bytes: 512,
    // The memtable fills within a second or two if the tables accept no writes.
    memtable_bytes_max: 8 << 10,
    reclaim_after: Duration::from_secs(2),
};

const PREALLOCATED_BYTES_MAX: u64 = 16 << 10;

pub(crate) struct SimulatedPlatform;

impl Platform for SimulatedPlatform {
    fn with_rng(&self, draw: &mut dyn FnMut(&mut dyn Rng)) {
        with_current_state(|machine| draw(&mut machine.rng));
    }

    fn unix_time(&self) -> Duration {
        with_current_state(|machine| machine.unix_time)
    }

    fn connect(&self, address: SocketAddr) -> BoxFuture<'static, io::Result<Box<dyn TcpStream>>> {
        let Some(address) = machine::route_to(address) else {
            return Box::pin(std::future::pending());
        };
        Box::pin(async move { Ok(Box::new(Stream(net::TcpStream::connect(address).await?)) as _) })
    }

    fn bind(&self, addresses: Vec<SocketAddr>) -> BoxFuture<'static, io::Result<Box<dyn TcpListener>>> {
        Box::pin(async move { Ok(Box::new(Listener::bind(addresses[0]).await?) as _) })
    }

    fn has_threads(&self) -> bool {
        false
    }

    fn disk_latency(&self, work: DiskWork) -> Option<Duration> {
        with_current_state(|machine| {
            let is_random = machine.disk_control.is_none();
            is_random.then(|| machine.disk.latency(work, &mut machine.rng))
        })
    }

    fn poll_disk(&self, work: DiskWork, context: &Context<'_>) -> Poll<()> {
        with_current_state(|machine| match &machine.disk_control {
            Some(control) => control(work, context),
            None => Poll::Ready(()),
        })
    }

    fn output_blocks(&self) -> bool {
        with_current_state(|machine| machine.disk.conditions.output_blocks)
    }

    fn writes_output(&self) {
        with_current_state(|machine| {
            machine.disk.has_waited_for_output |= machine.disk.conditions.output_blocks
        });
    }

    fn reached(&self, mechanism: Mechanism) {
        with_current_state(|machine| {
            machine.reached.insert(mechanism);
            machine.reached_lately.insert(mechanism);
            machine.disk.note_reached(mechanism);
        });
    }

    fn watch_budget(&self, name: &'static str, taken: Box<dyn Fn() -> usize + Send>) {
        with_current_state(|machine| machine.budgets.insert(name, taken));
    }

    fn sizes(&self) -> &'static Sizes {
        if with_current_state(|machine| machine.has_real_transfer_timeout) {
            return &Sizes {
                transfer_page_timeout: Sizes::REAL.transfer_page_timeout,
                ..SIZES
            };
        }
        // A `DiskControl` reads the event log while the node writes it, so events must not be buffered.
        if with_current_state(|machine| machine.disk_control.is_some()) {
            return &Sizes {
                events_unwritten_max: Duration::ZERO,
                ..SIZES
            };
        }
        &SIZES
    }
}

/// Adapts the simulated file system, which lacks a few functions and returns different errors from others.
impl Disk for SimulatedPlatform {
    fn open(&self, path: &Path, mode: Mode) -> io::Result<Box<dyn disk::File>> {
        // The simulated file system confuses two files of the same name until their directory is synced.
        // Syncing it here is realistic, because a real file system may do so at any time.
        if mode != Mode::Read && with_current_state(|machine| machine.vacated.contains(path)) {
            sync_directory(path.parent().unwrap_or(path))?;
            with_current_state(|machine| machine.vacated.remove(path));
        }
        Ok(Box::new(File::open(path, mode)?))
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        fs::read(path)
    }

    fn write(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        check_directory_change()?;
        fs::write(path, content)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        Ok(fs::exists(path))
    }

    fn metadata(&self, path: &Path) -> io::Result<Metadata> {
        fs::metadata(path).map(metadata)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        check_directory_change()?;
        machine::rename_tables(from, to);
        if !fs::metadata(from)?.is_dir() {
            fs::rename(from, to)?;
            with_current_state(|machine| {
                machine.page_cache.rename(from, to);
                machine.vacated.insert(from.to_owned());
            });
            return Ok(());
        }
        // The simulated file system would rename a directory without its content.
        fs::create_dir(to)?;
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            self.rename(&entry.path(), &to.join(entry.file_name()))?;
        }
        sync_directory(to)?;
        fs::remove_dir(from)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        check_directory_change()?;
        with_current_state(|machine| machine.vacated.insert(path.to_owned()));
        with_current_state(|machine| machine.removed.insert(path.to_owned()));
        fs::remove_file(path)
    }

    fn remove_dir(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir_all(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        fs::read_dir(dir)?.map(|entry| Ok(entry?.path())).collect()
    }

    fn create_private_directory(&self, path: &Path) -> io::Result<()> {
        match fs::exists(path) {
            true => Err(io::ErrorKind::AlreadyExists.into()),
            false => fs::create_dir(path),
        }
    }

    fn sync(&self, path: &Path) -> io::Result<()> {
        match fs::metadata(path)?.is_dir() {
            true => check_directory_change().and_then(|()| sync_directory(path)),
            false => self.open(path, Mode::Read)?.sync_all(),
        }
    }

    fn lock(&self, dir: &Path) -> io::Result<Option<Lock>> {
        let is_free = with_current_state(|machine| machine.locks.insert(dir.to_owned()));
        Ok(is_free.then(|| Box::new(LockedDirectory(dir.to_owned())) as _))
    }

    fn free_bytes(&self, _: &Path) -> io::Result<u64> {
        Ok(with_current_state(|machine| machine.disk.conditions.free_bytes))
    }

    /// Limits preallocation to save memory. A simulated file grows on demand.
    fn preallocated(&self, bytes: u64) -> u64 {
        bytes.min(PREALLOCATED_BYTES_MAX)
    }

    fn open_tree(&self, dir: &Path) -> io::Result<Box<dyn Tree>> {
        // Create a placeholder for the real tree's files, because a directory without files does not count as
        // a tree's.
        let file = dir.join("tables");
        if !fs::exists(&file) {
            disk::directory::create(dir)?;
            self.open(&file, Mode::Create)?.sync_all()?;
            sync_directory(dir)?;
        }
        Ok(Box::new(MemoryTree(machine::tables(dir))))
    }

    fn check_tree(&self, dir: &Path, _: disk::Depth) -> io::Result<()> {
        MemoryTree::check(dir)
    }

    /// Reports all rows as one table.
    fn tables(&self, dir: &Path) -> io::Result<Vec<TableFile>> {
        Ok(vec![TableFile {
            manifest: dir.join("manifest"),
            id: 0,
            checksum: 0,
        }])
    }

    /// Fails whenever any read could fail, because verifying the one table reads every block.
    fn verify_table(&self, _: &TableFile) -> io::Result<Option<Mismatch>> {
        with_current_state(|machine| {
            let conditions = machine.disk.conditions;
            let is_damaged = conditions.has_cold_damage || conditions.damage > 0.0;
            machine.disk.read(is_damaged, &mut machine.rng).map(|()| None)
        })
    }
}

fn sync_directory(dir: &Path) -> io::Result<()> {
    with_current_state(|machine| machine.removed.retain(|file| file.parent() != Some(dir)));
    fs::sync_dir(dir)?;
    if dir == Path::new(DATA) {
        told::note_sync(dir);
    }
    Ok(())
}

struct LockedDirectory(PathBuf);

impl Drop for LockedDirectory {
    fn drop(&mut self) {
        with_current_state(|machine| machine.locks.remove(&self.0));
    }
}
