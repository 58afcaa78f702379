//! `transfer-leadership`: makes another node the leader of a partition.

use crate::cli::args::target::Target;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_core::{NodeId, Partition};

/// Make another node the leader of a partition
///
/// The node first catches up, while writes go on. Then it campaigns, and writes wait for a moment. Prints the
/// epoch of the new leader.
/// The choice is not stored: it leads until the next election, or until the nodes spread the leaders
/// evenly again (`balance_after_ms` in the configuration). Exit code 5 if the node did not become the leader in time:
/// then the old leader keeps leading.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  katakv transfer-leadership p3 --to 2")]
pub(crate) struct Args {
    /// The partition
    #[arg(value_name = "PARTITION")]
    partition: Partition,
    /// The id of the node that is to lead
    #[arg(long, value_name = "N", value_parser = parse_node_id)]
    to: NodeId,
    #[command(flatten)]
    target: Target,
}

/// Parses `2`, or `n2` as `status` prints it.
pub(super) fn parse_node_id(text: &str) -> Result<NodeId, &'static str> {
    let number: Result<u8, _> = text.strip_prefix('n').unwrap_or(text).parse();
    number.map(NodeId).map_err(|_| "a node looks like 2 or n2")
}

pub(crate) async fn run(args: Args) -> Result<Code, CliError> {
    let client = args.target.client(None)?;
    let partition = args.partition;
    let to = args.to;
    let epoch = client.transfer_leadership(partition, to).await?;
    print::result(format_args!("{to} leads {partition} in {epoch}"))
}
