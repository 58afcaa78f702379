//! `await-level`: has a write reached a higher level since it was acknowledged?

use crate::cli::args::entry::EntryArgs;
use crate::cli::args::level::Level;
use crate::cli::args::target::Target;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_client::client::Error;

/// Wait until a write has reached a level
///
/// Works for any client's write. Prints how many replicas have the write on disk, once it has reached the
/// level. Exit code 4 if a failover has truncated the write. Exit code 6 if the write did not reach the level
/// in time: it still may.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv put greeting hello --level leader
  katakv await-level e1:3 --key greeting
  katakv await-level e1:3 --key greeting --level all --timeout-ms 60000")]
pub(crate) struct Args {
    #[command(flatten)]
    entry: EntryArgs,
    /// The level to wait for
    #[arg(long, value_enum, default_value_t = Level::Quorum)]
    level: Level,
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(args: Args) -> Result<Code, CliError> {
    let client = args.target.client(None)?;
    let partition = args.entry.partition();
    let reached = client
        .await_level(partition, args.entry.at, args.level.into())
        .await
        .map_err(|error| match error {
            Error::Lost { .. } => CliError::new(
                Code::Lost,
                format!("{error}\n`katakv fate` shows what the write was."),
            ),
            error => error.into(),
        })?;
    print::result(super::write::describe_write(&reached, partition))
}
