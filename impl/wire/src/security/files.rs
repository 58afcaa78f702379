//! Reads a directory with credentials.
//!
//! | file | |
//! |---|---|
//! | `ca.pem` | the authorities whose certificates are accepted |
//! | `cert.pem`, `key.pem` | the certificate of this process, and its private key |
//! | `token` | a client's access token |
//! | `tokens` | on a node: the access tokens that it accepts |

use super::any_node;
use super::holder::Holder;
use super::tokens::{InvalidToken, Tokens};
use crate::text;
use crate::wire::AccessToken;
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::kx_group::{SECP256R1, X25519};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::version::TLS13;
use rustls::{CertificateError, ClientConfig, RootCertStore, ServerConfig};
use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{io, iter};

pub(super) const CA: &str = "ca.pem";
pub(super) const CERTIFICATE: &str = "cert.pem";
pub(super) const KEY: &str = "key.pem";
pub(super) const TOKEN: &str = "token";
pub(super) const TOKENS: &str = "tokens";

/// The size limit of each file in the directory.
const FILE_BYTES_MAX: usize = 1 << 20;
/// A certificate that expires within this time is reported.
const RENEW_BEFORE: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// Why credentials cannot be used. No message has anything secret in it.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each message explains its fields")]
pub enum CredentialsError {
    /// A file is missing or cannot be read. `katakv certs` makes all of them.
    #[error("cannot read {}: {why}. `katakv certs` makes credentials", file.display())]
    Read { file: PathBuf, why: io::Error },
    /// Other users of the machine can read a secret. Change the permissions.
    #[error("others can read {0}. Run: chmod 600 {0}", file.display())]
    Exposed { file: PathBuf },
    /// Other users of the machine can write the file, and so decide who may do what. Change the permissions.
    #[error("others can write {0}. Run: chmod go-w {0}", file.display())]
    Writable { file: PathBuf },
    /// A file does not hold what it should.
    #[error("{} {problem}", file.display())]
    Invalid { file: PathBuf, problem: String },
}

/// The content of the directory.
pub(super) struct Files {
    pub(super) holder: Holder,
    /// The TLS configuration for connections that this process opens.
    pub(super) client: Arc<ClientConfig>,
    /// The TLS configuration for connections that this process accepts. The other end needs a certificate.
    pub(super) server: Arc<ServerConfig>,
    /// The TLS configuration for HTTPS. The other end needs no certificate.
    pub(super) https: Arc<ServerConfig>,
    pub(super) token: Option<AccessToken>,
    /// The certificate chain. It and `verifier` are kept to find out when the certificate or its authority
    /// expires.
    chain: Vec<CertificateDer<'static>>,
    verifier: Arc<dyn ClientCertVerifier>,
}

