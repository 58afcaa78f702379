//! `status`: the state of a cluster, as a table or as JSON.

pub(super) mod table;
pub(super) mod versions;

use crate::cli::args::target::Target;
use crate::cli::exit::{CliError, Code};
use crate::cli::{former, print};
use katakv_client::client::Error;
use katakv_server::ops::status;

/// Show who leads each partition, and how far each node is
///
/// The table has four positions of each replica: the last entry in its log, the last one on disk, the last
/// one that it knows to be committed, and the last one applied. Below are the disk use of each node, the
/// followers that are behind, and acknowledged entries that only the leader has, and what moves. Last come the program of
/// each node, the nodes that are sick, and what an upgrade waits for. Exit code 5 if no node answers.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv status
  katakv status --json
  katakv status --node 127.0.0.1:7101 --node 127.0.0.1:7102 --node 127.0.0.1:7103")]
pub(crate) struct Args {
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(args: Args) -> Result<Code, CliError> {
    let client = args.target.client(None)?;
    // Nodes of 0.1.0 do not say. It comes first, so that all nodes of today are asked.
    let layout = client.layout().await.ok();
    let cluster = match client.status().await {
        Err(Error::Unavailable { attempts }) => return Err(no_answer(&attempts)),
        cluster => cluster?,
    };
    if cluster.nodes.iter().all(Option::is_none) {
        return Err(no_answer(&cluster.failures.join("; ")));
    }
    let known = client.versions().await;
    if args.json {
        let mut json = status::json(&cluster);
        versions::add_json(&mut json, known.as_ref().ok());
        status::add_layout(&mut json, layout.as_ref());
        former::add_status_keys(&mut json);
        return print::result(json);
    }
    let versions = known.map_or_else(
        |why| format!("versions are unknown: {why}"),
        |known| versions::table(&known),
    );
    print::result(format_args!(
        "{}\n{}",
        table::of(&cluster, layout.as_ref()),
        versions.trim_end()
    ))
}

fn no_answer(attempts: &str) -> CliError {
    let next = "Is the cluster running? `katakv dev` starts one on this machine. To ask another one, use \
                --router, --node or --config.";
    CliError::new(Code::Unavailable, format!("no answer: {attempts}\n{next}"))
}
