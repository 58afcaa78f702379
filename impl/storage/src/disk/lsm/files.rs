//! Checks the files of a tree without changing any, and names the one that is missing or damaged.
//!
//! The crate `lsm-tree` does too little of that. It begins a new tree if `current` is missing. It does not
//! verify the manifest's checksum, and removes every table that the manifest does not list, so one flipped bit
//! could lose data without an error. And its errors name no file.

use super::error::{add_file_name, ensure_intact};
use super::manifest::{Manifest, has_journal};
use super::short_writes::Mismatch;
use super::table_file::{TableFile, checksum_of};
use crate::disk::Depth;
use crate::disk::uncached::UncachedReader;
use std::path::Path;
use std::{fs, io};

/// Whether a new LSM tree may be created in `dir`: it has no tables, no file `current`, and no older store.
pub(super) fn has_no_tree(dir: &Path) -> io::Result<bool> {
    let has_tables = fs::read_dir(dir.join("tables")).is_ok_and(|mut tables| tables.next().is_some());
    Ok(!has_tables && !fs::exists(dir.join("current"))? && !has_journal(dir))
}

/// Succeeds if `dir` has a valid manifest, and every table that the manifest lists.
pub(in crate::disk) fn check(dir: &Path, depth: Depth) -> io::Result<()> {
    for table in Manifest::read(dir)?.tables() {
        let checked = match depth {
            Depth::Names => fs::metadata(table.path()).map(drop),
            Depth::Trailers if table.is_untouched() => table.check_trailer(),
            Depth::Trailers | Depth::Contents => check_content(&table, depth),
        };
        checked.map_err(add_file_name(&table.path()))?;
    }
    Ok(())
}

fn check_content(table: &TableFile, depth: Depth) -> io::Result<()> {
    let Some(mismatch) = verify(table)? else {
        return Ok(());
    };
    if matches!(depth, Depth::Trailers) && mismatch.is_tolerated()? {
        tracing::warn!(
            "{} has a wrong checksum. The scrub or `katakv check-data` will say whether this node needs a rebuild",
            table.path().display()
        );
        return Ok(());
    }
    ensure_intact(mismatch.prove().is_some())
}

/// Reads the whole `table` from the disk, and verifies it against the checksum in the manifest. Returns `None` if the
/// table is intact, and fails if a block is damaged.
pub(crate) fn verify(table: &TableFile) -> io::Result<Option<Mismatch>> {
    let actual = checksum_of(UncachedReader::open(&table.path())?)?;
    if actual == table.checksum {
        return Ok(None);
    }
    Mismatch::examine(table, actual)
}
