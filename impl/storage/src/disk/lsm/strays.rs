//! Protects the files that a person or another program has left in the store. When `lsm-tree` opens a tree, it takes
//! them for damage if they are among the tables, and for old manifests to delete if their names begin with `v`.

use super::unlisted::{is_manifest, is_number};
use std::path::{Path, PathBuf};
use std::{fs, io};

const FOLDER: &str = "strays";

/// Moves everything in `tables` that is not named like a table into the folder `strays`.
pub(super) fn set_aside(dir: &Path) -> io::Result<()> {
    let Ok(entries) = fs::read_dir(dir.join("tables")) else {
        return Ok(());
    };
    for entry in entries {
        let entry = entry?;
        if !is_number(&entry.file_name().to_string_lossy()) || entry.path().is_dir() {
            let aside = move_aside(dir, &entry)?;
            tracing::warn!(
                "{} is no table of the store: it is now {}",
                entry.path().display(),
                aside.display()
            );
        }
    }
    Ok(())
}

/// Moves the files that would be mistaken for manifests into the folder `strays`. Returns the old and the new path
/// of each, for [`put_back`]. After a crash they stay there.
pub(super) fn move_false_manifests(dir: &Path) -> io::Result<Vec<(PathBuf, PathBuf)>> {
    let mut moved = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('v') && !is_manifest(&name) {
            moved.push((entry.path(), move_aside(dir, &entry)?));
        }
    }
    Ok(moved)
}

pub(super) fn put_back(dir: &Path, sheltered: Vec<(PathBuf, PathBuf)>) -> io::Result<()> {
    for (original, aside) in sheltered {
        fs::rename(aside, original)?;
        // This fails unless the folder is empty.
        let _ = fs::remove_dir(dir.join(FOLDER));
    }
    Ok(())
}

fn move_aside(dir: &Path, entry: &fs::DirEntry) -> io::Result<PathBuf> {
    fs::create_dir_all(dir.join(FOLDER))?;
    let mut aside = dir.join(FOLDER).join(entry.file_name());
    while aside.symlink_metadata().is_ok() {
        aside.as_mut_os_string().push("~");
    }
    fs::rename(entry.path(), &aside).map_err(|error| {
        let why = format!(
            "move {} out of the store, to which it does not belong ({error})",
            entry.path().display()
        );
        io::Error::new(error.kind(), why)
    })?;
    Ok(aside)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_no_table_is_kept_aside_and_replaces_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        let files = [
            ("tables/7", "tables/7"),
            ("tables/07", "strays/07"),
            ("tables/8/9", "strays/8/9"),
            ("strays/notes", "strays/notes"),
            ("tables/notes", "strays/notes~"),
        ];
        for (before, _) in files {
            fs::create_dir_all(path(before).parent().unwrap()).unwrap();
            fs::write(path(before), before).unwrap();
        }
        set_aside(dir.path()).unwrap();
        for (before, after) in files {
            assert_eq!(fs::read_to_string(path(after)).unwrap(), before);
        }
    }
}
