//! Remembers that a table is intact although the manifest has a [wrong checksum](super::short_writes) for it.
//!
//! A correction is an empty file in the store's directory, so it needs no space on a full disk. Its name has both
//! checksums, so it says nothing about any other content.

use super::unlisted;
use crate::disk::directory;
use lsm_tree::{AbstractTree, AnyTree};
use parking_lot::Mutex;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

/// The name prefix of a correction that was proven from the table's content.
const PROVEN_PREFIX: &str = "proven";
/// The name prefix that release 0.7.0 reads. That release also saves such a file for damaged tables, so the
/// file proves nothing.
const PREFIX_OF_0_7_0: &str = "checksum";

/// The corrections that this process could not save because the disk was full. Without them, an intact table
/// could make the node suspect.
static UNSAVED: Mutex<Vec<Correction>> = Mutex::new(Vec::new());
/// The pause between two attempts to save a correction.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// Says that the table with the checksum `listed` in the manifest is intact if its file has the checksum `actual`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Correction {
    pub(super) dir: PathBuf,
    pub(super) listed: u128,
    pub(super) actual: u128,
}

impl Correction {
    fn path(&self, kind: &str) -> PathBuf {
        self.dir.join(file_name(kind, self.listed, self.actual))
    }

    pub(super) fn is_proven(&self) -> io::Result<bool> {
        if UNSAVED.lock().contains(self) {
            return Ok(true);
        }
        fs::exists(self.path(PROVEN_PREFIX))
    }

    pub(super) fn is_known_to_0_7_0(&self) -> io::Result<bool> {
        fs::exists(self.path(PREFIX_OF_0_7_0))
    }

    /// Saves the correction. If that fails, returns the error and keeps trying in the background. The caller
    /// must hold the lock of the data directory.
    pub fn save(&self) -> io::Result<()> {
        self.write().inspect_err(|_| {
            let (mut unsaved, correction) = (UNSAVED.lock(), self.clone());
            if !unsaved.contains(self) {
                unsaved.push(self.clone());
                let _ = thread::Builder::new().spawn(move || correction.retry_until_saved());
            }
        })
    }

    fn retry_until_saved(&self) {
        while self.write().is_err() && self.dir.exists() {
            thread::sleep(RETRY_AFTER);
        }
        UNSAVED.lock().retain(|other| other != self);
    }

    /// Creates a file under each of the two prefixes, so that the node can be downgraded to 0.7.0.
    fn write(&self) -> io::Result<()> {
        File::create(self.path(PREFIX_OF_0_7_0))?;
        File::create(self.path(PROVEN_PREFIX))?;
        directory::sync_name(&self.path(PROVEN_PREFIX))
    }
}

fn file_name(kind: &str, listed: u128, actual: u128) -> String {
    format!("{kind}-{listed:032x}-is-{actual:032x}")
}

/// Returns the `listed` checksum from the name of a correction, or `None` if `file` is not exactly such a
/// name.
fn parse_listed_checksum(file: &str) -> Option<u128> {
    let (kind, checksums) = file.split_once('-')?;
    let (listed, actual) = checksums.split_once("-is-")?;
    let [listed, actual] = [listed, actual].map(|digits| u128::from_str_radix(digits, 16).ok());
    ([PROVEN_PREFIX, PREFIX_OF_0_7_0].contains(&kind) && file == file_name(kind, listed?, actual?))
        .then_some(listed?)
}

/// The corrections in `dir` whose tables are no longer in the `tree`.
pub(super) fn obsolete_files(dir: &Path, tree: &AnyTree) -> io::Result<Vec<PathBuf>> {
    let version = tree.current_version();
    let in_use = Vec::from_iter(version.iter_tables().map(|table| table.checksum().into_u128()));
    let mut names = unlisted::file_names(dir)?;
    names.retain(|name| parse_listed_checksum(name).is_some_and(|listed| !in_use.contains(&listed)));
    Ok(names.iter().map(|name| dir.join(name)).collect())
}
