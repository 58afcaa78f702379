//! `dev`: a whole cluster on this machine.
//!
//! Each node is a process, so that it can be killed like a real one. The processes are children of this one
//! and end with it, however it ends. The data stays, and the next `dev` uses it again.

mod children;
mod cluster_file;
mod layout;
mod machine;

pub(crate) use children::Children;
pub(crate) use layout::{Layout, Options};

use super::shutdown;
use crate::cli::args::target::DEV_PORT;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use clap::value_parser;
use katakv_server::ops;
use katakv_wire::placement::NODES_MAX;
use std::convert::Infallible;
use std::ffi::OsString;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Run a cluster on this machine: three nodes and a router
///
/// The router listens at --port, the nodes at the next ports. The router has the two ports after these, too: one for
/// clients of Redis, and one for its status page. Data and logs are in --data: the next `dev` goes on with them; delete
/// the directory to start over. You may edit the file cluster.toml there. Ctrl-C stops everything.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  katakv dev
Then, in another shell:
  katakv put greeting hello --session s.txt
  katakv get greeting --session s.txt
  kill -9 PID         (of a node, as printed)
  katakv status")]
pub(crate) struct Args {
    /// The directory for data and logs
    #[arg(long, value_name = "DIR", default_value = "./katakv-data")]
    data: PathBuf,
    /// The router's port
    #[arg(
        long, value_name = "PORT", default_value_t = DEV_PORT,
        value_parser = value_parser!(u16).range(1..=PORT_MAX)
    )]
    port: u16,
    /// How many nodes: three to thirty. Each partition is on three of them
    #[arg(long, value_name = "N", default_value_t = 3)]
    nodes: u8,
    /// Record every event of the nodes in DIR, for `katakv-conformance validate`
    #[arg(long, value_name = "DIR")]
    record: Option<PathBuf>,
    /// Encrypt all connections, and make the credentials for it. They are in the directory `credentials` of
    /// --data. From then on this cluster always uses them
    #[arg(long)]
    tls: bool,
    /// Accept MULTI and MSET of Redis with keys of several partitions, as `redis.split_transactions` does. Caches need this
    #[arg(long)]
    split_transactions: bool,
}

/// The highest port for the router. The ports of up to thirty nodes, and two more, must fit after it.
pub(crate) const PORT_MAX: i64 = 65_535 - NODES_MAX as i64 - 2;

/// How often to check whether the children are running.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) async fn run(args: Args) -> Result<Code, CliError> {
    let stop = shutdown::requested_in_terminal()?;
    let options = Options {
        port: args.port,
        nodes: args.nodes,
        tls: args.tls,
        split_transactions: args.split_transactions,
    };
    let layout = Layout::prepare(args.data, options)?;
    machine::raise_open_files_limit();
    let mut children = Children::start(&layout, &recording_args(args.record.as_deref()))?;
    let data = layout.data.display();
    print::note(format_args!(
        "cluster {}, data and logs in {data}",
        layout.cluster
    ));
    children.summary_lines().for_each(print::note);
    let ready = async {
        wait_for_leaders(&layout).await;
        print_examples(&layout);
        std::future::pending::<Infallible>().await
    };
    let result = tokio::select! {
        () = stop => Ok(Code::Ok),
        () = children.watch() => Err(CliError::failed("all nodes and the router have ended; see their logs")),
        never = ready => match never {},
    };
    print::note("stopping");
    children.stop().await;
    print::note(format_args!("stopped; the data is kept in {data}"));
    print_still_running(&layout);
    result
}

/// Names the processes that were started again by hand: they are not children of this one.
fn print_still_running(layout: &Layout) {
    let nodes = layout.nodes.iter().enumerate();
    let nodes = nodes.map(|(id, address)| (format!("node{id}"), address));
    for (name, address) in nodes.chain([("router".to_owned(), &layout.router)]) {
        if TcpListener::bind(address).is_err() {
            print::note(format_args!(
                "{name} still runs at {address}, since it was started by hand. Stop it in its own shell"
            ));
        }
    }
}

/// Waits until every partition has a leader. There is no timeout: a cluster may need long to recover its
/// data.
pub(crate) async fn wait_for_leaders(layout: &Layout) {
    let client = layout.client();
    loop {
        let status = client.status().await.unwrap_or_default();
        if ops::status::partitions(&status).all(|partition| partition.leader.is_some()) {
            return;
        }
        tokio::time::sleep(POLL_INTERVAL / 10).await;
    }
}

fn print_examples(layout: &Layout) {
    let mut options = match layout.router.port() {
        DEV_PORT => String::new(),
        _ => format!(" --router {}", layout.router),
    };
    if let Some(credentials) = layout.credentials("write") {
        options += &format!(" --credentials {}", credentials.display());
    }
    let redis = layout.redis.port();
    // Pass the token in the environment. Other users of the machine can read a process's arguments, but not
    // its environment.
    let (token, tls) = match layout.credentials("write") {
        Some(credentials) => (
            format!("REDISCLI_AUTH=$(cat {}) ", credentials.join("token").display()),
            format!(" --tls --cacert {}", credentials.join("ca.pem").display()),
        ),
        None => Default::default(),
    };
    let scheme = if layout.admin.is_some() { "https" } else { "http" };
    let http = layout.http;
    print::note(format_args!(
        "ready. In another shell, try:
  katakv put greeting hello --session s.txt{options}
  katakv get greeting --session s.txt{options}
  katakv status{options}
  {token}redis-cli -p {redis}{tls} set greeting hello
In a browser: {scheme}://{http}/ shows the cluster.
Ctrl-C stops everything."
    ));
}

/// The arguments with which nodes record into `dir`, if there is one.
pub(crate) fn recording_args(dir: Option<&Path>) -> Vec<OsString> {
    dir.map_or_else(Vec::new, |dir| vec!["--record".into(), dir.into()])
}
