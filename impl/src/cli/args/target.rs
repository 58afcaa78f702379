//! The cluster that a client command talks to: `--router`, `--node`, `--join` or `--config`.

use super::config_file::ConfigFileArg;
use super::join::JoinArg;
use super::security::CredentialsArgs;
use super::timeout::TimeoutArg;
use crate::cli::exit::CliError;
use katakv_client::client::{Client, ClientOptions, ReadPreference};
use katakv_core::REPLICAS;
use katakv_server::config::ConfigFile;
use katakv_wire::Address;
use katakv_wire::placement::{Nodes, Placement};
use katakv_wire::security::Credentials;
use katakv_wire::wire::ClusterId;
use std::net::Ipv4Addr;
use std::time::Duration;

/// The port of the router that `katakv dev` starts.
pub(crate) const DEV_PORT: u16 = 7100;

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Cluster")]
pub(crate) struct Target {
    /// The router's address [default: that of the file, or else 127.0.0.1:7100]
    #[arg(long, value_name = "ADDR", conflicts_with_all = ["node", "join"])]
    router: Option<Address>,

    /// A node's address, to talk to the nodes without a router; repeat it for all nodes, in order of their ids
    #[arg(long, value_name = "ADDR")]
    node: Vec<Address>,

    #[command(flatten)]
    join: JoinArg,
    #[command(flatten)]
    config: ConfigFileArg,

    #[command(flatten)]
    timeout: TimeoutArg,

    #[command(flatten)]
    credentials: CredentialsArgs,
}

impl Target {
    pub(crate) fn timeout(&self) -> Duration {
        self.timeout.get()
    }

    /// A client of the cluster. Its reads ask the replica that they `prefer` first.
    pub(crate) fn client(&self, prefer: Option<ReadPreference>) -> Result<Client, CliError> {
        let options = ClientOptions {
            timeout: self.timeout.get(),
            prefer: prefer.unwrap_or_default(),
            ..ClientOptions::default()
        };
        let file = self.config.load()?;
        let router = match (&self.router, &file) {
            (Some(router), _) => Some(router.clone()),
            (None, _) if !(self.node.is_empty() && self.join.join.is_empty()) => None,
            (None, Some(file)) => file.router.listen.first().cloned(),
            (None, None) => Some(Address::Ip((Ipv4Addr::LOCALHOST, DEV_PORT).into())),
        };
        let credentials = self.credentials.open(file.as_ref())?;
        match router {
            Some(_) if prefer.is_some() => Err(CliError::usage(
                "--prefer needs --node: a router chooses the replica itself (see `katakv router --prefer`)",
            )),
            Some(router) => Ok(Client::with_router(router, options)
                .with_credentials(credentials)
                .with_cluster_id(self.join.cluster(file.as_ref()))),
            None => {
                let (cluster, nodes) =
                    resolve_nodes(&self.node, &self.join, file.as_ref(), options.timeout, || {
                        Ok(credentials.clone())
                    })?;
                options.prefer.check(&nodes.placement).map_err(CliError::usage)?;
                let client = Client::with_nodes(nodes, options).with_credentials(credentials);
                Ok(client
                    .with_cluster_id(cluster)
                    .with_join(self.join.addresses(file.as_ref())))
            }
        }
    }
}

/// Returns the cluster's id, if it is known, and its nodes. The nodes are the `addresses` from the command
/// line, or else those that a running node names, or else those of the file.
pub(crate) fn resolve_nodes(
    addresses: &[Address],
    join: &JoinArg,
    file: Option<&ConfigFile>,
    timeout: Duration,
    credentials: impl FnOnce() -> Result<Option<Credentials>, CliError>,
) -> Result<(Option<ClusterId>, Nodes), CliError> {
    let cluster = join.cluster(file);
    let nodes = match (addresses, file.map(ConfigFile::nodes)) {
        ([], Some(nodes)) if join.join.is_empty() && !nodes.addresses.is_empty() => nodes,
        ([], _) => {
            return join
                .fetch_cluster(file, cluster, credentials()?, timeout)
                .map(|(cluster, nodes)| (Some(cluster), nodes));
        }
        (_, nodes) => nodes_at_addresses(
            nodes.map_or(Placement::THREE_NODES, |nodes| nodes.placement),
            addresses,
        )?,
    };
    Ok((cluster, nodes))
}

/// The nodes of `placement`, at `addresses`.
pub(crate) fn nodes_at_addresses(placement: Placement, addresses: &[Address]) -> Result<Nodes, CliError> {
    let expected = placement.nodes().count();
    let found = addresses.len();
    if found != expected {
        return Err(CliError::usage(format!(
            "--node was given {found} times: give it {expected} times, in order of the nodes' ids. For more \
             than {REPLICAS} nodes use --config: the file says which nodes hold which partition. Or name any running node with \
             --join"
        )));
    }
    let addresses = addresses.to_vec();
    Ok(Nodes { addresses, placement })
}