impl Files {
    pub(super) fn read(dir: &Path) -> Result<Files, CredentialsError> {
        let file = |name: &str| dir.join(name);
        let invalid = |name: &str, problem: &str| CredentialsError::Invalid {
            file: file(name),
            problem: problem.to_owned(),
        };
        let certificates = |name: &str| {
            let text = read(&file(name))?;
            let certificates = CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>();
            let certificates = certificates.ok().filter(|certificates| !certificates.is_empty());
            certificates.ok_or_else(|| invalid(name, "has no certificate in PEM format"))
        };
        let mut roots = RootCertStore::empty();
        for certificate in certificates(CA)? {
            let added = roots.add(certificate);
            added.map_err(|error| invalid(CA, &format!("has a certificate that is not valid: {error}")))?;
        }
        let roots = Arc::new(roots);
        let chain = certificates(CERTIFICATE)?;
        // Discard the parser's error, which could quote the key.
        let key = PrivateKeyDer::from_pem_slice(read_secret(&file(KEY))?.as_bytes());
        let key = key.map_err(|_| invalid(KEY, "has no private key in PEM format"))?;

        let provider = Arc::new(crypto_provider());
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider));
        let verifier = verifier
            .build()
            .map_err(|error| invalid(CA, &error.to_string()))?;
        expiry_before(&*verifier, &chain, renewal_horizon())
            .map_err(|error| invalid(CERTIFICATE, &format!("does not fit {CA}: {error}")))?;
        let holder = Holder::of(&chain[0]).ok_or_else(|| {
            invalid(
                CERTIFICATE,
                "names no node, router or client of KataKV, or several: see `katakv certs`",
            )
        })?;

        let unusable = |error: rustls::Error| invalid(KEY, &format!("does not fit {CERTIFICATE}: {error}"));
        let server = || {
            let builder = ServerConfig::builder_with_provider(Arc::clone(&provider));
            builder.with_protocol_versions(&[&TLS13]).map_err(unusable)
        };
        let mut accepting = server()?
            .with_client_cert_verifier(Arc::clone(&verifier))
            .with_single_cert(chain.clone(), key.clone_key())
            .map_err(unusable)?;
        let https = server()?
            .with_no_client_auth()
            .with_single_cert(chain.clone(), key.clone_key())
            .map_err(unusable)?;
        let of_servers = WebPkiServerVerifier::builder_with_provider(roots, Arc::clone(&provider)).build();
        let of_servers = of_servers.map_err(|error| invalid(CA, &error.to_string()))?;
        let builder = ClientConfig::builder_with_provider(Arc::clone(&provider));
        let mut client = builder
            .with_protocol_versions(&[&TLS13])
            .map_err(unusable)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(any_node::Verifier(of_servers)))
            .with_client_auth_cert(chain.clone(), key)
            .map_err(unusable)?;
        // Disable session resumption, so that each connection presents its certificate. A resumed session
        // could outlive the certificate.
        accepting.session_storage = Arc::new(NoServerSessionStorage {});
        accepting.send_tls13_tickets = 0;
        client.resumption = Resumption::disabled();

        let token = if file(TOKEN).exists() {
            let text = read_secret(&file(TOKEN))?;
            let token = String::from_iter(text::entries(&text).map(|(_, entry)| entry)).parse();
            Some(token.map_err(|why: InvalidToken| invalid(TOKEN, &why.to_string()))?)
        } else {
            None
        };
        Ok(Files {
            holder,
            client: Arc::new(client),
            server: Arc::new(accepting),
            https: Arc::new(https),
            token,
            chain,
            verifier,
        })
    }

    /// When the certificate or its authority expires, if that is soon.
    pub(super) fn expiry_if_soon(&self) -> Option<UnixTime> {
        expiry_before(&*self.verifier, &self.chain, renewal_horizon())
            .ok()
            .flatten()
    }

    /// The earliest expiry of any certificate in the chain.
    pub(super) fn expiry(&self) -> Option<UnixTime> {
        let ended_at = |time: &UnixTime| expiry_before(&*self.verifier, &self.chain, *time).ok().flatten();
        // Repeat the check, because the verifier names only one expired certificate, and another may expire
        // earlier.
        let never = UnixTime::since_unix_epoch(Duration::from_secs(u64::MAX));
        iter::successors(ended_at(&never), ended_at).last()
    }
}

/// Returns the renewal horizon: a certificate that expires before this time is reported.
fn renewal_horizon() -> UnixTime {
    UnixTime::since_unix_epoch(Duration::from_secs(UnixTime::now().as_secs()) + RENEW_BEFORE)
}

/// Verifies `chain` as of the time `then`. Returns the expiry of a certificate that has expired by then, or
/// `None` if the chain is still valid.
fn expiry_before(
    verifier: &dyn ClientCertVerifier,
    chain: &[CertificateDer<'static>],
    then: UnixTime,
) -> Result<Option<UnixTime>, rustls::Error> {
    match verifier.verify_client_cert(&chain[0], &chain[1..], then) {
        Ok(_) => Ok(None),
        Err(rustls::Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. })) => {
            Ok(Some(not_after))
        }
        Err(error) => Err(error),
    }
}

/// Returns the holder that the certificate in this file names, if any.
#[cfg(any(test, feature = "authority"))]
pub(super) fn holder_of(certificate: &Path) -> Option<Holder> {
    let text = read(certificate).ok()?;
    Holder::of(&CertificateDer::from_pem_slice(text.as_bytes()).ok()?)
}

/// A fingerprint of the credential files, which changes whenever one of them does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FilesFingerprint([Option<(u64, i64, i64)>; 5]);

impl FilesFingerprint {
    pub(super) fn of(dir: &Path) -> FilesFingerprint {
        FilesFingerprint([CA, CERTIFICATE, KEY, TOKEN, TOKENS].map(|name| {
            let metadata = fs::metadata(dir.join(name)).ok()?;
            Some((metadata.ino(), metadata.ctime(), metadata.ctime_nsec()))
        }))
    }
}

/// Returns the cryptography provider of the crate `ring`, which needs only a C compiler to build.
#[expect(
    deprecated,
    reason = "it has no post-quantum key exchange; SECURITY.md says so"
)]
fn crypto_provider() -> CryptoProvider {
    CryptoProvider {
        // Leave out P-384, which comes first by default, and is slow.
        kx_groups: vec![X25519, SECP256R1],
        ..rustls::crypto::ring::default_provider()
    }
}

