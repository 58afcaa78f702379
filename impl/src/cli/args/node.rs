//! Which node a process is, and where its data is: for `serve`, `init` and `rebuild`.

use super::config_file::ConfigFileArg;
use super::join::{JOIN_TIMEOUT, JoinArg};
use super::security::CredentialsArgs;
use crate::cli::exit::CliError;
use crate::cli::print;
use katakv_core::{NodeId, REPLICAS};
use katakv_server::config::ConfigFile;
use katakv_server::server::ServerConfig;
use katakv_wire::placement::Layout;
use katakv_wire::wire::ClusterId;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

#[derive(Debug, clap::Args)]
pub(crate) struct NodeArgs {
    #[command(flatten)]
    pub(crate) config: ConfigFileArg,
    #[command(flatten)]
    pub(crate) join: JoinArg,
    /// This node's id: its place in the list of nodes, from 0, or what `katakv node add` has given it
    #[arg(long, value_name = "N", required_unless_present = "config")]
    id: Option<u8>,
    /// This node's data directory
    #[arg(long, value_name = "DIR", required_unless_present = "config")]
    data: Option<PathBuf>,
}

impl NodeArgs {
    /// Fetches the list of nodes from a running node, if `config` does not name this node. Returns whether it
    /// has fetched the list.
    pub(crate) fn find_nodes(
        &self,
        config: &mut ServerConfig,
        file: Option<&ConfigFile>,
        credentials: &CredentialsArgs,
    ) -> Result<bool, CliError> {
        let is_named = usize::from(config.id.0) < config.nodes.addresses.len();
        if is_named || (file.is_none() && self.join.join.is_empty()) {
            return Ok(false);
        }
        let id = config.id;
        let no_node = "is not one of the nodes that the configuration names";
        let found =
            self.join
                .fetch_cluster(file, Some(config.cluster), credentials.open(file)?, JOIN_TIMEOUT);
        (_, config.nodes) = found.map_err(|error| match config.nodes.addresses.is_empty() {
            true => error,
            false => CliError::failed(format_args!(
                "{id} {no_node}. Correct it. If it was added later: {}",
                error.message
            )),
        })?;
        match Layout::of(&config.nodes).address(id) {
            Some(_) => Ok(true),
            None => Err(CliError::failed(format_args!(
                "{id} {no_node}, or that the cluster has. `katakv node add` gives a new node its id"
            ))),
        }
    }

    /// The node's configuration. Without a file, the nodes have no addresses yet, which `init` and `rebuild`
    /// do not need. With `--join`, the list of nodes is still empty.
    pub(crate) fn server_config_of(&self, file: Option<&ConfigFile>) -> Result<ServerConfig, CliError> {
        let section = file.map(|file| file.node.clone()).unwrap_or_default();
        let missing = |name: &str| {
            let message = format!("give --{name}, or set `{name}` in the file's [node] section");
            CliError::usage(message)
        };
        let id = self.id.or(section.id).ok_or_else(|| missing("id"))?;
        let data = self
            .data
            .clone()
            .or(section.data)
            .ok_or_else(|| missing("data"))?;
        if let Some(beside) = self.config.data_dir_beside_config(&data)
            && !data.join("wal").exists()
        {
            let beside = beside.display();
            let here = absolute(&data);
            print::note(format_args!(
                "katakv: a relative path begins where the process is started, so the data directory is {}. But a node's data \
                 lies beside the configuration. If it is this node's, use --data {beside}",
                here.display()
            ));
        }
        let data = absolute(&data);
        let mut config = match file {
            Some(file) => file.server(NodeId(id), data),
            None => {
                let no_address = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
                ServerConfig::new(ClusterId(1), NodeId(id), [no_address; REPLICAS], data)
            }
        };
        if !self.join.join.is_empty() {
            config.nodes.addresses.clear();
        }
        config.cluster = self.join.cluster(file).unwrap_or(config.cluster);
        Ok(config)
    }
}

/// Makes `data` absolute, so that every message shows where the data is expected.
fn absolute(data: &Path) -> PathBuf {
    std::path::absolute(data).unwrap_or_else(|_| data.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::exit::Code;
    use clap::Parser;
    use katakv_server::config::EXAMPLE;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        node: NodeArgs,
    }

    #[test]
    fn options_override_the_file_and_one_of_them_must_name_the_node() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("cluster.toml");
        let config = |options: &[&str]| {
            let line = [&["katakv", "--config", path.to_str().unwrap()], options].concat();
            let node = Line::try_parse_from(line).unwrap().node;
            node.server_config_of(node.config.load()?.as_ref())
        };
        std::fs::write(&path, EXAMPLE).unwrap();
        assert_eq!(config(&[]).unwrap().id, NodeId(0));
        let other = config(&["--id", "2", "--data", "other", "--cluster", "a7"]).unwrap();
        assert_eq!((other.id, other.cluster), (NodeId(2), ClusterId(0xa7)));
        assert_eq!(other.data, std::env::current_dir().unwrap().join("other"));

        std::fs::write(&path, EXAMPLE.replace("\nid = 0", "\n")).unwrap();
        let error = config(&[]).unwrap_err();
        assert!(
            error.code == Code::Usage && error.message.contains("--id"),
            "{error:?}"
        );
    }
}
