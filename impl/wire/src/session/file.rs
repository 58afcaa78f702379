//! Keeps a session in a file between two commands. The file is replaced as a whole or not at all.
//!
//! Commands that share a file hold its lock while they load it, merge their own session into it, and store it.

use super::token::{VERSION, later_version};
use super::{Session, TokenError};
use crate::wire::greeting::Release;
use crate::{replacement, text};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};

/// The size limit of a session file. It leaves room for a token and comments.
const FILE_BYTES_MAX: usize = 64 << 10;

/// Why a session's file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SessionFileError {
    /// The file cannot be read. Correct its permissions, or use another file.
    #[error("session file {}: cannot be read: {why}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// What the system reported.
        why: io::Error,
    },
    /// The file does not hold a token. Restore it, or delete it to start a new session that has seen nothing.
    #[error(
        "session file {}: {why}. Restore it, or delete it to start a new session that has seen nothing",
        path.display()
    )]
    Damaged {
        /// The file.
        path: PathBuf,
        /// Why the file's content is not a token.
        why: TokenError,
    },
    /// The file cannot be replaced. It still holds the old token, which lacks what was seen since. Make the
    /// directory writable.
    #[error("session file {}: cannot be replaced: {why}. A token that was in it is still there", path.display())]
    Write {
        /// The file.
        path: PathBuf,
        /// What the system reported.
        why: io::Error,
    },
}

/// Reads the session in `path`. A file that is missing or has nothing in it, as `mktemp` makes one, is a new session.
pub fn load(path: &Path) -> Result<Session, SessionFileError> {
    let text = match File::open(path).and_then(|file| text::read(file, FILE_BYTES_MAX)) {
        Ok(text) => Vec::from_iter(text::entries(&text).map(|(_, entry)| entry)).join("\n"),
        Err(why) => match why.kind() {
            io::ErrorKind::NotFound => String::new(),
            kind @ (io::ErrorKind::InvalidData | io::ErrorKind::FileTooLarge) => {
                let why =
                    format!("{why}. Restore it, or delete it to start a new session that has seen nothing");
                let path = path.to_owned();
                let why = io::Error::new(kind, why);
                return Err(SessionFileError::Read { path, why });
            }
            _ => {
                let path = path.to_owned();
                return Err(SessionFileError::Read { path, why });
            }
        },
    };
    if text.is_empty() {
        return Ok(Session::default());
    }
    if let Some(found) = later_version(&text) {
        let why = format!(
            "its token has version {found}, and katakv {} reads {VERSION}. Use the version of the program that wrote it",
            Release::OWN
        );
        let path = path.to_owned();
        let why = io::Error::new(io::ErrorKind::Unsupported, why);
        return Err(SessionFileError::Read { path, why });
    }
    text.parse().map_err(|why| SessionFileError::Damaged {
        path: path.to_owned(),
        why,
    })
}

/// Replaces the session in `path`. The new file is on disk before it gets the name, so a crash leaves either
/// the old session or the new one. If `path` is a symbolic link to a session file, that file is replaced.
/// The file keeps its mode and, as far as this process may set them, its owner and group.
///
/// Root could replace even `/dev/null` or `/dev/stdin`. So a character device is written to, and a link to a pipe or
/// into `/proc` is never replaced.
pub fn store(path: &Path, session: &Session) -> Result<(), SessionFileError> {
    let target = file_to_replace(path);
    let replace = || -> io::Result<()> {
        if fs::metadata(&target).is_ok_and(|file| file.file_type().is_char_device()) {
            return fs::write(&target, format!("{session}\n"));
        }
        if must_not_be_replaced(&target) {
            return Err(io::Error::other(
                "it is a block device, or a link to something other than a file",
            ));
        }
        replacement::replace(&target, &format!("{session}\n"), None)
    };
    replace().map_err(|why| SessionFileError::Write {
        path: path.to_owned(),
        why,
    })
}

/// Whether `target` must not be replaced, because other programs rely on it: a block device, a link to
/// anything but a file, or a link into `/proc` such as `/dev/stdin`.
fn must_not_be_replaced(target: &Path) -> bool {
    let kind = fs::metadata(target).map(|file| file.file_type());
    kind.is_ok_and(|kind| kind.is_block_device() || !kind.is_file() && target.is_symlink())
        || fs::read_link(target).is_ok_and(|to| to.starts_with("/proc"))
}

/// The file that [`store`] replaces. That is the link itself if its target is in a read-only folder.
pub(super) fn file_to_replace(path: &Path) -> PathBuf {
    let is_read_only = |folder: &Path| {
        tempfile::tempfile_in(folder).is_err_and(|error| {
            matches!(
                error.kind(),
                io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem
            )
        })
    };
    linked_session(path)
        .filter(|target| !target.parent().is_some_and(is_read_only))
        .unwrap_or_else(|| path.to_owned())
}

