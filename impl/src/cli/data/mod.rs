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
use katakv_client::client::ReadPreference;

/// What `get` and `scan` have in common.
#[derive(Debug, clap::Args)]
struct ReadArgs {
    /// Print JSON, with the version of each value; bytes that are not printable ASCII are escaped
    #[arg(long)]
    json: bool,
    /// Ask this replica first: a node's number, `nearest`, or `follower`; needs --node
    #[arg(long, value_name = "NODE")]
    prefer: Option<ReadPreference>,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    session: SessionArgs,
}
