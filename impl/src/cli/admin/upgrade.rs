//! `upgrade`: the end of a rolling upgrade.

use super::status::versions;
use crate::cli::args::target::Target;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use clap::Subcommand;
use katakv_client::client::Error;

/// Finish a rolling upgrade
///
/// To upgrade a cluster, start the new program in place of the old one: first on the routers, then on one node
/// after the other. The nodes go on using the old version, so each can go back to the old program. `katakv status`
/// shows which program each node runs.
#[derive(Debug, Subcommand)]
#[command(after_help = "\
Example:
  katakv status           every node runs the new program
  katakv upgrade finish")]
pub(crate) enum Command {
    /// Let the nodes use the newest version. After this, no node can go back to an older program
    ///
    /// Every node must answer and run the new program, or nothing is changed. Old clients and routers keep working.
    /// Exit code 6 if it was interrupted: run it again.
    Finish {
        #[command(flatten)]
        target: Target,
    },
}

pub(crate) async fn run(Command::Finish { target }: Command) -> Result<Code, CliError> {
    match target.client(None)?.finish_upgrade().await {
        Ok(finished) => print::result(versions::table(&finished).trim_end()),
        // Skip the usual conversion of this error, whose advice is about keys.
        Err(Error::OutcomeUnknown { attempts, .. }) => Err(CliError::new(Code::OutcomeUnknown, attempts)),
        Err(error) => Err(error.into()),
    }
}
