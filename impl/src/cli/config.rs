//! `katakv config`, and how other commands read a configuration file.

use super::exit::{CliError, Code};
use super::print;
use super::process::router;
use katakv_core::NodeId;
use katakv_server::config::{ConfigFile, EXAMPLE};
use katakv_server::server::ServerConfig;
use katakv_wire::wire::ClusterId;
use std::path::{Path, PathBuf};

/// Print an example configuration file, or check a file
///
/// The example explains every key and has its default value, and a new cluster id.
/// `serve`, `router` and all client commands read
/// the file with --config. Other options override it.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv config > cluster.toml
  katakv config --check cluster.toml
  katakv serve --config cluster.toml --id 1 --data ./node1")]
pub(crate) struct Args {
    /// Check this file instead of printing the example
    #[arg(long, value_name = "FILE")]
    check: Option<PathBuf>,
}

pub(crate) fn run(args: Args) -> Result<Code, CliError> {
    let Some(path) = args.check else {
        let [example, new] = [1, rand::random()].map(|id| ClusterId(id).to_string());
        return print::result(EXAMPLE.replace(&example, &new).trim_end());
    };
    check(&load(&path)?)
        .map_err(|error| CliError::new(Code::Usage, format!("{}: {}", path.display(), error.message)))?;
    print::note(format_args!("{} is valid", path.display()));
    Ok(Code::Ok)
}

/// Checks what `serve` and `router` check when they start: for the node that the file names, or for all.
fn check(file: &ConfigFile) -> Result<(), CliError> {
    if file.nodes().addresses.is_empty() {
        // The other checks depend on the list of nodes, which only a running node can provide.
        return Ok(());
    }
    let ids: Vec<NodeId> = match file.node.id {
        Some(id) => vec![NodeId(id)],
        None => file.nodes().placement.nodes().collect(),
    };
    for id in ids {
        let mut config = file.server(id, PathBuf::new());
        raise_small_reserve(&mut config);
        config.check().map_err(CliError::usage)?;
        // Check credentials only in a file for one node. Each node has its own, so a shared file cannot name
        // them.
        if file.node.id.is_some() {
            config.credentials().map_err(CliError::usage)?;
        }
    }
    let (_, router) = router::Args::default().router_config(Some(file))?;
    // A file without a router's address is not meant for routers.
    match router.listen.is_empty() {
        true => Ok(()),
        false => router.check().map_err(CliError::usage),
    }
}

/// Reads a configuration file.
pub(crate) fn load(path: &Path) -> Result<ConfigFile, CliError> {
    let file =
        ConfigFile::load(path).map_err(|error| CliError::usage(format!("{}: {error}", path.display())))?;
    for (key, today) in &file.former_keys {
        print::note(format_args!("katakv: `{key}` is now called `{today}`"));
    }
    Ok(file)
}

/// Raises a disk reserve that is too small to the minimum, unless it is 0. Releases before 0.1.0 allowed any
/// reserve, and their default was below today's minimum.
pub(crate) fn raise_small_reserve(config: &mut ServerConfig) {
    let reserve = config.disk_reserve_bytes;
    let min = config.disk_reserve_bytes_min();
    if (1..min).contains(&reserve) {
        print::note(format_args!(
            "katakv: reserve_bytes is {reserve}, but a node needs at least {min}, or 0 for no reserve. It uses {min}"
        ));
        config.disk_reserve_bytes = min;
    }
}
