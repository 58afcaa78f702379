//! `get`: a session read, a linearizable read or a stale read of one key.

use super::{ReadArgs, leader_read_error, set_bytes};
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_client::client::GetResponse;
use katakv_core::Partition;
use katakv_wire::session::Session;
use serde_json::{Value, json};

/// Read a key
///
/// Prints the value to stdout. Prints its version, the position that was read and the node that answered to
/// stderr. Exit code 3 if the key has no value.
///
/// The read includes every write that any client saw acknowledged at level `quorum` or `all`. With a session, it includes
/// what that session has seen, and any replica may answer. With --stale, it also prints how far the replica is behind.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv get greeting
  katakv get greeting --session s.txt
  katakv get greeting --token kv1:...
  katakv get greeting --linearizable
  katakv get greeting --stale
  katakv get greeting --json
  katakv get greeting --prefer nearest --join 127.0.0.1:7101")]
pub(crate) struct Args {
    /// The key
    key: String,
    /// Include the writes of all clients, as without a session. Only the leader can answer, after a follower has
    /// confirmed that it still leads
    #[arg(long, conflicts_with_all = ["prefer", "stale"])]
    linearizable: bool,
    #[command(flatten)]
    read: ReadArgs,
}

pub(crate) async fn run(args: Args) -> Result<Code, CliError> {
    let client = args.read.target.client(args.read.prefer)?;
    let key = args.key.as_str();
    if args.read.stale {
        let got = client.get_stale(key).await?;
        let entries = if got.lag == 1 { "entry" } else { "entries" };
        let role = match got.leader {
            Some(leader) if leader == got.node => "it leads".to_owned(),
            Some(leader) => format!("it follows {leader}"),
            None => "it knows no leader, and may lack more".to_owned(),
        };
        let age = format!("age {} {entries} behind its log; {role}", got.lag);
        let json = json!({ "lag": got.lag, "leader": got.leader.map(|leader| leader.to_string()) });
        let found = GetResponse {
            value: got.value,
            version: got.version,
            expires_ms: None,
            at: got.at,
            node: got.node,
        };
        return print(&args, found, age, json);
    }
    let get = async |session: &mut Session| {
        if args.linearizable || args.read.is_linearizable() {
            let newest = client
                .get_linearizable(session, key)
                .await
                .map_err(leader_read_error)?;
            if args.read.prefer.is_none() {
                return Ok(newest);
            }
            // The session now has the leader's position, which the preferred replica must reach.
        }
        Ok(client.get(session, key).await?)
    };
    let print = |found, session: &Session| {
        let token = session.to_string();
        print(&args, found, format!("token {token}"), json!({ "token": token }))
    };
    args.read.session.run(&client, get, print).await
}

/// Prints the result of a read. `note` has further details for the text output, and `json` has them for the
/// JSON output.
fn print(args: &Args, found: GetResponse, note: String, mut json: Value) -> Result<Code, CliError> {
    let GetResponse { at, node, .. } = found;
    let version = found.version.map(|version| version.to_string());
    let code = if found.value.is_some() {
        Code::Ok
    } else {
        Code::NotFound
    };
    if args.read.json {
        json["key"] = args.key.as_str().into();
        match &found.value {
            Some(value) => set_bytes(&mut json, "value", value),
            None => json["value"] = Value::Null,
        }
        json["version"] = version.into();
        json["at"] = at.to_string().into();
        json["node"] = node.to_string().into();
        return print::json(&json).map(|_| code);
    }
    let partition = Partition::of_key(args.key.as_bytes());
    print::note(format_args!("{at} of {partition}, from {node}"));
    if let Some(version) = version {
        print::note(format_args!("version {version}"));
    }
    print::note(note);
    match found.value {
        Some(value) => print::bytes(&value),
        None => {
            print::note("katakv: the key has no value");
            Ok(code)
        }
    }
}
