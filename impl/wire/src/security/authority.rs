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
/// How long an authority lasts.
const AUTHORITY_DAYS: u32 = 3650;
/// Certificates are valid from so long ago: the machines' clocks may differ.
const BACKDATED: Duration = DAY;

const AUTHORITY: &str = "authority";
/// The whole name of an authority of 0.1.0.
const AUTHORITY_NAME: &str = "KataKV authority";
const HOSTS: &str = "hosts";

/// Which credentials a cluster needs.
#[derive(Clone, Debug)]
pub struct Wanted {
    /// How many nodes there are.
    pub nodes: u8,
    /// Clients beside `read`, `write` and `admin`, which are always there.
    pub clients: Vec<(String, Role)>,
    /// The directories that get a new certificate, although they have one. `*` stands for all.
    pub renew: Vec<String>,
    /// How long a new certificate lasts.
    pub days: u32,
    /// The host names and IP addresses at which browsers and clients of Redis find the routers and nodes. Clients of
    /// KataKV look at the holder alone.
    pub hosts: Vec<String>,
}

/// Where `katakv dev` is found. These are always there.
const LOCAL: [&str; 2] = ["localhost", "127.0.0.1"];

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

/// Makes what is missing in `dir`, and renews what is asked for. Returns the names of the directories in
/// which something is new.
pub fn issue(dir: &Path, wanted: &Wanted) -> Result<Vec<String>, AuthorityError> {
    let mut tokens = files::read_tokens(&dir.join(TOKENS))?;
    for line in &mut tokens.0 {
        let mut clients = wanted.clients.iter();
        if let Some((_, role)) = clients.find(|(name, _)| *name == line.name) {
            line.role = *role;
        }
    }
    let hosts = hosts(dir, wanted)?;
    let processes = processes(dir, wanted, &tokens);
    if let Some(name) = wanted
        .renew
        .iter()
        .find(|name| *name != "*" && processes.iter().all(|(of, _)| of != *name))
    {
        let known: Vec<&str> = processes.iter().map(|(name, _)| name.as_str()).collect();
        let (name, known) = (name.clone(), known.join(", "));
        return Err(AuthorityError::Unknown { name, known });
    }
    let (mut changed, mut authority) = (Vec::new(), None);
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
            // Its key may be somewhere else. It is needed only here.
            let (ca, issuer) = match &mut authority {
                Some(known) => known,
                unknown => unknown.insert(open_authority(&dir.join(AUTHORITY), is_in_use, &mut changed)?),
            };
            // A new certificate for the same key: so one file changes, and a process never reads half of a
            // pair.
            let key = if has(KEY) {
                read_key(&own.join(KEY))?
            } else {
                // It would not fit the new key, if this were interrupted.
                let _ = fs::remove_file(own.join(CERTIFICATE));
                new_key(&own.join(KEY))?
            };
            let certificate = certificate(*holder, &hosts, wanted.days)?.signed_by(&key, issuer)?;
            // While the authority is replaced, the file has both. The operator removes the old one at the end.
            let accepted = has(CA)
                .then(|| files::read(&own.join(CA)))
                .transpose()?
                .unwrap_or_default();
            if !accepted.contains(ca.trim()) {
                write(&own.join(CA), &format!("{accepted}{ca}"), PUBLIC)?;
            }
            write(&own.join(CERTIFICATE), &certificate.pem(), PUBLIC)?;
        }
        if let Holder::Client(role) = holder
            && !has(TOKEN)
        {
            let token = AccessToken(rand::random());
            tokens.0.retain(|line| line.name != *name);
            tokens.0.push(TokenLine::new(name, *role, &token));
            // First, so that a token is known if there is one, whenever this is interrupted.
            write(&dir.join(TOKENS), &tokens.text(), PUBLIC)?;
            write(&own.join(TOKEN), &format!("{}\n", hex::encode(token.0)), SECRET)?;
            is_new = true;
        }
        changed.extend(is_new.then(|| name.clone()));
    }
    let nodes = processes
        .iter()
        .filter(|(_, holder)| matches!(holder, Holder::Node(_)));
    for own in nodes.map(|(name, _)| dir.join(name)).chain([dir.to_owned()]) {
        let file = own.join(TOKENS);
        // A node reads its files again when one of them has changed.
        if fs::read_to_string(&file).ok() != Some(tokens.text()) {
            write(&file, &tokens.text(), PUBLIC)?;
        }
    }
    Ok(changed)
}

/// Where routers and nodes are found: what was wanted before, too, so that a renewal takes nothing away.
fn hosts(dir: &Path, wanted: &Wanted) -> Result<Vec<String>, AuthorityError> {
    let file = dir.join(HOSTS);
    let before = match file.exists() {
        true => files::read(&file)?,
        false => String::new(),
    };
    let known = LOCAL
        .into_iter()
        .chain(text::entries(&before).map(|(_, host)| host));
    let mut hosts: Vec<String> = known.map(str::to_owned).chain(wanted.hosts.clone()).collect();
    hosts.sort();
    hosts.dedup();
    let text: String = hosts.iter().map(|host| format!("{host}\n")).collect();
    if text != before {
        write(&file, &text, PUBLIC)?;
    }
    Ok(hosts)
}

