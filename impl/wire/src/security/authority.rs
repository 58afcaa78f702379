//! Makes the credentials of a cluster: an authority, and a directory for each process.
//!
//! ```text
//! authority/              ca.pem key.pem: with this key anybody can issue certificates
//! tokens                  who may do what with an access token
//! hosts                   where browsers and clients of Redis find the routers and nodes
//! node0/ node1/ node2/    ca.pem cert.pem key.pem tokens
//! router/                 ca.pem cert.pem key.pem
//! read/ write/ admin/     ca.pem cert.pem key.pem token
//! ```

use super::files::{self, CA, CERTIFICATE, CredentialsError, KEY, TOKEN, TOKENS};
use super::holder::Holder;
use super::tokens::{TokenLine, Tokens};
use crate::placement::IDS_MAX;
use crate::wire::{AccessToken, Role};
use crate::{replacement, text};
use katakv_core::NodeId;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use std::{fs, io};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// How long an authority's certificate is valid.
const AUTHORITY_DAYS: u32 = 3650;
/// How far in the past a new certificate's validity begins, because the machines' clocks may differ.
const CLOCK_SKEW_MARGIN: Duration = DAY;

const AUTHORITY: &str = "authority";
/// The prefix of an authority's name. An authority made by 0.1.0 has exactly this name.
const AUTHORITY_NAME: &str = "KataKV authority";
const HOSTS_FILE: &str = "hosts";

/// Which credentials a cluster needs.
#[derive(Clone, Debug)]
pub struct Wanted {
    /// How many nodes there are.
    pub nodes: u8,
    /// Clients beside `read`, `write` and `admin`, which are always there.
    pub clients: Vec<(String, Role)>,
    /// The directories that get a new certificate even if they have one. `*` stands for all.
    pub renew: Vec<String>,
    /// How many days a new certificate is valid.
    pub days: u32,
    /// The host names and IP addresses at which browsers and Redis clients reach the routers and nodes.
    /// KataKV's own clients check only the certificate's holder.
    pub hosts: Vec<String>,
}

/// The hosts at which `katakv dev` is reached. They are always among the hosts.
const LOCAL_HOSTS: [&str; 2] = ["localhost", "127.0.0.1"];

impl Default for Wanted {
    fn default() -> Wanted {
        Wanted {
            nodes: 3,
            clients: Vec::new(),
            renew: Vec::new(),
            days: 365,
            hosts: Vec::new(),
        }
    }
}

/// Why credentials cannot be made.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each message explains its fields")]
pub enum AuthorityError {
    #[error("cannot write {}: {why}", file.display())]
    Write { file: PathBuf, why: io::Error },
    #[error(transparent)]
    Read(#[from] CredentialsError),
    #[error("there is no `{name}` to renew. There are {known}")]
    Unknown { name: String, known: String },
    #[error(
        "{} is missing, and the certificates beside it are of that authority. Put it back, or name a new directory",
        dir.display()
    )]
    Elsewhere { dir: PathBuf },
    #[error("cannot make a certificate: {0}")]
    Certificate(#[from] rcgen::Error),
}

