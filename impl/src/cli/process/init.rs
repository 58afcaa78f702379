//! `init` and `rebuild`: the data directory of a new node, and of one that has lost its data.

use crate::cli::args::bootstrap::BootstrapArgs;
use crate::cli::args::node::NodeArgs;
use crate::cli::args::security::CredentialsArgs;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_node::driver::{Driver, InitOptions};
use katakv_server::server::ServerConfig;
use katakv_storage::disk::directory;
use katakv_wire::placement::Layout;

/// Create the data directory of a new node
///
/// Run this once per node, before the first `serve`. `serve` never creates a directory itself: an empty one
/// could be a lost disk, and a node that has lost its data must not vote. A new node waits for all the others. If
/// their cluster has begun, it is rebuilt from them, as after `katakv rebuild`. A node from `katakv node add` asks a
/// running one for the others: one that the configuration names, or that of --join.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  katakv init --id 0 --data ./node0
  katakv serve --id 0 --data ./node0 --node ...")]
pub(crate) struct InitArgs {
    #[command(flatten)]
    node: NodeArgs,
    #[command(flatten)]
    credentials: CredentialsArgs,
    #[command(flatten)]
    bootstrap: BootstrapArgs,
}

/// Replace the data directory of a node whose data is lost or damaged
///
/// Stop the node first. Its old data is kept in DIR.lost-1, or in DIR/lost-1 if DIR is a mount point. No node starts
/// from there without --moved.
/// Then start the node as usual: it copies its
/// data from the other nodes, and votes again when it has all of it (see `katakv status`). Rebuild one node at
/// a time: the others must have all their data.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  katakv rebuild --id 0 --data ./node0
  katakv serve --id 0 --data ./node0 --node ...")]
pub(crate) struct RebuildArgs {
    #[command(flatten)]
    node: NodeArgs,
    #[command(flatten)]
    credentials: CredentialsArgs,
}

/// Returns the node's configuration. Also returns the cluster's layout if it was fetched from a running node.
fn config_and_layout(
    node: &NodeArgs,
    credentials: &CredentialsArgs,
) -> Result<(ServerConfig, Option<Layout>), CliError> {
    let file = node.config.load()?;
    let mut config = node.server_config_of(file.as_ref())?;
    let has_joined = node.find_nodes(&mut config, file.as_ref(), credentials)?;
    let layout = has_joined.then(|| Layout::of(&config.nodes));
    Ok((config, layout))
}

pub(crate) fn init(args: InitArgs) -> Result<Code, CliError> {
    let (config, layout) = config_and_layout(&args.node, &args.credentials)?;
    let options = InitOptions {
        waits_for_all: args.bootstrap.waits_for_all(),
        skips_epochs: true,
        layout,
    };
    Driver::init_with(&config.data, config.driver(), options).map_err(CliError::failed)?;
    print::note(format_args!("created {} in {}", config.id, config.data.display()));
    Ok(Code::Ok)
}

pub(crate) fn rebuild(args: RebuildArgs) -> Result<Code, CliError> {
    let (config, layout) = config_and_layout(&args.node, &args.credentials)?;
    // 0 means that a replica was never rebuilt.
    let rebuild_id = rand::random::<u64>().max(1);
    let data = directory::resolved(&config.data);
    let old_data =
        Driver::rebuild_with(&data, config.driver(), rebuild_id, layout).map_err(CliError::failed)?;
    if let Some(old_data) = old_data {
        print::note(format_args!("the old data is in {}", old_data.display()));
    }
    print::note(format_args!(
        "now start {}: it copies its data from the other nodes",
        config.id
    ));
    Ok(Code::Ok)
}