/// Every directory in `dir` that exists or is wanted, and who it is for.
fn processes(dir: &Path, wanted: &Wanted, tokens: &Tokens) -> Vec<(String, Holder)> {
    let nodes = (0..IDS_MAX).filter_map(|id| {
        let (name, id) = (format!("node{id}"), u8::try_from(id).ok()?);
        (id < wanted.nodes || dir.join(&name).exists()).then_some((name, Holder::Node(NodeId(id))))
    });
    let mut processes: Vec<(String, Holder)> = nodes.collect();
    processes.push(("router".to_owned(), Holder::Router));
    let always = Role::ALL.map(|role| (role.to_string(), role));
    let earlier = tokens.0.iter().map(|line| (line.name.clone(), line.role));
    // A client may get another role than before.
    for (name, role) in always.into_iter().chain(wanted.clients.clone()).chain(earlier) {
        if processes.iter().all(|(of, _)| *of != name) {
            processes.push((name, Holder::Client(role)));
        }
    }
    processes
}

/// The authority in `dir`: its certificate, and what signs others. It is made if there is none, unless one `is_in_use`.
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
    // Its last file.
    if dir.join(CA).exists() {
        let (key, text) = (read_key(&dir.join(KEY))?, files::read(&dir.join(CA))?);
        let (name, certificate) = (own_name(&key), CertificateDer::from_pem_slice(text.as_bytes()));
        let has_own_name =
            certificate.is_ok_and(|der| der.windows(name.len()).any(|part| part == name.as_bytes()));
        let name = if has_own_name { &name } else { AUTHORITY_NAME };
        return Ok((text, Issuer::new(params(name), key)));
    }
    if is_in_use {
        return Err(AuthorityError::Elsewhere { dir: dir.to_owned() });
    }
    let key = new_key(&dir.join(KEY))?;
    let params = params(&own_name(&key));
    let text = params.self_signed(&key)?.pem();
    write(&dir.join(CA), &text, PUBLIC)?;
    changed.push(AUTHORITY.to_owned());
    Ok((text, Issuer::new(params, key)))
}

/// OpenSSL finds an authority by its name. While one replaces another, the two must not have the same.
fn own_name(key: &KeyPair) -> String {
    format!("{AUTHORITY_NAME} {:08x}", crc32c::crc32c(key.public_key_raw()))
}

fn new_key(file: &Path) -> Result<KeyPair, AuthorityError> {
    // Not P-384, the default: it makes each handshake slow.
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
    write(file, &key.serialize_pem(), SECRET)?;
    Ok(key)
}

fn read_key(file: &Path) -> Result<KeyPair, AuthorityError> {
    // The parser's error could quote the key.
    let key = KeyPair::from_pem(&files::read_secret(file)?);
    key.map_err(|_| {
        let (file, problem) = (file.to_owned(), "has no private key in PEM format".to_owned());
        CredentialsError::Invalid { file, problem }.into()
    })
}

fn certificate(holder: Holder, hosts: &[String], days: u32) -> Result<CertificateParams, rcgen::Error> {
    let mut names = vec![holder.to_string()];
    if !matches!(holder, Holder::Client(_)) {
        names.extend(hosts.iter().cloned());
    }
    let mut params = CertificateParams::new(names)?;
    params
        .distinguished_name
        .push(DnType::CommonName, holder.to_string());
    // RFC 5280, §4.2.1.1 and §4.2.1.2: the ids of the authority's key and of its own.
    params.use_authority_key_identifier_extension = true;
    params.is_ca = IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = match holder {
        Holder::Client(_) => vec![ExtendedKeyUsagePurpose::ClientAuth],
        // They accept connections, and open some.
        Holder::Node(_) | Holder::Router | Holder::AnyNode => {
            vec![
                ExtendedKeyUsagePurpose::ServerAuth,
                ExtendedKeyUsagePurpose::ClientAuth,
            ]
        }
    };
    // Otherwise it would follow from the key.
    params.serial_number = Some(rand::random::<u64>().into());
    set_lifetime(&mut params, days);
    Ok(params)
}

fn set_lifetime(params: &mut CertificateParams, days: u32) {
    let now = SystemTime::now();
    params.not_before = (now - BACKDATED).into();
    params.not_after = (now + DAY * days).into();
}

/// The permissions of a file that only its owner may read.
const SECRET: u32 = 0o600;
/// The permissions of any other file.
const PUBLIC: u32 = 0o644;

/// Replaces a file as a whole: a running process may read it at any time.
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
