//! The credentials of this process, which are reloaded when their files change.

use super::files::{CredentialsError, Files, FilesFingerprint, TOKENS, read_tokens};
use super::holder::Holder;
use super::tokens::Tokens;
use crate::wire::{AccessToken, Role};
use parking_lot::Mutex;
use rustls::pki_types::UnixTime;
use rustls::{ClientConfig, ServerConfig};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::thread;
use std::time::{Duration, Instant};
use std::{fmt, mem};

/// How often the files are compared with what is in memory.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How often a certificate that expires soon is reported.
const WARNING_INTERVAL: Duration = Duration::from_secs(12 * 60 * 60);

/// The credentials of this process. Cheap to clone.
///
/// They are read again when the files change: new connections use the new certificate, and a removed access
/// token stops working within seconds, also on open connections. If the new files cannot be used, the old
/// ones stay, and a warning says why.
#[derive(Clone)]
pub struct Credentials(Arc<Shared>);

struct Shared {
    dir: PathBuf,
    holder: Holder,
    files: Mutex<Arc<Files>>,
    tokens: Mutex<Tokens>,
}

impl Credentials {
    /// Reads the directory `dir`: `ca.pem`, `cert.pem` and `key.pem`, for a client also `token`.
    ///
    /// # Errors
    /// [`CredentialsError`]
    pub fn open(dir: impl Into<PathBuf>) -> Result<Credentials, CredentialsError> {
        let dir = dir.into();
        let version = FilesFingerprint::of(&dir);
        let files = Files::read(&dir)?;
        let shared = Arc::new(Shared {
            holder: files.holder,
            files: Mutex::new(Arc::new(files)),
            tokens: Mutex::new(read_tokens(&dir.join(TOKENS))?),
            dir: dir.clone(),
        });
        let weak = Arc::downgrade(&shared);
        // The watcher has a thread of its own, because a disk that hangs must not stop connections.
        let watcher = thread::Builder::new().name("credentials".to_owned());
        let started = watcher.spawn(move || Watcher::new(version).run(&weak));
        started.map_err(|why| CredentialsError::Read { file: dir, why })?;
        Ok(Credentials(shared))
    }

    /// The holder that this process's certificate names.
    pub fn holder(&self) -> Holder {
        self.0.holder
    }

    /// The directory from which the credentials are read.
    pub fn dir(&self) -> &Path {
        &self.0.dir
    }

    /// The TLS configuration for connections that this process opens.
    pub(crate) fn client(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.0.files().client)
    }

    /// The TLS configuration for connections that this process accepts.
    pub(crate) fn server(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.0.files().server)
    }

    /// The TLS configuration for HTTPS, which requires no certificate of the client.
    pub(crate) fn https(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.0.files().https)
    }

    /// This process's own access token, if it has one.
    pub fn token(&self) -> Option<AccessToken> {
        self.0.files().token
    }

    /// When the certificate that this process presents expires, in seconds since the Unix epoch.
    pub fn expiry_seconds(&self) -> Option<u64> {
        self.0.files().expiry().map(|end| end.as_secs())
    }

    /// The role that an access token gives here, if any.
    pub fn role(&self, token: &AccessToken) -> Option<Role> {
        self.0.tokens.lock().role(token)
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Credentials({} in {})", self.holder(), self.dir().display())
    }
}

impl Shared {
    fn files(&self) -> Arc<Files> {
        Arc::clone(&self.files.lock())
    }

    /// Reloads the files. If the new ones cannot be used, keeps the old ones and returns the reason.
    fn reload(&self) -> Result<(), String> {
        let dir = self.dir.display();
        // Reload the tokens separately, so that a revocation does not wait until a broken certificate is
        // mended. If the certificate is gone, the directory is being replaced, and a missing `tokens` file
        // revokes nothing.
        let tokens = read_tokens(&self.dir.join(TOKENS)).map_err(|error| error.to_string())?;
        if self.dir.join(super::files::CERTIFICATE).exists() {
            *self.tokens.lock() = tokens;
        }
        let files = Files::read(&self.dir).map_err(|error| error.to_string())?;
        if files.holder != self.holder {
            let new = files.holder;
            let own = self.holder;
            return Err(format!(
                "{dir} now has the certificate of {new}, and this is {own}"
            ));
        }
        *self.files.lock() = Arc::new(files);
        tracing::info!("read new credentials from {dir}");
        Ok(())
    }

    /// When the certificate or its authority expires, if that is soon.
    fn imminent_expiry(&self) -> Option<Expiry> {
        let left = self
            .files()
            .expiry_if_soon()?
            .as_secs()
            .checked_sub(UnixTime::now().as_secs());
        Some(left.map_or(Expiry::Past, |seconds| Expiry::InDays(seconds / (24 * 60 * 60))))
    }
}

/// When a certificate expires.
#[derive(Debug, PartialEq, Eq)]
enum Expiry {
    InDays(u64),
    Past,
}

