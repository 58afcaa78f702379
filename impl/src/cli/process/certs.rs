//! `certs`: makes the credentials of a cluster.

use crate::cli::args::typed;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use clap::value_parser;
use katakv_wire::placement::IDS_MAX;
use katakv_wire::security::authority::{self, Wanted};
use katakv_wire::wire::Role;
use rustls::pki_types::ServerName;
use std::path::PathBuf;

/// Make credentials for a cluster that uses TLS: certificates and access tokens
///
/// Makes an authority, and a directory for each process: node0, node1, ..., router, and the clients read,
/// write and admin. Copy each directory to where its process runs, and name it there with --credentials.
/// With `authority/key.pem` anybody can issue certificates: keep it somewhere else.
///
/// Run it again to make what is missing, or to renew a certificate. Running processes notice new files. To
/// revoke a client's access, delete its line in `tokens`, run this again, and copy `tokens` to the nodes. To
/// replace a key or an access token, delete its file and run this again.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv certs ./credentials
  katakv certs ./credentials --renew
  katakv certs ./credentials --renew node1
  katakv certs ./credentials --client billing=write
  katakv certs ./credentials --host db.example.com --host 10.0.0.7
  katakv serve --credentials ./credentials/node0 \\
      --config cluster.toml --id 0 --data ./node0
  katakv get greeting --credentials ./credentials/read")]
pub(crate) struct Args {
    /// The directory for all of them
    #[arg(value_name = "DIR")]
    dir: PathBuf,
    /// How many nodes the cluster has, with those that were added, and those that were removed
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = value_parser!(u8).range(3..=IDS_MAX as i64))]
    nodes: u8,
    /// One more client, with an access token of its own; may be repeated
    #[arg(long, value_name = "NAME=ROLE", value_parser = parse_client_role)]
    client: Vec<(String, Role)>,
    /// Make a new certificate for this directory; may be repeated. Without a name: for all of them
    #[arg(long, value_name = "NAME", num_args = 0..=1, default_missing_value = "*")]
    renew: Vec<String>,
    /// How long a new certificate lasts, in days
    #[arg(long, value_name = "DAYS", default_value_t = 365, value_parser = typed::days)]
    days: u32,
    /// Where browsers and clients of Redis find the routers and nodes: a name or an IP address; may be
    /// repeated. Clients of KataKV need none. `localhost` is always there. Certificates that exist already
    /// get it when they are renewed
    #[arg(long, value_name = "HOST", value_parser = parse_host)]
    host: Vec<String>,
}

pub(crate) fn run(args: Args) -> Result<Code, CliError> {
    let wanted = Wanted {
        nodes: args.nodes,
        clients: args.client,
        renew: args.renew,
        days: args.days,
        hosts: args.host,
    };
    let changed = authority::issue(&args.dir, &wanted).map_err(CliError::failed)?;
    let dir = args.dir.display();
    match changed.is_empty() {
        true => print::note(format_args!("{dir} has everything already")),
        false => print::note(format_args!("new in {dir}: {}", changed.join(", "))),
    }
    Ok(Code::Ok)
}

/// Parses a host name or an IP address. Rejects names that end in `.katakv`, which identify a certificate's
/// holder.
fn parse_host(text: &str) -> Result<String, String> {
    match ServerName::try_from(text) {
        Ok(_) if !text.to_ascii_lowercase().ends_with(".katakv") => Ok(text.to_owned()),
        _ => Err("a host looks like db.example.com or 10.0.0.7".to_owned()),
    }
}

/// Parses `billing=write`.
fn parse_client_role(text: &str) -> Result<(String, Role), String> {
    let is_part = |letter: char| letter.is_ascii_alphanumeric() || "-_".contains(letter);
    let parts = text
        .split_once('=')
        .filter(|(name, _)| !name.is_empty() && name.chars().all(is_part));
    let (name, role) = parts.ok_or("a client looks like billing=write")?;
    let is_taken = matches!(
        name,
        "authority" | "router" | "tokens" | "hosts" | "read" | "write" | "admin"
    );
    if is_taken || name.starts_with("node") {
        return Err(format!(
            "`{name}` is not the name of a client: choose another one"
        ));
    }
    let role: Role = role.parse().map_err(|error| format!("{error}"))?;
    Ok((name.to_owned(), role))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_a_name_of_the_network() {
        for right in ["db.example.com", "10.0.0.7"] {
            assert_eq!(parse_host(right), Ok(right.to_owned()));
        }
        for wrong in ["two words", "node0.katakv", "Router.KATAKV"] {
            assert!(parse_host(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_client_has_a_name_that_no_process_has_and_a_role() {
        assert_eq!(
            parse_client_role("my_app-2=write"),
            Ok(("my_app-2".to_owned(), Role::Write))
        );
        for wrong in [
            "app",
            "=write",
            "a.b=write",
            "app=all",
            "node7=read",
            "router=admin",
            "tokens=read",
            "write=read",
        ] {
            assert!(parse_client_role(wrong).is_err(), "{wrong}");
        }
    }
}
