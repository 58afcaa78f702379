//! Nodes that are started for a run.

use super::Args;
use crate::cli::exit::CliError;
use crate::cli::print;
use crate::cli::process::dev::{self, Children, Layout, wait_for_leaders};
use katakv_wire::wire::PartitionStatus;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// How often the nodes are asked for their status.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A running cluster. Dropping it kills its processes, and deletes its data.
pub(super) struct LocalCluster<'a> {
    pub(super) children: Children,
    pub(super) layout: Layout,
    args: &'a Args,
    _dir: TemporaryDir,
}

impl LocalCluster<'_> {
    /// Starts a cluster of `nodes` nodes, and waits until every partition has a leader.
    pub(super) async fn start(args: &Args, nodes: u8) -> Result<LocalCluster<'_>, CliError> {
        let dir = TemporaryDir::create(&args.data)?;
        let options = dev::Options {
            port: args.port,
            nodes,
            tls: args.tls,
            split_transactions: false,
        };
        let layout = Layout::prepare(dir.path().to_owned(), options)?;
        let mut children = Children::start(&layout, &args.node_options())?;
        children.unless_one_ends(wait_for_leaders(&layout)).await?;
        Ok(LocalCluster {
            children,
            layout,
            args,
            _dir: dir,
        })
    }

    /// Like `start`, for a measurement that takes only one cluster size. Fails if `--nodes` lists several.
    pub(super) async fn start_one(args: &Args) -> Result<LocalCluster<'_>, CliError> {
        match args.nodes[..] {
            [nodes] => LocalCluster::start(args, nodes).await,
            _ => Err(CliError::usage(
                "--restart and --pairs measure one cluster: give --nodes one number",
            )),
        }
    }

    /// Kills all nodes and starts them again. Returns how long they need until every replica serves again.
    pub(super) async fn kill_and_restart(&mut self) -> Result<Duration, CliError> {
        self.children.kill();
        let began = Instant::now();
        self.children = Children::start(&self.layout, &self.args.node_options())?;
        self.wait_for_replicas().await?;
        Ok(began.elapsed())
    }

    /// Waits until every node answers, and each of its replicas is a voter that knows its leader.
    pub(super) async fn wait_for_replicas(&mut self) -> Result<(), CliError> {
        self.children
            .unless_one_ends(wait_until_all_serve(&self.layout))
            .await
    }
}

async fn wait_until_all_serve(layout: &Layout) {
    let client = layout.client();
    let serves = |replica: &PartitionStatus| replica.leader.is_some() && replica.counts();
    loop {
        let nodes = client.status().await.unwrap_or_default().nodes;
        let serving = nodes
            .iter()
            .flatten()
            .filter(|node| node.partitions.iter().all(serves));
        if serving.count() == layout.nodes.len() {
            return;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// A directory that is deleted when this value is dropped.
pub(super) struct TemporaryDir(PathBuf);

impl TemporaryDir {
    pub(super) fn create(path: &Path) -> Result<TemporaryDir, CliError> {
        let failed = |error| {
            let path = path.display();
            CliError::failed(format!(
                "cannot create {path}: {error}. It must not exist: choose another --data"
            ))
        };
        std::fs::create_dir(path).map_err(failed)?;
        Ok(TemporaryDir(path.to_owned()))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for TemporaryDir {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.0) {
            print::note(format_args!("cannot delete {}: {error}", self.0.display()));
        }
    }
}