/// Creates the credentials that are missing in `dir`, and renews those that `wanted` names. Returns the names
/// of the directories that got new credentials.
pub fn issue(dir: &Path, wanted: &Wanted) -> Result<Vec<String>, AuthorityError> {
    let mut tokens = files::read_tokens(&dir.join(TOKENS))?;
    for line in &mut tokens.0 {
        let mut clients = wanted.clients.iter();
        if let Some((_, role)) = clients.find(|(name, _)| *name == line.name) {
            line.role = *role;
        }
    }
    let hosts = update_hosts(dir, wanted)?;
    let processes = process_holders(dir, wanted, &tokens);
    if let Some(name) = wanted
        .renew
        .iter()
        .find(|name| *name != "*" && processes.iter().all(|(of, _)| of != *name))
    {
        let known: Vec<&str> = processes.iter().map(|(name, _)| name.as_str()).collect();
        let name = name.clone();
        let known = known.join(", ");
        return Err(AuthorityError::Unknown { name, known });
    }
    let mut changed = Vec::new();
    let mut authority = None;
    let is_in_use = processes
        .iter()
        .any(|(name, _)| dir.join(name).join(CERTIFICATE).exists());
    for (name, holder) in &processes {
        let own = dir.join(name);
        let has = |file: &str| own.join(file).exists();
        let is_for_holder = files::holder_of(&own.join(CERTIFICATE)) == Some(*holder);
        let mut is_new = !has(KEY)
            || !is_for_holder
            || wanted
                .renew
                .iter()
                .any(|renewed| renewed == name || renewed == "*");
        if is_new {
            // Open the authority only when a certificate is needed, because its key may be stored elsewhere.
            let (ca, issuer) = match &mut authority {
                Some(known) => known,
                unknown => unknown.insert(open_authority(&dir.join(AUTHORITY), is_in_use, &mut changed)?),
            };
            // Reuse an existing key. Then only one file changes, and a process never reads a mismatched key
            // and certificate.
            let key = if has(KEY) {
                read_key(&own.join(KEY))?
            } else {
                // Remove the old certificate first. After an interruption, it would not match the new key.
                let _ = fs::remove_file(own.join(CERTIFICATE));
                new_key(&own.join(KEY))?
            };
            let certificate = certificate_params(*holder, &hosts, wanted.days)?.signed_by(&key, issuer)?;
            // While the authority is being replaced, `ca.pem` lists the old one and the new. The operator
            // removes the old one at the end.
            let accepted = has(CA)
                .then(|| files::read(&own.join(CA)))
                .transpose()?
                .unwrap_or_default();
            if !accepted.contains(ca.trim()) {
                write(&own.join(CA), &format!("{accepted}{ca}"), PUBLIC_FILE_MODE)?;
            }
            write(&own.join(CERTIFICATE), &certificate.pem(), PUBLIC_FILE_MODE)?;
        }
        if let Holder::Client(role) = holder
            && !has(TOKEN)
        {
            let token = AccessToken(rand::random());
            tokens.0.retain(|line| line.name != *name);
            tokens.0.push(TokenLine::new(name, *role, &token));
            // Write the list before the token file, so that an interruption never leaves a token that the
            // list lacks.
            write(&dir.join(TOKENS), &tokens.text(), PUBLIC_FILE_MODE)?;
            write(
                &own.join(TOKEN),
                &format!("{}\n", hex::encode(token.0)),
                SECRET_FILE_MODE,
            )?;
            is_new = true;
        }
        changed.extend(is_new.then(|| name.clone()));
    }
    let nodes = processes
        .iter()
        .filter(|(_, holder)| matches!(holder, Holder::Node(_)));
    for own in nodes.map(|(name, _)| dir.join(name)).chain([dir.to_owned()]) {
        let file = own.join(TOKENS);
        // Write only if the content differs, because a node reloads its files whenever one of them changes.
        if fs::read_to_string(&file).ok() != Some(tokens.text()) {
            write(&file, &tokens.text(), PUBLIC_FILE_MODE)?;
        }
    }
    Ok(changed)
}

/// Returns the hosts at which routers and nodes are reached, and saves them in the file `hosts`. Hosts from
/// earlier runs are included, so that a renewal drops none.
fn update_hosts(dir: &Path, wanted: &Wanted) -> Result<Vec<String>, AuthorityError> {
    let file = dir.join(HOSTS_FILE);
    let before = match file.exists() {
        true => files::read(&file)?,
        false => String::new(),
    };
    let known = LOCAL_HOSTS
        .into_iter()
        .chain(text::entries(&before).map(|(_, host)| host));
    let mut hosts: Vec<String> = known.map(str::to_owned).chain(wanted.hosts.clone()).collect();
    hosts.sort();
    hosts.dedup();
    let text: String = hosts.iter().map(|host| format!("{host}\n")).collect();
    if text != before {
        write(&file, &text, PUBLIC_FILE_MODE)?;
    }
    Ok(hosts)
}

/// Returns the name and the holder of every process directory in `dir` that exists or is wanted.
fn process_holders(dir: &Path, wanted: &Wanted, tokens: &Tokens) -> Vec<(String, Holder)> {
    let nodes = (0..IDS_MAX).filter_map(|id| {
        let name = format!("node{id}");
        let id = u8::try_from(id).ok()?;
        (id < wanted.nodes || dir.join(&name).exists()).then_some((name, Holder::Node(NodeId(id))))
    });
    let mut processes: Vec<(String, Holder)> = nodes.collect();
    processes.push(("router".to_owned(), Holder::Router));
    let always = Role::ALL.map(|role| (role.to_string(), role));
    let earlier = tokens.0.iter().map(|line| (line.name.clone(), line.role));
    // The wanted clients come before the earlier ones, so that a client can get a new role.
    for (name, role) in always.into_iter().chain(wanted.clients.clone()).chain(earlier) {
        if processes.iter().all(|(of, _)| *of != name) {
            processes.push((name, Holder::Client(role)));
        }
    }
    processes
}

