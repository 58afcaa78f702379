//! `katakv-convert`: makes data directories of today from those of commit 03a69246. It is a program of its own,
//! because it needs the storage engine of that commit.
//!
//! ```text
//!   old directories --> the most complete replica --> a backup, with the keys --> new directories
//!   (old_node.rs)       of each partition, with its   in the partitions of today
//!                       whole log applied (elect.rs)
//! ```
//!
//! The new history begins at epoch 1000, or after the last old epoch, so the fate of an old entry is
//! `truncated`. Rolled-back operations stay in quarantine. One that fits no partition goes to
//! `lost-operations.txt`. Old event logs and text traces need the tools of that commit, which
//! `conformance/releases/build 03a69246` builds.

mod elect;
mod old_node;
mod quarantine;

use anyhow::{Context, ensure};
use clap::Parser;
use katakv_core::{Limits, Partition};
use katakv_node::driver::DriverConfig;
use katakv_server::config::ConfigFile;
use katakv_server::ops::backup;
use katakv_storage::store::Stores;
use katakv_storage::wal::{Identity, WalConfig};
use katakv_wire::placement::Placement;
use katakv_wire::wire::ClusterId;
use old_node::OldNode;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::fs::{self, DirBuilder, File};
use std::io::Write;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Convert the data directories of a KataKV cluster from before 0.1.0
///
/// Stop all nodes, and bring their directories to one machine: keys belong to other partitions today, so the nodes are
/// converted together. The old directories stay as they are. Keys keep their values, versions and deadlines.
///
/// If the command is interrupted, run it again. It needs free space for all old stores, and for five more copies of
/// the data.
#[derive(Debug, Parser)]
#[command(
    version,
    after_help = "\
Example:
  katakv-convert old/node0 old/node1 old/node2 --into new --cluster 0000000000000002
  katakv serve --config cluster.toml --cluster 0000000000000002 --id 0 --data new/node0

Exit codes:
  0  converted
  1  not converted; nothing was changed
  2  wrong usage"
)]
struct Args {
    /// The data directories of the nodes, in any order. Each partition needs two of its three replicas
    #[arg(value_name = "DIR", required = true)]
    old: Vec<PathBuf>,
    /// The directory for the new ones: node0, node1, ... It must not exist yet
    #[arg(long, value_name = "DIR")]
    into: PathBuf,
    /// The new cluster's id, in hexadecimal. It must differ from the old one, so that old sessions are refused
    #[arg(long, value_name = "HEX")]
    cluster: ClusterId,
    /// The cluster's configuration. With more than three nodes, it says which node holds which partition
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

/// In the unfinished directory: what the conversion needs on its way.
const WORK: &str = "work";

fn main() -> ExitCode {
    match convert(&Args::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            note(format_args!("katakv-convert: {error:#}"));
            ExitCode::FAILURE
        }
    }
}

fn convert(args: &Args) -> anyhow::Result<()> {
    let into = std::path::absolute(&args.into)?;
    ensure!(
        !into.exists(),
        "{} exists already. If an earlier run has made it, it is complete. Otherwise choose another directory",
        into.display()
    );
    let placement = match &args.config {
        Some(file) => {
            ConfigFile::load(file)
                .with_context(|| file.display().to_string())?
                .nodes()
                .placement
        }
        None => Placement::THREE_NODES,
    };
    let mut nodes = Vec::new();
    for dir in &args.old {
        let is_inside = dir.canonicalize().is_ok_and(|old| into.starts_with(old));
        ensure!(
            !is_inside,
            "--into is inside {}, which must stay as it is",
            dir.display()
        );
        nodes.push(OldNode::read(dir, &placement).with_context(|| dir.display().to_string())?);
    }
    let old_cluster = check_nodes(&nodes, args.cluster)?;

    let unfinished = begin(&into)?;
    let work = unfinished.join(WORK);
    let (stores, partitions) = Stores::open(&work.join("store"), Identity([0; 16]))?;
    for node in &mut nodes {
        note(format_args!("reading the store of {}", node.id));
        node.open_copy_of_store(&work.join(node.id.to_string()))?;
    }
    let (mut newest, mut lost) = (Default::default(), Vec::new());
    for (partition, store) in Partition::all().zip(partitions) {
        let elected = elect::replay(partition, &mut nodes, &placement, (&stores, store))?;
        note(format_args!(
            "{partition}: taken from {}, up to {}",
            elected.node, elected.last
        ));
        newest = elected.epoch.max(newest);
        lost.extend(elected.lost);
    }
    note("dividing the keys among the partitions of today");
    let snapshots = Partition::all().map(|partition| elect::items(stores.snapshot(partition)));
    backup::repartition(old_cluster, newest, snapshots, &work.join("backup"))?;
    drop(stores);

    let lost = quarantine::Divided::new(lost);
    for id in placement.nodes() {
        note(format_args!("writing and checking {id}"));
        let config = DriverConfig {
            cluster: args.cluster,
            id,
            placement,
            limits: Limits::default(),
            wal: WalConfig::default(),
        };
        let data = unfinished.join(format!("node{}", id.0));
        backup::restore(&work.join("backup"), &data, config)?;
        lost.store(&data, config)?;
    }
    lost.write_rest(&unfinished)?;
    // Closes the copies of their stores.
    drop(nodes);
    fs::remove_dir_all(work)?;
    File::open(&unfinished)?.sync_all()?;
    fs::rename(&unfinished, &into)?;
    File::open(into.parent().unwrap_or(&into))?.sync_all()?;
    note(format_args!(
        "converted. Move each directory in {} to its machine, and serve it with --cluster {}. A directory that was \
         copied needs --moved at its first start",
        into.display(),
        args.cluster
    ));
    Ok(())
}

/// Checks that they are different nodes of one cluster, and returns its id.
fn check_nodes(nodes: &[OldNode], new: ClusterId) -> anyhow::Result<ClusterId> {
    let (old, mut ids) = (nodes[0].cluster, BTreeSet::new());
    for OldNode { cluster, id, .. } in nodes {
        ensure!(
            *cluster == old,
            "the directories belong to two clusters: {old} and {cluster}"
        );
        ensure!(
            ids.insert(id),
            "two of the directories belong to {id}. Name each node once"
        );
    }
    ensure!(
        old != new,
        "{old} is the id of the old cluster. Choose a new --cluster"
    );
    Ok(old)
}

/// Makes the directory that will be renamed to `into`, in place of what an interrupted run has left.
fn begin(into: &Path) -> anyhow::Result<PathBuf> {
    let mut name = into.file_name().context("--into needs a name")?.to_owned();
    name.push(".converting");
    let unfinished = into.with_file_name(name);
    let cannot = || format!("cannot create {}", unfinished.display());
    if unfinished.exists() {
        fs::remove_dir_all(&unfinished).with_context(cannot)?;
    }
    let created = DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(unfinished.join(WORK));
    created.with_context(cannot)?;
    Ok(unfinished)
}

fn note(line: impl Display) {
    // The conversion goes on if nobody reads it.
    let _ = writeln!(std::io::stderr(), "{line}");
}