/// Reads a `tokens` file. A missing file counts as one without tokens.
pub(super) fn read_tokens(file: &Path) -> Result<Tokens, CredentialsError> {
    if !file.exists() {
        return Ok(Tokens::default());
    }
    Tokens::parse(&read(file)?).map_err(|line| CredentialsError::Invalid {
        file: file.to_owned(),
        problem: format!("is wrong in line {line}: a line is `NAME ROLE HASH`"),
    })
}

/// Reads a file, without the spaces around its lines.
pub(super) fn read(path: &Path) -> Result<String, CredentialsError> {
    let failed = |why| CredentialsError::Read {
        file: path.to_owned(),
        why,
    };
    let file = File::open(path).map_err(failed)?;
    if file.metadata().map_err(failed)?.permissions().mode() & 0o002 != 0 {
        return Err(CredentialsError::Writable {
            file: path.to_owned(),
        });
    }
    let text = text::read(file, FILE_BYTES_MAX).map_err(failed)?;
    Ok(text.lines().flat_map(|line| [line.trim(), "\n"]).collect())
}

/// Reads a file that only its owner may read. If the owner is root, the file's group may read it too, because
/// that is how Kubernetes and others hand out secrets.
pub(super) fn read_secret(path: &Path) -> Result<String, CredentialsError> {
    let metadata = fs::metadata(path).map_err(|why| CredentialsError::Read {
        file: path.to_owned(),
        why,
    })?;
    let too_many = if metadata.uid() == 0 { 0o037 } else { 0o077 };
    if metadata.permissions().mode() & too_many != 0 {
        return Err(CredentialsError::Exposed {
            file: path.to_owned(),
        });
    }
    read(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::security::authority::{self, Wanted};
    use rustls::HandshakeKind;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    /// The credentials of a node and of a client.
    fn node_and_client() -> [Files; 2] {
        let dir = tempfile::tempdir().unwrap();
        authority::issue(dir.path(), &Wanted::default()).unwrap();
        ["node0", "write"].map(|name| Files::read(&dir.path().join(name)).unwrap())
    }

    /// A client that resumed its last connection would show no certificate, even if that has ended since.
    #[tokio::test]
    async fn a_client_shows_its_certificate_each_time() {
        let [node, client] = node_and_client();
        let mut config = ClientConfig::clone(&client.client);
        config.resumption = Resumption::in_memory_sessions(8);
        let connector = TlsConnector::from(Arc::new(config));
        for _ in 0..2 {
            let (own, other) = tokio::io::duplex(64 << 10);
            let connecting = connector.connect(node.holder.server_name(), own);
            let accepting = TlsAcceptor::from(Arc::clone(&node.server)).accept(other);
            let (connected, accepted) = tokio::join!(connecting, accepting);
            let (mut connected, mut accepted) = (connected.unwrap(), accepted.unwrap());
            // What a client needs to resume the connection would come before this.
            accepted.write_all(b"k").await.unwrap();
            accepted.flush().await.unwrap();
            connected.read_u8().await.unwrap();
            let handshake = connected.get_ref().1.handshake_kind();
            assert_eq!(handshake, Some(HandshakeKind::Full));
        }
    }

    #[test]
    fn a_new_certificate_is_valid_where_the_clock_is_some_hours_behind() {
        let [node, _] = node_and_client();
        let behind = Duration::from_secs(UnixTime::now().as_secs() - 12 * 60 * 60);
        let behind = UnixTime::since_unix_epoch(behind);
        let verified = node.verifier.verify_client_cert(&node.chain[0], &[], behind);
        assert!(verified.is_ok(), "{verified:?}");
    }

    #[test]
    fn a_file_that_others_can_write_says_nothing_about_who_may_do_what() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(TOKENS);
        fs::write(&file, "").unwrap();
        for (mode, is_accepted) in [(0o644, true), (0o664, true), (0o646, false)] {
            fs::set_permissions(&file, fs::Permissions::from_mode(mode)).unwrap();
            assert_eq!(read_tokens(&file).is_ok(), is_accepted, "{mode:o}");
        }
    }

    #[test]
    fn only_secrets_of_root_may_be_read_by_a_group() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join(TOKEN);
        fs::write(&file, "secret").unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
        let is_root = fs::metadata(&file).unwrap().uid() == 0;
        assert_eq!(read_secret(&file).is_ok(), is_root);
        // Only root can give a file away.
        if std::os::unix::fs::chown(&file, Some(1), None).is_ok() && is_root {
            assert!(read_secret(&file).is_err());
        }
    }
}