/// Opens the authority in `dir`, and returns its certificate and its issuer. Creates a missing authority, but
/// fails instead if certificates of an earlier one exist (`is_in_use`).
fn open_authority(
    dir: &Path,
    is_in_use: bool,
    changed: &mut Vec<String>,
) -> Result<(String, Issuer<'static, KeyPair>), AuthorityError> {
    let params = |name: &str| {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        set_lifetime(&mut params, AUTHORITY_DAYS);
        params
    };
    // `ca.pem` is written last, so the authority is complete if that file exists.
    if dir.join(CA).exists() {
        let key = read_key(&dir.join(KEY))?;
        let text = files::read(&dir.join(CA))?;
        let name = unique_name(&key);
        let certificate = CertificateDer::from_pem_slice(text.as_bytes());
        let has_own_name =
            certificate.is_ok_and(|der| der.windows(name.len()).any(|part| part == name.as_bytes()));
        let name = if has_own_name { &name } else { AUTHORITY_NAME };
        return Ok((text, Issuer::new(params(name), key)));
    }
    if is_in_use {
        return Err(AuthorityError::Elsewhere { dir: dir.to_owned() });
    }
    let key = new_key(&dir.join(KEY))?;
    let params = params(&unique_name(&key));
    let text = params.self_signed(&key)?.pem();
    write(&dir.join(CA), &text, PUBLIC_FILE_MODE)?;
    changed.push(AUTHORITY.to_owned());
    Ok((text, Issuer::new(params, key)))
}

/// Returns a name that is unique to the authority with this `key`. OpenSSL finds an authority by its name, so
/// while one replaces another, their names must differ.
fn unique_name(key: &KeyPair) -> String {
    format!("{AUTHORITY_NAME} {:08x}", crc32c::crc32c(key.public_key_raw()))
}

fn new_key(file: &Path) -> Result<KeyPair, AuthorityError> {
    // Use P-256, because the default, P-384, makes each handshake slow.
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
    write(file, &key.serialize_pem(), SECRET_FILE_MODE)?;
    Ok(key)
}

fn read_key(file: &Path) -> Result<KeyPair, AuthorityError> {
    // Discard the parser's error, which could quote the key.
    let key = KeyPair::from_pem(&files::read_secret(file)?);
    key.map_err(|_| {
        let file = file.to_owned();
        let problem = "has no private key in PEM format".to_owned();
        CredentialsError::Invalid { file, problem }.into()
    })
}

fn certificate_params(
    holder: Holder,
    hosts: &[String],
    days: u32,
) -> Result<CertificateParams, rcgen::Error> {
    let mut names = vec![holder.to_string()];
    if !matches!(holder, Holder::Client(_)) {
        names.extend(hosts.iter().cloned());
    }
    let mut params = CertificateParams::new(names)?;
    params
        .distinguished_name
        .push(DnType::CommonName, holder.to_string());
    // Include the ids of the authority's key and of the certificate's own key (RFC 5280, §4.2.1.1 and
    // §4.2.1.2).
    params.use_authority_key_identifier_extension = true;
    params.is_ca = IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = match holder {
        Holder::Client(_) => vec![ExtendedKeyUsagePurpose::ClientAuth],
        // Nodes and routers both accept and open connections.
        Holder::Node(_) | Holder::Router | Holder::AnyNode => {
            vec![
                ExtendedKeyUsagePurpose::ServerAuth,
                ExtendedKeyUsagePurpose::ClientAuth,
            ]
        }
    };
    // Draw a random serial number. The default would be derived from the key.
    params.serial_number = Some(rand::random::<u64>().into());
    set_lifetime(&mut params, days);
    Ok(params)
}

fn set_lifetime(params: &mut CertificateParams, days: u32) {
    let now = SystemTime::now();
    params.not_before = (now - CLOCK_SKEW_MARGIN).into();
    params.not_after = (now + DAY * days).into();
}

/// The permissions of a file that only its owner may read.
const SECRET_FILE_MODE: u32 = 0o600;
/// The permissions of any other file.
const PUBLIC_FILE_MODE: u32 = 0o644;

/// Replaces a file atomically, because a running process may read it at any time.
fn write(file: &Path, text: &str, mode: u32) -> Result<(), AuthorityError> {
    let replace = || {
        let folder = replacement::folder_of(file);
        let is_new = |folder: &&Path| !folder.as_os_str().is_empty() && !folder.exists();
        let new_folders = Vec::from_iter(folder.ancestors().take_while(is_new));
        fs::create_dir_all(folder)?;
        new_folders.into_iter().try_for_each(replacement::sync_name)?;
        replacement::replace(file, text, Some(mode))
    };
    replace().map_err(|why| AuthorityError::Write {
        file: file.to_owned(),
        why,
    })
}

#[cfg(test)]
mod tests;
