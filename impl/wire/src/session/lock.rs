//! Lets the commands that share a session file take turns.
//!
//! The lock is on a file of its own, which exists only while a command holds it. A script may hold a lock on the
//! session file `FILE`, on its folder or on `FILE.lock` while it waits for the command.

use super::SessionFileError;
use super::file::file_to_replace;
use std::fs::{self, File, Permissions, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const SUFFIX: &str = ".kv-lock";
const RETRY_AFTER: Duration = Duration::from_millis(5);

/// A guard: holds the lock of a session file.
#[derive(Debug)]
pub struct Lock {
    path: PathBuf,
    _file: File,
}

impl Drop for Lock {
    fn drop(&mut self) {
        // If the file stays, as after a kill, the next command uses it.
        let _ = fs::remove_file(&self.path);
    }
}

/// Waits at most `timeout` for the exclusive lock of the session file `path`. If `path` is a symbolic link to a missing
/// file, that file is created empty, so that both names have one lock.
pub async fn lock(path: &Path, timeout: Duration) -> Result<Lock, SessionFileError> {
    if path.is_symlink() && !path.exists() {
        // If this fails, `store` replaces the link.
        let _ = File::options().append(true).create(true).open(path);
    }
    let mut name = file_to_replace(path).into_os_string();
    name.push(SUFFIX);
    let failed = |why| SessionFileError::Write {
        path: path.to_owned(),
        why,
    };
    let began = Instant::now();
    loop {
        if let Some(lock) = try_lock(name.as_ref()).map_err(failed)? {
            return Ok(lock);
        }
        if began.elapsed() >= timeout {
            let why = format!(
                "{} is still locked after {} ms. Raise --timeout-ms, or delete that file if no other command is running",
                name.display(),
                timeout.as_millis()
            );
            return Err(failed(io::Error::new(ErrorKind::TimedOut, why)));
        }
        sleep(RETRY_AFTER).await;
    }
}

fn try_lock(path: &Path) -> io::Result<Option<Lock>> {
    let Some(file) = open(path)? else {
        return Ok(None);
    };
    match file.try_lock() {
        Err(TryLockError::WouldBlock) => return Ok(None),
        locked => locked?,
    }
    // The previous holder may have deleted the file. Then only a lock on a new file counts.
    let locked = file.metadata()?.ino();
    let is_current = fs::symlink_metadata(path).is_ok_and(|named| named.ino() == locked);
    Ok(is_current.then(|| Lock {
        path: path.to_owned(),
        _file: file,
    }))
}

/// Creates or opens the lock file. Returns `None` if the file exists but cannot be opened, as while another
/// command creates or deletes it.
fn open(path: &Path) -> io::Result<Option<File>> {
    match File::create_new(path) {
        Ok(file) => {
            // Other users may share the session, and NFS locks only a file that is open for writing.
            let _ = file.set_permissions(Permissions::from_mode(0o666));
            Ok(Some(file))
        }
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            Ok(File::options().read(true).write(true).open(path).ok())
        }
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Session, load, store};
    use super::*;
    use katakv_core::{EntryId, Epoch, Index, Partition};

    #[test]
    fn under_the_lock_no_update_is_lost_and_no_file_stays() {
        let directory = tempfile::tempdir().unwrap();
        let [path, link] = ["session", "link"].map(|name| directory.path().join(name));
        std::os::unix::fs::symlink(&path, &link).unwrap();
        fs::write(directory.path().join("session.kv-lock"), "").unwrap();
        let index = || load(&path).unwrap().seen(Partition(0)).index;
        let count = &|name| {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_time()
                .build();
            let _lock = runtime.unwrap().block_on(lock(name, Duration::MAX)).unwrap();
            let mut session = Session::default();
            session.record_read(Partition(0), EntryId::new(Epoch(1), index().next()));
            store(name, &session).unwrap();
        };
        std::thread::scope(|scope| {
            for name in [&path, &link, &path, &link] {
                scope.spawn(move || (0..10).for_each(|_| count(name)));
            }
        });
        assert_eq!(index(), Index(40));
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn the_wait_ends_at_the_timeout() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("session");
        let _held = lock(&path, Duration::ZERO).await.unwrap();
        let began = Instant::now();
        let error = lock(&path, Duration::from_secs(2)).await.unwrap_err();
        assert_eq!(began.elapsed().as_secs(), 2);
        assert!(error.to_string().contains("--timeout-ms"), "{error}");
    }
}
