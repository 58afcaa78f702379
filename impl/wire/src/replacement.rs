//! Replaces a user's file as a whole: a session, credentials, an export, a configuration or the manifest of a backup.
//!
//! A reader sees either the old content or the new, and so does the disk after a power failure. Once
//! [`Replacement::finish`] has returned, both have the new content.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};
use tempfile::NamedTempFile;

/// The new content of a file, in a temporary file beside it. Dropping the replacement leaves the original
/// file as it is.
#[derive(Debug)]
pub struct Replacement {
    new: NamedTempFile,
    target: PathBuf,
}

impl Replacement {
    /// Begins to replace `target`. A symbolic link there is replaced itself.
    ///
    /// Without a `mode`, the file keeps its current mode and, as far as this process may set them, its owner
    /// and group.
    pub fn begin(target: &Path, mode: Option<u32>) -> io::Result<Replacement> {
        let old = fs::metadata(target)
            .ok()
            .filter(|old| old.is_file() && mode.is_none());
        let permissions = Permissions::from_mode(
            mode.or(old.as_ref().map(|old| old.mode() & 0o777))
                .unwrap_or(0o666),
        );
        let new = tempfile::Builder::new()
            .prefix("katakv-")
            .suffix(".unfinished")
            .permissions(permissions.clone())
            .tempfile_in(folder_of(target))?;
        if let Some(old) = old {
            // Set the mode again, because the umask has narrowed it. Ignore errors: some file systems have no
            // modes, and only root may give a file away.
            let _ = fchown(&new, None, Some(old.gid()));
            let _ = new.as_file().set_permissions(permissions);
            let _ = fchown(&new, Some(old.uid()), None);
        }
        let target = target.to_owned();
        Ok(Replacement { new, target })
    }

    /// The temporary file to which the caller writes the new content.
    pub fn file(&mut self) -> &mut File {
        self.new.as_file_mut()
    }

    /// Syncs the new content, renames it over the target, and syncs that name.
    pub fn finish(self) -> io::Result<()> {
        self.new.as_file().sync_all()?;
        self.new.persist(&self.target)?;
        sync_name(&self.target)
    }
}

/// Replaces `target` by `text`. [`Replacement::begin`] explains `mode`.
pub fn replace(target: &Path, text: &str, mode: Option<u32>) -> io::Result<()> {
    let mut replacement = Replacement::begin(target, mode)?;
    replacement.file().write_all(text.as_bytes())?;
    replacement.finish()
}

/// Makes the name of a file or a folder durable. Does nothing if this process may not read the parent folder,
/// because it cannot sync that folder then.
pub fn sync_name(path: &Path) -> io::Result<()> {
    match File::open(folder_of(path)) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        folder => folder?.sync_all(),
    }
}

/// The folder that contains `path`.
pub fn folder_of(path: &Path) -> &Path {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_replacements_never_mix_and_one_that_is_given_up_leaves_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("file");
        replace(&target, "old", None).unwrap();
        let [finished, given_up] = ["whole", "half"].map(|text| {
            let mut replacement = Replacement::begin(&target, None).unwrap();
            replacement.file().write_all(text.as_bytes()).unwrap();
            replacement
        });
        assert_eq!(fs::read_to_string(&target).unwrap(), "old");
        finished.finish().unwrap();
        drop(given_up);
        assert_eq!(fs::read_to_string(&target).unwrap(), "whole");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}