/// Returns the target of the symbolic link `path`, if that target is a session file. Any other target is
/// ignored, so that a link never leads to overwriting an unrelated file.
fn linked_session(path: &Path) -> Option<PathBuf> {
    // Unlike `canonicalize`, `is_file` obeys the system's rules against other users' links in /tmp.
    if !path.is_symlink() || !path.is_file() {
        return None;
    }
    fs::canonicalize(path).ok().filter(|target| load(target).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{EntryId, Epoch, Index, Partition};
    use std::assert_matches;
    use std::os::unix::fs::{MetadataExt, PermissionsExt};

    #[test]
    fn a_stored_session_can_be_loaded_and_no_temporary_file_stays() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("session");
        assert_eq!(load(&path).unwrap(), Session::default());
        let mut session = Session::default();
        session.record_read(Partition(0), EntryId::new(Epoch(1), Index(2)));
        store(&path, &session).unwrap();
        store(&path, &session).unwrap();
        assert_eq!(load(&path).unwrap(), session);
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_replaced_file_keeps_its_mode() {
        let directory = tempfile::tempdir().unwrap();
        let [path, link] = ["session", "link"].map(|name| directory.path().join(name));
        fs::write(&path, "").unwrap();
        std::os::unix::fs::symlink(&path, &link).unwrap();
        for (name, mode) in [(&path, 0o600), (&path, 0o666), (&path, 0o400), (&link, 0o660)] {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
            store(name, &Session::default()).unwrap();
            assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, mode);
        }
    }

    #[test]
    fn a_link_to_a_device_or_a_socket_is_not_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let [null, socket, link] = ["null", "socket", "link"].map(|name| directory.path().join(name));
        let _listener = std::os::unix::net::UnixListener::bind(&socket).unwrap();
        for (link, target, is_stored) in [(null, "/dev/null".into(), true), (link, socket, false)] {
            std::os::unix::fs::symlink(target, &link).unwrap();
            assert_eq!(store(&link, &Session::default()).is_ok(), is_stored);
            assert!(link.is_symlink());
        }
    }

    /// `/dev/stdin` is such a link while a shell passes a long here-document.
    #[test]
    #[cfg(target_os = "linux")]
    fn a_link_to_the_descriptor_of_a_deleted_file_is_not_replaced() {
        use std::os::fd::AsRawFd;
        let (directory, deleted) = (tempfile::tempdir().unwrap(), tempfile::tempfile().unwrap());
        let link = directory.path().join("stdin");
        std::os::unix::fs::symlink(format!("/proc/self/fd/{}", deleted.as_raw_fd()), &link).unwrap();
        assert!(store(&link, &Session::default()).is_err());
        assert!(link.is_symlink());
    }

    /// Root can write to the folder anyway.
    #[test]
    fn a_session_is_stored_through_a_link_into_a_read_only_folder() {
        let [own, read_only] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [link, target] = [&own, &read_only].map(|folder| folder.path().join("session"));
        fs::write(&target, "").unwrap();
        std::os::unix::fs::symlink(&target, &link).unwrap();
        let set_mode = |mode| fs::set_permissions(&read_only, fs::Permissions::from_mode(mode)).unwrap();
        set_mode(0o500);
        let stored = store(&link, &Session::default());
        set_mode(0o700);
        stored.unwrap();
    }

    #[test]
    fn a_link_to_another_kind_of_file_is_not_followed() {
        let directory = tempfile::tempdir().unwrap();
        let [path, other] = ["session", "other"].map(|name| directory.path().join(name));
        fs::write(&other, "notes").unwrap();
        std::os::unix::fs::symlink(&other, &path).unwrap();
        store(&path, &Session::default()).unwrap();
        assert_eq!(fs::read_to_string(&other).unwrap(), "notes");
        assert!(fs::symlink_metadata(&path).unwrap().is_file());
    }

    #[test]
    fn a_damaged_file_is_an_error_and_stays_as_it_is() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("session");
        for (content, cause) in [
            (&[0; 40][..], "does not begin"),
            (b"kv1:-:", "checksum"),
            (&[0xff; 40], "line 1"),
            (&[b'k'; 4096], "4096 bytes"),
            (&[b'#'; FILE_BYTES_MAX + 1], "longer"),
        ] {
            fs::write(&path, content).unwrap();
            let error = load(&path).unwrap_err().to_string();
            assert!(error.contains(cause) && error.contains("Restore it"), "{error}");
            assert_eq!(fs::read(&path).unwrap(), content);
        }
    }

    /// Another session would forget what was seen.
    #[test]
    fn a_file_that_cannot_be_read_is_no_new_session() {
        let directory = tempfile::tempdir().unwrap();
        let loaded = load(directory.path());
        assert_matches!(loaded, Err(SessionFileError::Read { .. }));
    }

    #[test]
    fn a_file_that_cannot_be_replaced_is_an_error() {
        let stored = store("/no/such/directory".as_ref(), &Session::default());
        assert_matches!(stored, Err(SessionFileError::Write { .. }));
    }
}
