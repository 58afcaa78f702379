//! Fills and empties a data directory, for `init`, `rebuild` and `restore`.
//!
//! The directory may be the mount point of a disk, so it is never renamed or replaced, and nothing is prepared beside it. The file
//! `origin` decides instead whether a node may serve from it: that file goes first, and comes last.

use super::{OpenError, origin};
use katakv_storage::disk::{directory, disk};
use katakv_storage::wal::Wal;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// In a directory that is being made.
const UNFINISHED: &str = "unfinished";

/// How the name of a directory with former content begins, or its suffix. A number follows.
const LOST: &str = "lost-";

/// What `dir` holds, without former content and without the `lost+found` of a file system.
fn content(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let is_foreign = |entry: &PathBuf| {
        let name = entry.file_name().unwrap_or_default().to_string_lossy();
        let number = name.strip_prefix(LOST);
        name == "lost+found" || number.is_some_and(|number| number.parse::<u32>().is_ok())
    };
    match disk().list(dir) {
        Ok(entries) => Ok(entries.into_iter().filter(|entry| !is_foreign(entry)).collect()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// Whether no node has run in `dir`: it is missing or empty, or [`make`] has not come to its end there.
pub fn is_vacant(dir: &Path) -> io::Result<bool> {
    let is_unfinished =
        directory::exists(&dir.join(UNFINISHED)) && !directory::exists(&dir.join(origin::FILE));
    Ok(is_unfinished || content(dir)?.is_empty())
}

/// Makes the directory of a node in a vacant `dir`. `fill` writes the log and the store. If that fails, they are removed again.
pub fn make<T, E: From<OpenError>>(dir: &Path, fill: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
    let unfinished = dir.join(UNFINISHED);
    let existed = directory::exists(dir);
    let clear = || directory::remove(&dir.join("wal")).and_then(|()| directory::remove(&dir.join("store")));
    directory::create(dir)
        .and_then(|()| disk().write(&unfinished, &[]))
        .and_then(|()| directory::sync_name(&unfinished))
        .and_then(|()| clear())
        .map_err(OpenError::directory(dir))?;
    let filled = fill().inspect_err(|_| {
        // What cannot be removed stays marked as unfinished.
        let cleared = clear().and_then(|()| disk().remove_file(&unfinished));
        if cleared.is_ok() && !existed {
            let _ = disk().remove_dir(dir);
        }
    })?;
    origin::mark(dir)
        .and_then(|()| disk().remove_file(&unfinished))
        .map_err(OpenError::directory(dir))?;
    Ok(filled)
}

/// Empties `dir`, and keeps its content so that somebody can examine it. Returns where: beside `dir` if it can be moved there,
/// and otherwise below it.
pub(super) fn set_aside(dir: &Path) -> Result<Option<PathBuf>, OpenError> {
    if content(dir).map_err(OpenError::directory(dir))?.is_empty() {
        return Ok(None);
    }
    // Held until the end, so that this fails if a node still runs there.
    let _lock = Wal::lock(&dir.join("wal"))?;
    let beside = unused(|number| directory::with_suffix(dir, &format!(".{LOST}{number}")));
    let below = unused(|number| dir.join(format!("{LOST}{number}")));
    let moved = match move_content(dir, &beside) {
        // Nothing has arrived there: `dir` is a mount point, or its parent cannot be written.
        Err(_) if !directory::exists(&beside) || disk().remove_dir(&beside).is_ok() => {
            move_content(dir, &below).map(|()| below)
        }
        moved => moved.map(|()| beside),
    };
    moved.map(Some).map_err(OpenError::directory(dir))
}

fn unused(path: impl Fn(u32) -> PathBuf) -> PathBuf {
    let free = (1..).map(path).find(|path| !directory::exists(path));
    free.expect("there are more numbers than directories")
}

fn move_content(dir: &Path, to: &Path) -> io::Result<()> {
    let mut entries = content(dir)?;
    entries.sort_by_key(|entry| !entry.ends_with(origin::FILE));
    directory::create(to)?;
    for entry in entries {
        disk().rename(&entry, &to.join(entry.file_name().unwrap_or_default()))?;
        disk().sync(to)?;
        disk().sync(dir)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn what_a_file_system_or_a_rebuild_has_put_there_leaves_a_directory_vacant() {
        for (name, expected) in [
            ("lost+found", true),
            ("lost-12", true),
            ("lost-keys", false),
            ("wal", false),
        ] {
            let dir = tempfile::tempdir().unwrap();
            fs::create_dir(dir.path().join(name)).unwrap();
            assert_eq!(is_vacant(dir.path()).unwrap(), expected, "{name}");
        }
    }

    #[test]
    fn a_failure_leaves_the_directory_as_it_was() {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("node");
        for exists in [false, true] {
            let failed = make(&dir, || {
                fs::create_dir(dir.join("store")).unwrap();
                Err::<(), _>(OpenError::NotInitialized { dir: dir.clone() })
            });
            assert!(failed.is_err() && directory::is_empty(&dir).unwrap());
            assert_eq!(dir.exists(), exists);
            fs::create_dir_all(&dir).unwrap();
        }
    }

    /// Nothing can be made beside a directory with so long a name, as nothing can be moved out of a mount point.
    #[test]
    fn content_that_cannot_leave_its_directory_is_kept_below_it() {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("n".repeat(255));
        for number in 1..=2 {
            make(&dir, || {
                fs::create_dir(dir.join("store")).map_err(OpenError::directory(&dir))
            })
            .unwrap();
            assert!(!is_vacant(&dir).unwrap());
            let kept = set_aside(&dir).unwrap().unwrap();
            assert_eq!(kept, dir.join(format!("lost-{number}")));
            assert!(is_vacant(&dir).unwrap() && kept.join("store").exists() && kept.join("origin").exists());
        }
        assert_eq!(set_aside(&dir).unwrap(), None);
    }
}
