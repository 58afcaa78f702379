//! Simulated files, and the page cache that tracks their unsynced writes.
//!
//! The simulated file system loses what was not synced, but its syncs never fail, and a torn write only loses
//! its end. [`File`] adds what real disks do. When the power fails, each unsynced sector has its new content,
//! its old content, or garbage in place of both (Alagappan et al., *Protocol-Aware Recovery*, FAST 2018).
//! When a sync fails, the operating system forgets that its sectors are not on the disk. A later sync
//! succeeds without them, unless they were written again.

use crate::machine::{check_disk, check_power, with_current_state};
use katakv_storage::disk::{self, Metadata, Mode};
use rand::RngExt;
use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use turmoil_fs::FsContext;
use turmoil_fs::shim::std::fs;

/// How many bytes a disk writes at once. Sectors are tiny, like all sizes in the simulation, so that a group
/// of records spans several.
pub(crate) const SECTOR_BYTES: u64 = 64;

/// Tracks the sectors that were written but are not on the disk.
#[derive(Default)]
pub(crate) struct PageCache {
    /// The unsynced sectors, by file and sector number.
    sectors: BTreeMap<(PathBuf, u64), Sector>,
    /// The file and offset of the last write that began when all earlier writes were synced.
    synced: Option<(PathBuf, u64)>,
    /// Whether the power has failed, and nothing has been synced since.
    pub(crate) is_torn: bool,
}

struct Sector {
    /// The content that the disk has for this sector.
    durable: Vec<u8>,
    /// Whether the next sync writes this sector to the disk.
    is_dirty: bool,
}

impl PageCache {
    fn write(&mut self, path: &Path, at: u64, bytes: &[u8]) {
        if !self.sectors.values().any(|sector| sector.is_dirty) {
            self.synced = Some((path.to_owned(), at));
        }
        for number in at / SECTOR_BYTES..(at + bytes.len() as u64).div_ceil(SECTOR_BYTES) {
            let sector = self.sectors.entry((path.to_owned(), number));
            let sector = sector.or_insert_with(|| Sector {
                durable: read(path, number * SECTOR_BYTES, SECTOR_BYTES),
                is_dirty: true,
            });
            sector.is_dirty = true;
        }
        write(path, at, bytes);
    }

    fn sync(&mut self, path: &Path, succeeds: bool) {
        self.is_torn &= !succeeds;
        self.sectors.retain(|(of, _), sector| {
            let is_synced = of == path && sector.is_dirty;
            sector.is_dirty &= !is_synced;
            !(is_synced && succeeds)
        });
    }

    /// Keeps all sectors that are unsynced now from reaching the disk, as a failed sync does.
    pub(crate) fn discard(&mut self) {
        self.sectors
            .values_mut()
            .for_each(|sector| sector.is_dirty = false);
    }

    pub(crate) fn forget(&mut self, path: &Path) {
        self.sectors.retain(|(of, _), _| of != path);
    }

    /// Moves a file's unsynced sectors to its new name.
    pub(crate) fn rename(&mut self, from: &Path, to: &Path) {
        self.forget(to);
        for ((path, number), sector) in std::mem::take(&mut self.sectors) {
            let path = if path == from { to.to_owned() } else { path };
            self.sectors.insert((path, number), sector);
        }
    }

    /// Simulates a power failure. Each dirty sector randomly reaches the disk, gets its old content back, or
    /// is filled with garbage. The other unsynced sectors get their old content back.
    pub(crate) fn lose_power(&mut self, rng: &mut impl RngExt) {
        self.synced = None;
        self.is_torn = true;
        let ruins = rng.random_bool(0.5);
        for ((path, number), mut sector) in std::mem::take(&mut self.sectors) {
            let is_ruined = sector.is_dirty && ruins && rng.random();
            if is_ruined {
                rng.fill(&mut sector.durable[..]);
            }
            let is_written = sector.is_dirty && !is_ruined && rng.random();
            if !is_written && fs::exists(&path) {
                write(&path, number * SECTOR_BYTES, &sector.durable);
            }
        }
    }

    /// Returns `true` if the byte belongs to the last write, `false` if it was synced before that write, and
    /// `None` if that is unknown.
    pub(crate) fn is_in_last_write(&self, file: &Path, byte: u64) -> Option<bool> {
        match &self.synced {
            Some((last, _)) if file < last => Some(false),
            Some((last, at)) if file == last => Some(byte >= *at),
            _ => None,
        }
    }
}

/// Reads a file without injected faults, which apply only to the machine's own process.
pub(crate) fn read(path: &Path, at: u64, bytes: u64) -> Vec<u8> {
    let mut content = vec![0; bytes as usize];
    FsContext::current(|context| context.fs.read_file(path, &mut content, at));
    content
}

/// Writes and syncs `bytes` without injected faults.
pub(crate) fn write(path: &Path, at: u64, bytes: &[u8]) {
    FsContext::current(|context| {
        context.fs.write_file(path, at, bytes, context.now);
        context.fs.sync_file(path).expect("the file exists");
    });
}

#[derive(Debug)]
pub(crate) struct File {
    file: fs::File,
    path: PathBuf,
}

impl File {
    pub(crate) fn open(path: &Path, mode: Mode) -> io::Result<File> {
        let file = match mode {
            Mode::Read => fs::File::open(path)?,
            Mode::Create => fs::File::create(path)?,
            Mode::Write | Mode::CreateNew => fs::OpenOptions::new()
                .write(true)
                .create_new(mode == Mode::CreateNew)
                .open(path)?,
        };
        if mode != Mode::Read && file.metadata()?.len() == 0 {
            // The file may have had other content, or there may have been another one of this name.
            with_current_state(|machine| machine.page_cache.forget(path));
        }
        let path = path.to_owned();
        Ok(File { file, path })
    }
}

impl disk::File for File {
    fn write_all_at(&self, bytes: &[u8], at: u64) -> io::Result<()> {
        if !bytes.is_empty() {
            check_power()?;
            check_disk()?;
            with_current_state(|machine| machine.page_cache.write(&self.path, at, bytes));
        }
        Ok(())
    }

    fn sync_all(&self) -> io::Result<()> {
        check_power()?;
        let checked = check_disk();
        with_current_state(|machine| machine.page_cache.sync(&self.path, checked.is_ok()));
        checked?;
        self.file.sync_all()
    }

    fn sync_data(&self) -> io::Result<()> {
        self.sync_all()
    }

    fn metadata(&self) -> io::Result<Metadata> {
        self.file.metadata().map(metadata)
    }

    /// Allows direct writes on machines that have them. They need no separate simulation, because the disk's
    /// own cache loses them just as the page cache would.
    fn bypass_page_cache(&self, block_bytes: u64) -> bool {
        block_bytes.is_multiple_of(SECTOR_BYTES) && with_current_state(|machine| machine.has_direct_writes)
    }
}

impl Read for File {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read(buffer)
    }
}

impl Write for File {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

pub(crate) fn metadata(found: fs::Metadata) -> Metadata {
    Metadata {
        is_dir: found.is_dir(),
        bytes: found.len(),
        inode: found.ino(),
        device: found.dev(),
        links: 1,
        file_system: None,
        created: found.created().ok(),
    }
}
