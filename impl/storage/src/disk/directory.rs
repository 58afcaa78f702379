//! Creates, replaces and removes files and directories. New names are synced, so that they survive a crash.

use super::{Mode, disk};
use std::ffi::OsString;
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// Creates a directory and its missing parents, and makes their names durable. Only the current user can
/// access the new directories.
pub fn create(dir: &Path) -> io::Result<()> {
    let parent = parent(dir);
    if !exists(parent) {
        create(parent)?;
    }
    match disk().create_private_directory(dir) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        // Sync even if the directory existed: the process that created it may have died before it synced the
        // parent.
        _ => disk().sync(parent),
    }
}

/// Makes the name of a file or directory durable.
pub fn sync_name(path: &Path) -> io::Result<()> {
    disk().sync(parent(path))
}

/// Replaces the content of a file, durably. After a crash, the file has either the old content or the new.
pub fn replace_file(file: &Path, content: &[u8]) -> io::Result<()> {
    let unfinished = with_suffix(file, ".unfinished");
    let mut new = disk().open(&unfinished, Mode::Create)?;
    new.write_all(content)?;
    new.sync_all()?;
    disk().rename(&unfinished, file)?;
    sync_name(file)
}

/// Whether there is such a file or directory.
pub fn exists(path: &Path) -> bool {
    disk().exists(path).unwrap_or(false)
}

/// Whether a directory is empty or does not exist.
pub fn is_empty(dir: &Path) -> io::Result<bool> {
    match disk().list(dir) {
        Ok(entries) => Ok(entries.is_empty()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
        Err(error) => Err(error),
    }
}

/// Removes a directory if it exists.
pub fn remove(dir: &Path) -> io::Result<()> {
    match disk().remove_dir_all(dir) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Returns the real path of a directory that will be replaced: without symbolic links, and without the
/// trailing slash that a shell adds.
pub fn resolved(dir: &Path) -> PathBuf {
    std::fs::canonicalize(dir).unwrap_or_else(|_| dir.components().collect())
}

/// Whether `path` is a symbolic link or a mount point, so that renaming it would not move its content.
pub fn is_elsewhere(path: &Path) -> bool {
    let (Ok(own), Ok(parent)) = (path.symlink_metadata(), parent(path).metadata()) else {
        return false;
    };
    own.is_symlink() || (own.is_dir() && own.dev() != parent.dev()) || is_mount_root(path)
}

/// Whether `path` is the root of a mount. Comparing devices is not enough, because a bind mount may have the
/// same device as its parent.
#[cfg(target_os = "linux")]
fn is_mount_root(path: &Path) -> bool {
    use rustix::fs::{AtFlags, CWD, StatxAttributes, StatxFlags, statx};
    let found = statx(CWD, path, AtFlags::empty(), StatxFlags::empty());
    found.is_ok_and(|found| found.stx_attributes.contains(StatxAttributes::MOUNT_ROOT))
}

#[cfg(not(target_os = "linux"))]
fn is_mount_root(_: &Path) -> bool {
    false
}

/// Returns `path` with `suffix` appended to its last component.
pub fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = OsString::from(path);
    name.push(suffix);
    name.into()
}

fn parent(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn a_name_alone_is_in_the_present_directory() {
        assert_eq!(parent(Path::new("node0")), Path::new("."));
        assert_eq!(parent(Path::new("data/node0")), Path::new("data"));
    }

    #[test]
    fn a_directory_to_replace_has_a_name() {
        let parent = tempfile::tempdir().unwrap();
        let parent = std::fs::canonicalize(parent.path()).unwrap();
        let (dir, link) = (parent.join("node0"), parent.join("link"));
        fs::create_dir(&dir).unwrap();
        std::os::unix::fs::symlink(&dir, &link).unwrap();
        for path in [dir.join(""), dir.join("."), link] {
            assert_eq!(resolved(&path), dir);
        }
        assert_eq!(resolved(Path::new("missing/")), Path::new("missing"));
    }

    #[test]
    fn removing_says_if_something_stays() {
        let dir = tempfile::tempdir().unwrap();
        remove(&dir.path().join("missing")).unwrap();
        let file = dir.path().join("file");
        fs::write(&file, "").unwrap();
        assert!(remove(&file).is_err());
    }
}
