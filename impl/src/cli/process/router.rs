//! `router`: runs a router.

use crate::cli::args::config_file::ConfigFileArg;
use crate::cli::args::join::{JOIN_TIMEOUT, JoinArg};
use crate::cli::args::security::ServerSecurityArgs;
use crate::cli::args::target::resolve_nodes;
use crate::cli::args::typed;
use crate::cli::exit::{CliError, Code};
use crate::cli::process::shutdown;
use katakv_client::client::{ClientOptions, ReadPreference};
use katakv_server::config::ConfigFile;
use katakv_server::router::{Router, RouterConfig};
use katakv_wire::Address;
use katakv_wire::wire::ClusterId;
use std::num::NonZeroU32;
use std::time::Duration;

/// Run a router, so that clients need one address only
///
/// A router stores nothing: run as many as you like, and stop and start them at any time. When it is told to
/// stop, it first answers the requests that it has begun.
#[derive(Debug, Default, clap::Args)]
#[command(after_help = "\
Examples:
  katakv router --listen 127.0.0.1:7100 \\
    --node 127.0.0.1:7101 --node 127.0.0.1:7102 --node 127.0.0.1:7103
  katakv router --config cluster.toml")]
pub(crate) struct Args {
    #[command(flatten)]
    config: ConfigFileArg,
    /// The address to listen at; repeat it for several
    #[arg(long, value_name = "ADDR", required_unless_present = "config")]
    listen: Vec<Address>,
    /// Listen for clients of Redis at this address, too
    #[arg(long, value_name = "ADDR")]
    redis: Option<Address>,
    /// Serve a status page, /metrics (for Prometheus), /livez, /readyz and /stopz over HTTP at this address
    #[arg(long, value_name = "ADDR")]
    http: Option<Address>,
    /// A node's address; repeat it for all nodes, in order of their ids
    #[arg(long, value_name = "ADDR", required_unless_present_any = ["config", "join"])]
    node: Vec<Address>,
    #[command(flatten)]
    join: JoinArg,
    /// How long to try to get a node's answer, in milliseconds [default: 5000]
    #[arg(long, value_name = "MS", value_parser = typed::ms)]
    timeout_ms: Option<u32>,
    /// Which replica reads go to first: a node's number, `nearest`, or `follower` [default: follower]
    #[arg(long, value_name = "NODE")]
    prefer: Option<ReadPreference>,
    #[command(flatten)]
    security: ServerSecurityArgs,
    /// Stop when stdin ends
    #[arg(long, hide = true)]
    exit_with_parent: bool,
}

pub(crate) async fn run(args: Args) -> Result<Code, CliError> {
    let stop = shutdown::requested(args.exit_with_parent)?;
    let file = args.config.load()?;
    let (cluster, config) = args.router_config(file.as_ref())?;
    if config.listen.is_empty() {
        let message = "give --listen, or set `listen` in the file's [router] section";
        return Err(CliError::usage(message));
    }
    let router = Router::bind(config).await.map_err(CliError::failed)?;
    let router = router
        .with_cluster_id(cluster)
        .with_join(args.join.addresses(file.as_ref()));
    let router = router.with_redis_settings(file.map(|file| file.redis).unwrap_or_default());
    router.run(stop).await.map_err(CliError::failed)?;
    Ok(Code::Ok)
}

impl Args {
    /// The cluster's id and the router's configuration: those of the file, unless the options say otherwise.
    pub(crate) fn router_config(
        &self,
        file: Option<&ConfigFile>,
    ) -> Result<(Option<ClusterId>, RouterConfig), CliError> {
        let connections = file.map(|file| file.connections).unwrap_or_default();
        let section = file.map(|file| file.router.clone()).unwrap_or_default();
        let security = file.map(|file| file.security.clone()).unwrap_or_default();
        let mut options = ClientOptions::default();
        if let Some(ms) = self.timeout_ms.or(section.timeout_ms.map(NonZeroU32::get)) {
            options.timeout = Duration::from_millis(ms.into());
        }
        options.prefer = self.prefer.unwrap_or(section.prefer);
        let (cluster, nodes) = resolve_nodes(
            &self.node,
            &self.join,
            file,
            options.timeout.max(JOIN_TIMEOUT),
            || self.security.credentials.open(file),
        )?;
        let config = RouterConfig {
            listen: match self.listen.is_empty() {
                true => section.listen,
                false => self.listen.clone(),
            },
            redis: self.redis.clone().or(section.redis),
            http: self.http.clone().or(section.http),
            nodes,
            options,
            connections,
            security: self.security.settings(security),
        };
        Ok((cluster, config))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::NodeId;

    #[test]
    fn options_override_the_file() {
        let text = "cluster = '1'\nnodes = ['127.0.0.1:1', '127.0.0.1:2', '127.0.0.1:3']\n\
                    [router]\nlisten = ['127.0.0.1:4']\ntimeout_ms = 5\nprefer = '1'\n";
        let file: ConfigFile = text.parse().unwrap();
        let config = |args: Args| {
            let (_, config) = args.router_config(Some(&file)).unwrap();
            let listen = config.listen[0].to_string();
            (listen, config.options.timeout.as_millis(), config.options.prefer)
        };
        let prefer = ReadPreference::Node(NodeId(1));
        assert_eq!(config(Args::default()), ("127.0.0.1:4".to_owned(), 5, prefer));
        let prefer = ReadPreference::Nearest;
        let options = Args {
            listen: vec!["127.0.0.1:6".parse().unwrap()],
            timeout_ms: Some(7),
            prefer: Some(prefer),
            ..Args::default()
        };
        assert_eq!(config(options), ("127.0.0.1:6".to_owned(), 7, prefer));
    }
}
