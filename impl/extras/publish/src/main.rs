//! `katakv-publish`: tells ZooKeeper who leads. It only listens to the cluster, so nothing there depends on it.
//!
//! `elections.rs` learns the results, and `registry.rs` writes them.

mod elections;
mod registry;

use anyhow::Context;
use clap::Parser;
use katakv_client::client::{ClientOptions, Cluster};
use katakv_server::config::ConfigFile;
use katakv_wire::placement::Nodes;
use katakv_wire::security::Credentials;
use registry::Registry;
use std::fmt::Display;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;
use tokio::sync::watch;

/// Write the leader of each partition to ZooKeeper, for routing tiers that look there
///
/// ROOT/CLUSTER/p0 to p9 each hold {"address":"10.0.0.2:7101","epoch":7,"leader":1}. An entry is replaced only by one of
/// a later epoch, so several of these programs may run at once. It goes on until it is ended, also while ZooKeeper or
/// nodes are away, and writes again what ZooKeeper has lost.
#[derive(Debug, Parser)]
#[command(
    version,
    after_help = "\
Example:
  katakv-publish --config cluster.toml --zookeeper zk1:2181,zk2:2181,zk3:2181

Exit codes:
  2  wrong usage, configuration or credentials"
)]
struct Args {
    /// The cluster's configuration
    #[arg(long, value_name = "FILE", env = "KATAKV_CONFIG")]
    config: PathBuf,
    /// ZooKeeper's servers, with commas between them
    #[arg(long, value_name = "HOST:PORT,...", value_parser = servers)]
    zookeeper: String,
    /// Below which path the entries are
    #[arg(long, value_name = "PATH", default_value = "/katakv", value_parser = root)]
    root: String,
    /// The directory with a client's credentials, for a cluster that uses TLS [default: that of the file]
    #[arg(long, value_name = "DIR")]
    credentials: Option<PathBuf>,
}

fn servers(text: &str) -> Result<String, &'static str> {
    let is_server = |server: &str| {
        server
            .rsplit_once(':')
            .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
    };
    let servers = Vec::from_iter(text.split(',').map(str::trim));
    servers
        .iter()
        .copied()
        .all(is_server)
        .then(|| servers.join(","))
        .ok_or("each server is HOST:PORT. A path goes into --root")
}

fn root(text: &str) -> Result<String, &'static str> {
    let path = text.strip_suffix('/').unwrap_or(text);
    let is_name = |name: &str| !["", ".", ".."].contains(&name) && !name.contains(char::is_control);
    let is_path = text.starts_with('/') && path.split('/').skip(1).all(is_name);
    is_path
        .then(|| path.to_owned())
        .ok_or("it is an absolute path, such as /services/katakv")
}

/// What a part of the program last had to say. It does not say the same again and again.
#[derive(Default)]
struct Said(String);

impl Said {
    fn say(&mut self, line: impl Display) {
        let line = line.to_string();
        if line != self.0 {
            // If nobody reads it, the leaders are published all the same.
            let _ = std::io::stderr().write_all(format!("{line}\n").as_bytes());
            self.0 = line;
        }
    }
}

async fn prepare(args: Args) -> anyhow::Result<Registry> {
    let file = ConfigFile::load(&args.config).with_context(|| args.config.display().to_string())?;
    let credentials = args.credentials.or(file.security.credentials.clone());
    let credentials = credentials.map(Credentials::open).transpose()?;
    let options = ClientOptions {
        timeout: elections::ANSWER_TIMEOUT,
        ..ClientOptions::default()
    };
    let nodes = match file.nodes() {
        named if !named.addresses.is_empty() => named,
        _ => Nodes::find(&file.join, Some(file.cluster), credentials.clone(), options).await?,
    };
    let nodes = Cluster::new(nodes, options).with_credentials(credentials);
    let nodes = nodes.with_cluster_id(file.cluster).with_join(file.join);
    Ok(Registry {
        servers: args.zookeeper,
        root: args.root,
        cluster: file.cluster,
        nodes,
    })
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let registry = match prepare(Args::parse()).await {
        Ok(prepared) => prepared,
        Err(error) => {
            Said::default().say(format_args!("error: {error:#}"));
            return ExitCode::from(2);
        }
    };
    let (leaders, changes) = watch::channel(elections::Leaders::default());
    let (id, following, watching) = (registry.cluster, registry.nodes.clone(), registry.nodes.clone());
    tokio::spawn(async move { following.follow_layout().await });
    let watch = move |cluster, node| elections::watch(cluster, id, node, leaders.clone());
    tokio::spawn(async move { watching.for_each_node(watch).await });
    match registry.keep_current(changes).await {}
}
