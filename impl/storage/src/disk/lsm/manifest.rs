//! Checks the manifest, which lists the tables. The crate writes its checksum and does not verify it. It removes
//! every table that the manifest does not name, so one flipped bit could lose data without an error.
//!
//! ```text
//!   current    | number of the manifest 8 | its checksum 16 | kind of checksum 1 |
//!   v<number>  the manifest
//! ```

use std::path::Path;
use std::{fs, io};
use xxhash_rust::xxh3::xxh3_128;

/// Succeeds if the tree in `dir` has a valid manifest, or is new.
pub(super) fn check(dir: &Path) -> io::Result<()> {
    // A store with a journal has this file.
    if fs::exists(dir.join("version"))? {
        return Err(io::ErrorKind::Unsupported.into());
    }
    let is_valid = match read(&dir.join("current"))? {
        Some(current) => names_valid_manifest(dir, &current)?,
        None => !fs::read_dir(dir.join("tables")).is_ok_and(|mut tables| tables.next().is_some()),
    };
    let damage = || {
        io::Error::new(
            io::ErrorKind::InvalidData,
            "the list of tables is missing or damaged",
        )
    };
    is_valid.then_some(()).ok_or_else(damage)
}

fn names_valid_manifest(dir: &Path, current: &[u8]) -> io::Result<bool> {
    let Some((number, checksum)) = current.split_first_chunk() else {
        return Ok(false);
    };
    let manifest = read(&dir.join(format!("v{}", u64::from_le_bytes(*number))))?;
    Ok(manifest.is_some_and(|manifest| checksum.starts_with(&xxh3_128(&manifest).to_le_bytes())))
}

fn read(file: &Path) -> io::Result<Option<Vec<u8>>> {
    fs::exists(file)?.then(|| fs::read(file)).transpose()
}