/// Polls the files, reloads them when they change, and warns before the certificate expires.
struct Watcher {
    /// The version of the files that are in memory.
    loaded: FilesFingerprint,
    /// The version of the files at the last check.
    seen: FilesFingerprint,
    /// The version of the unusable files that were last reported.
    reported: Option<FilesFingerprint>,
    /// When the certificate's expiry was last checked.
    end_checked: Option<Instant>,
}

impl Watcher {
    fn new(loaded: FilesFingerprint) -> Watcher {
        Watcher {
            loaded,
            seen: loaded,
            reported: None,
            end_checked: None,
        }
    }

    /// Runs until the credentials are dropped.
    fn run(mut self, credentials: &Weak<Shared>) {
        while let Some(shared) = credentials.upgrade() {
            if let Some(why) = self.reload(&shared) {
                tracing::warn!("keeping the old credentials: {why}");
            }
            let file = shared.dir.join(super::files::CERTIFICATE);
            let what = format!("{}: the certificate or its authority", file.display());
            match self.check_expiry(&shared, Instant::now()) {
                Some(Expiry::InDays(days)) => tracing::warn!("{what} ends in {days} days. Renew it"),
                Some(Expiry::Past) => tracing::error!("{what} has ended. Nobody accepts it: renew it"),
                None => {}
            }
            drop(shared);
            thread::sleep(CHECK_INTERVAL);
        }
    }

    /// Reloads the files if they have changed. Unusable files are tried again on each call, but the reason is
    /// returned only once.
    fn reload(&mut self, shared: &Shared) -> Option<String> {
        let found = FilesFingerprint::of(&shared.dir);
        // Wait until two checks see the same version, because a file that is still being written changes
        // again.
        if mem::replace(&mut self.seen, found) != found || found == self.loaded {
            return None;
        }
        let Err(why) = shared.reload() else {
            *self = Watcher::new(found);
            return None;
        };
        (self.reported.replace(found) != Some(found)).then_some(why)
    }

    /// Returns when the certificate expires, if that is soon and a warning is due.
    fn check_expiry(&mut self, shared: &Shared, now: Instant) -> Option<Expiry> {
        if self
            .end_checked
            .is_some_and(|checked| now - checked < WARNING_INTERVAL)
        {
            return None;
        }
        self.end_checked = Some(now);
        shared.imminent_expiry()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::security::authority::{self, Wanted};
    use std::assert_matches;
    use std::fs;

    /// Credentials whose certificate lasts so many days.
    fn open(dir: &Path, days: u32) -> (Credentials, Watcher) {
        let wanted = Wanted {
            days,
            ..Wanted::default()
        };
        authority::issue(dir, &wanted).unwrap();
        let credentials = Credentials::open(dir.join("node0")).unwrap();
        let watcher = Watcher::new(FilesFingerprint::of(credentials.dir()));
        (credentials, watcher)
    }

    #[test]
    fn new_files_of_another_process_are_not_taken_and_are_reported_once() {
        let dir = tempfile::tempdir().unwrap();
        let (credentials, mut watcher) = open(dir.path(), 365);
        for file in ["cert.pem", "key.pem"] {
            let own = credentials.dir().join(file);
            // A new file has a new inode, however coarse the clock is.
            fs::rename(dir.path().join("node1").join(file), own).unwrap();
        }
        let [unsteady, first, again] = [(); 3].map(|()| watcher.reload(&credentials.0));
        assert!(first.is_some_and(|why| why.contains("node-1.katakv")));
        assert_eq!((unsteady, again), (None, None));
    }

    #[test]
    fn a_token_is_revoked_also_while_the_certificate_cannot_be_used() {
        let dir = tempfile::tempdir().unwrap();
        let (credentials, _) = open(dir.path(), 365);
        let token = Credentials::open(dir.path().join("write"))
            .unwrap()
            .token()
            .unwrap();
        assert_eq!(credentials.role(&token), Some(Role::Write));
        for file in ["cert.pem", "tokens"] {
            fs::write(credentials.dir().join(file), "").unwrap();
        }
        assert!(credentials.0.reload().is_err());
        assert_eq!(credentials.role(&token), None);
    }

    #[test]
    fn the_end_of_a_certificate_is_known_long_before_it_is_announced() {
        let dir = tempfile::tempdir().unwrap();
        let (credentials, _) = open(dir.path(), 365);
        let days = (credentials.expiry_seconds().unwrap() - UnixTime::now().as_secs()) / (24 * 60 * 60);
        assert_matches!(days, 364 | 365);
    }

    #[test]
    fn the_end_of_a_certificate_is_announced_in_each_interval() {
        let dir = tempfile::tempdir().unwrap();
        let (credentials, mut watcher) = open(dir.path(), 10);
        let now = Instant::now();
        let mut check = |after| watcher.check_expiry(&credentials.0, now + after);
        assert_matches!(check(Duration::ZERO), Some(Expiry::InDays(9 | 10)));
        assert_eq!(check(WARNING_INTERVAL / 2), None);
        assert!(check(WARNING_INTERVAL).is_some());
    }
}
