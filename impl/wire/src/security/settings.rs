//! The security settings, which decide whether a process may run without credentials.

use super::{Credentials, CredentialsError, Holder};
use crate::Address;
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use std::path::PathBuf;
use std::time::Duration;

/// How often an open port is reported.
const OPEN_PORT_WARNING_INTERVAL: Duration = Duration::from_secs(10 * 60);

/// Where a process has its credentials: the section `[security]` of the configuration file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct SecuritySettings {
    /// The directory with the credentials. Without one, connections are not encrypted, and everybody may do
    /// everything.
    #[serde(deserialize_with = "unless_empty")]
    pub credentials: Option<PathBuf>,
    /// Serve other machines without credentials.
    pub insecure: bool,
    /// Further names under which the status port answers without TLS.
    #[serde(deserialize_with = "host_names")]
    pub http_hosts: Vec<String>,
}

fn host_names<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    let plain = |name: String| match name.contains([':', '/', '*']) {
        true => Err(D::Error::custom(format!(
            "`{name}` is no plain host name, such as db.example.com"
        ))),
        false => Ok(name.trim_end_matches('.').to_owned()),
    };
    Vec::deserialize(from)?.into_iter().map(plain).collect()
}

/// Why a server must not start.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each message explains its fields")]
pub enum SecurityError {
    /// Other machines could connect, and nothing would keep them from changing or deleting all data.
    #[error(
        "anyone who reaches {address} could read and delete everything. Make credentials with `katakv certs`, and \
         name their directory with --credentials. If the network keeps everybody else out, use --insecure"
    )]
    Open { address: Address },
    /// The credentials cannot be used.
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    /// The credentials are those of another process.
    #[error("{} has the certificate of {found}, but this is {own}. Name the right directory", dir.display())]
    WrongHolder {
        dir: PathBuf,
        found: Holder,
        own: Holder,
    },
}

impl SecuritySettings {
    /// Opens the credentials of the server `own`, which listens at `addresses`. Returns `None` if the server
    /// may run without credentials and has none.
    ///
    /// # Errors
    /// [`SecurityError`]
    pub fn open<'a>(
        &self,
        own: Holder,
        addresses: impl IntoIterator<Item = &'a Address>,
    ) -> Result<Option<Credentials>, SecurityError> {
        let Some(dir) = self.credentials.clone() else {
            let mut reachable = addresses.into_iter().filter(|address| !address.is_local());
            return match reachable.next() {
                Some(address) if !self.insecure => Err(SecurityError::Open {
                    address: address.clone(),
                }),
                _ => Ok(None),
            };
        };
        let credentials = Credentials::open(dir.clone())?;
        match credentials.holder() {
            found if found != own => Err(SecurityError::WrongHolder { dir, found, own }),
            _ => Ok(Some(credentials)),
        }
    }
}

/// Logs a warning at intervals, for ever, if `address` is open to everybody. Otherwise returns at once.
pub async fn warn_if_open(address: Address, credentials: Option<Credentials>) {
    while credentials.is_none() && !address.is_local() {
        tracing::warn!("INSECURE: anyone who reaches {address} can read and delete everything");
        tokio::time::sleep(OPEN_PORT_WARNING_INTERVAL).await;
    }
}

/// Deserializes an empty path as `None`. The example configuration has an empty path, which means no
/// credentials.
fn unless_empty<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<PathBuf>, D::Error> {
    let path = PathBuf::deserialize(deserializer)?;
    Ok((!path.as_os_str().is_empty()).then_some(path))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::security::authority::{self, Wanted};
    use katakv_core::NodeId;
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn only_a_loopback_address_may_be_open_unless_it_is_asked_for() {
        let open = |insecure, address: &str| {
            let settings = SecuritySettings {
                insecure,
                ..SecuritySettings::default()
            };
            let addresses = ["127.0.0.78:1", address].map(|address| address.parse().unwrap());
            settings.open(Holder::Router, &addresses)
        };
        assert!(open(false, "[::1]:1").is_ok() && open(true, "0.0.0.0:1").is_ok());
        for address in ["0.0.0.0:1", "10.0.0.1:1", "[::]:1", "db1:1"] {
            let error = open(false, address).unwrap_err().to_string();
            assert!(error.contains(address) && error.contains("--insecure"), "{error}");
        }
    }

    #[test]
    fn credentials_must_be_those_of_the_process_and_for_its_eyes_only() {
        let dir = tempfile::tempdir().unwrap();
        authority::issue(dir.path(), &Wanted::default()).unwrap();
        let settings = SecuritySettings {
            credentials: Some(dir.path().join("node1")),
            ..SecuritySettings::default()
        };
        let open = |node| settings.open(Holder::Node(NodeId(node)), &[]);
        assert!(open(1).unwrap().is_some());
        let error = open(0).unwrap_err().to_string();
        assert!(
            error.contains("node-1.katakv") && error.contains("node-0.katakv"),
            "{error}"
        );
        let token = dir.path().join("node1/token");
        fs::write(&token, "secret").unwrap();
        for secret in [token, dir.path().join("node1/key.pem")] {
            fs::set_permissions(&secret, Permissions::from_mode(0o644)).unwrap();
            let error = open(1).unwrap_err().to_string();
            assert!(
                error.ends_with(&format!("chmod 600 {}", secret.display())),
                "{error}"
            );
        }
    }
}
