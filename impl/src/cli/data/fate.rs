//! `fate`: what became of a write.

use crate::cli::admin::quarantine::describe_operation;
use crate::cli::args::entry::EntryArgs;
use crate::cli::args::target::Target;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_client::client::FateReport;
use katakv_core::Fate;

/// Show what became of a write
///
/// Works for any client's write. Prints one of:
///
/// - `committed`: no failover can lose the write any more (exit code 0)
///
/// - `truncated`: a failover has removed the write (exit code 4). If a replica has the write in quarantine,
///   its content goes to stderr
///
/// - `unknown`: no replica that answered knows yet (exit code 6)
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv fate e2:7 --key greeting
  katakv fate e2:7 --partition p3")]
pub(crate) struct Args {
    #[command(flatten)]
    entry: EntryArgs,
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(args: Args) -> Result<Code, CliError> {
    let at = args.entry.at;
    let partition = args.entry.partition();
    let FateReport { fate, node, lost } = args.target.client(None)?.fate(partition, at).await?;
    print::note(format_args!("{at} of {partition}, says {node}"));
    if let Some(lost) = &lost {
        print::note(format_args!(
            "in quarantine at {node}: {}",
            describe_operation(lost)
        ));
    }
    print::result(fate)?;
    Ok(match fate {
        Fate::Committed => Code::Ok,
        Fate::Truncated => Code::Lost,
        Fate::Unknown => Code::OutcomeUnknown,
    })
}
