//! Commands that read and write keys, or ask about a write.
//!
//! - `write`: `put`, `delete` and `cas`; `batch`: several changes as one
//! - `get`, `scan`
//! - `await_level`, `fate`: what became of a write
//! - `session`: merges what several clients have seen

pub(crate) mod await_level;
pub(crate) mod batch;
pub(crate) mod fate;
pub(crate) mod get;
pub(crate) mod scan;
pub(crate) mod session;
pub(crate) mod write;

use super::args::session::SessionArgs;
use super::args::target::Target;
use super::exit::{CliError, Code};
use super::transfer::record::encode;
use katakv_client::client::{Error, ReadPreference};
use serde_json::Value;

/// What `get` and `scan` have in common.
#[derive(Debug, clap::Args)]
struct ReadArgs {
    /// Print JSON, with the version of each value. What is not UTF-8 stands in `key_base64` or `value_base64`
    #[arg(long)]
    json: bool,
    /// Take what the first replica that answers has, however old it is. Works without a leader
    #[arg(long, conflicts_with_all = ["session", "token", "forget_lost"])]
    stale: bool,
    /// Ask this replica first: a node's number, `nearest`, or `follower`; needs --node
    #[arg(long, value_name = "NODE")]
    prefer: Option<ReadPreference>,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    session: SessionArgs,
}

impl ReadArgs {
    /// Whether the read must include the writes of all clients, because the command names nothing weaker.
    fn is_linearizable(&self) -> bool {
        !self.stale && !self.session.is_given()
    }
}

/// The error of a read that needs the leader.
fn leader_read_error(error: Error) -> CliError {
    let mut error = CliError::from(error);
    if error.code == Code::Unavailable {
        error.message += "\nThis read needs a leader and a majority. With --stale, any replica answers, perhaps with old data.";
    }
    error
}

/// Puts `bytes` into the object `json` as `export` does: under `name` if they are text, and otherwise as Base64.
fn set_bytes(json: &mut Value, name: &str, bytes: &[u8]) {
    match encode(bytes) {
        (None, base64) => json[format!("{name}_base64")] = base64.into(),
        (text, _) => json[name] = text.into(),
    }
}
