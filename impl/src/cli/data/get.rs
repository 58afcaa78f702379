//! `get`: a session read, a linearizable read or a stale read of one key.

use super::ReadArgs;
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
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv get greeting --session s.txt
  katakv get greeting --token kv1:...
  katakv get greeting --linearizable
  katakv get greeting --stale
  katakv get greeting --json
  katakv get greeting --prefer nearest --join 127.0.0.1:7101")]
pub(crate) struct Args {
    /// The key
    key: String,
    /// See every write that any client saw acknowledged at level `quorum` or `all`, not only the session's
    /// own. Only the leader can answer, after a follower has confirmed that it still leads
    #[arg(long, conflicts_with = "prefer")]
    linearizable: bool,
    /// Take the value of the first replica that answers, however old it is, and print how far it is behind.
    /// Works without a leader. The session is neither used nor changed
    #[arg(long, conflicts_with_all = ["linearizable", "session", "token", "forget_lost"])]
    stale: bool,
    #[command(flatten)]
    read: ReadArgs,
}

pub(crate) async fn run(args: Args) -> Result<Code, CliError> {
    let client = args.read.target.client(args.read.prefer)?;
    let key = args.key.as_str();
    if args.stale {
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
        Ok(match args.linearizable {
            true => client.get_linearizable(session, key).await?,
            false => client.get(session, key).await?,
        })
    };
    let print = |found, session: &Session| {
        let token = session.to_string();
        print(&args, found, format!("token {token}"), json!({ "token": token }))
    };
    args.read.session.run(&client, get, print).await
}

/// Prints what was found. What else is known is in `note`, as text, and in `json`.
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
        json["value"] = found.value.map(|value| value.to_string()).into();
        json["version"] = version.into();
        json["at"] = at.to_string().into();
        json["node"] = node.to_string().into();
        return print::result(json).map(|_| code);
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
