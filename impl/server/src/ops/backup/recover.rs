//! Makes a backup from the disks of stopped nodes, when too few are left for a majority.
//!
//! For each partition it takes the log that the core chooses (`salvage`), and applies all of it. The store's engine
//! changes its files when it opens them, so that happens in a copy.

use super::create::Unfinished;
use super::files::Writer;
use super::{BackupError, Manifest, PartitionManifest, histories};
use katakv_common::placement::Layout;
use katakv_core::{
    AckLevel, EntryId, EpochHistory, Log, NodeId, Partition, Recovery, Store, Survivor, salvage,
};
use katakv_node::driver::data_dir::may_be_set_aside;
use katakv_node::driver::replica_log::ReplicaLog;
use katakv_node::driver::{OpenError, StoppedNode, layout_file, owner_of};
use katakv_storage::disk::{Depth, directory};
use katakv_storage::store::{PartitionStore, StoreError, Stores};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, fs, io};

const PAGE_BYTES: usize = 256 << 10;

/// Why no backup was made.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "each message explains its fields")]
pub enum RecoverError {
    /// A node's directory cannot be read.
    #[error(transparent)]
    Node(#[from] OpenError),
    /// The backup cannot be written.
    #[error(transparent)]
    Backup(#[from] BackupError),
    #[error("name the data directory of at least one node")]
    NoNode,
    #[error("the directories are those of {one} and of {other}. Name different nodes of one cluster")]
    Mixed { one: String, other: String },
    #[error("{} is in the data directory, which is to stay as it is. Put the backup somewhere else", .0.display())]
    Inside(PathBuf),
    /// The directories of each history, in words.
    #[error(
        "the directories are of {} histories, one a line:\n  {}\nName the directories of one history. Each history can go into a \
         backup of its own",
        .0.len(),
        .0.join("\n  ")
    )]
    Histories(Vec<String>),
}

/// What the backup of a partition may lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Missing {
    /// It is from a majority: only writes that a failover may lose, too.
    AtLevelLeader,
    /// It is from one voter: writes that were not acknowledged at `all`. Its disk cannot show whether it was replaced
    /// while it was away; then any later write is missing.
    AtLevelQuorum,
    /// It is from a replica that was being rebuilt, or was replaced.
    AtAnyLevel,
}

/// Where the backup of a partition is from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Source {
    /// Whose log it has.
    pub node: NodeId,
    /// Up to here the log is known to be committed, so nothing is missing.
    pub committed: EntryId,
    /// What may be missing after that.
    pub missing: Missing,
}

/// The backup of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recovered {
    /// What it holds.
    pub manifest: PartitionManifest,
    /// `None` if none of the nodes has an entry of it.
    pub source: Option<Source>,
}

impl fmt::Display for Recovered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let PartitionManifest {
            partition,
            last,
            items,
            ..
        } = self.manifest;
        let Some(Source {
            node,
            committed,
            missing,
        }) = self.source
        else {
            return write!(
                f,
                "{partition}  EMPTY: none of these nodes has an entry of it, so all that it had is missing"
            );
        };
        let levels = match missing {
            Missing::AtLevelLeader => "level leader",
            Missing::AtLevelQuorum => "levels leader and quorum",
            Missing::AtAnyLevel => "all levels, since the node was being rebuilt or replaced,",
        };
        write!(
            f,
            "{partition}  {items} items, the log of {node} up to {last}; writes at {levels} after {committed} may be missing"
        )?;
        match missing {
            Missing::AtLevelQuorum => {
                write!(f, ", and at level all if {node} was replaced while it was away")
            }
            _ => Ok(()),
        }
    }
}

/// Writes a backup with everything in the logs and stores of stopped `nodes` into `dir`, which must be empty or not
/// exist. It changes nothing of the nodes. While it runs, `dir` needs room for a copy of their stores, too. `done` gets
/// each partition, but the backup is there only when this returns.
///
/// # Errors
/// [`RecoverError`]. Then nothing of the backup is left in `dir`.
pub fn recover(nodes: &[PathBuf], dir: &Path, done: impl FnMut(Recovered)) -> Result<Manifest, RecoverError> {
    let mut stopped: Vec<(StoppedNode, &Path)> = Vec::new();
    for data in nodes {
        let is_data = |ancestor: &Path| {
            directory::exists(ancestor) && directory::resolved(ancestor) == directory::resolved(data)
        };
        if std::path::absolute(dir)
            .map_err(BackupError::io("find", dir))?
            .ancestors()
            .any(is_data)
        {
            return Err(RecoverError::Inside(dir.to_owned()));
        }
        let node = StoppedNode::read(data)?;
        let (cluster, id) = node.owner();
        let are_both_current = |other: &Path| !may_be_set_aside(data) && !may_be_set_aside(other);
        if let Some((other, _)) = stopped.iter().find(|(other, path)| {
            other.owner().0 != cluster || (other.owner().1 == id && are_both_current(path))
        }) {
            let [one, other] = [other, &node].map(|node| owner_of(node.identity()));
            return Err(RecoverError::Mixed { one, other });
        }
        if let Some((other, _)) = stopped
            .iter()
            .find(|(other, _)| other.has_other_placement_than(&node))
        {
            let one = owner_of(other.identity());
            let other = format!("{} under another placement", owner_of(node.identity()));
            return Err(RecoverError::Mixed { one, other });
        }
        stopped.push((node, data));
    }
    let (cluster, _) = stopped.first().ok_or(RecoverError::NoNode)?.0.owner();
    histories::check(&stopped)?;
    let unfinished = Unfinished::claim(dir)?;
    let copies = dir.join("stores.unfinished");
    let partitions = write(&mut stopped, &copies, dir, done);
    let removed = directory::remove(&copies).map_err(BackupError::io("remove", &copies));
    let partitions = partitions?;
    removed?;
    Ok(unfinished.finish(Manifest { cluster, partitions })?)
}

/// One node's log of a partition, and the copy of its store.
struct Replica {
    node: NodeId,
    partition: Partition,
    log: Recovery<ReplicaLog>,
    store: PartitionStore,
    stores: Arc<Stores>,
    data: PathBuf,
}

impl Replica {
    fn survivor(&self, layouts: &[Layout]) -> Survivor {
        let (hard, log) = self.log.state();
        let mut survivor = Survivor::of(self.node, hard, log);
        let heard = layouts
            .iter()
            .map(|layout| (layout.changed_at(self.partition), layout.members(self.partition)));
        survivor.heard = heard.max();
        survivor.is_set_aside = may_be_set_aside(&self.data);
        survivor
    }
}

fn write(
    nodes: &mut [(StoppedNode, &Path)],
    copies: &Path,
    dir: &Path,
    mut done: impl FnMut(Recovered),
) -> Result<Vec<PartitionManifest>, RecoverError> {
    let (mut replicas, mut layouts) = (Vec::new(), Vec::new());
    for (place, (stopped, data)) in nodes.iter_mut().enumerate() {
        // A damaged file is no reason to leave the data behind.
        layouts.extend(layout_file::read(data).ok().flatten().map(|saved| saved.layout));
        let (store, node) = (data.join("store"), stopped.owner().1);
        let copy = copies.join(place.to_string());
        Stores::check_files(&store, Depth::Contents).map_err(OpenError::from)?;
        copy_all(&store, &copy).map_err(BackupError::io("copy", &store))?;
        let (stores, partitions) = stopped.open_store(&copy)?;
        stopped.check_replicas(&stores, &partitions)?;
        let stores = Arc::new(stores);
        replicas.extend(
            stopped
                .take_replicas(partitions)
                .into_iter()
                .map(|(partition, log, store)| Replica {
                    node,
                    partition,
                    log,
                    store,
                    stores: Arc::clone(&stores),
                    data: data.to_owned(),
                }),
        );
    }
    let write = |partition| {
        let own = replicas
            .extract_if(.., |replica| replica.partition == partition)
            .collect();
        let recovered = write_partition(partition, own, &layouts, dir)?;
        done(recovered);
        Ok(recovered.manifest)
    };
    Partition::all().map(write).collect()
}

fn write_partition(
    partition: Partition,
    replicas: Vec<Replica>,
    layouts: &[Layout],
    dir: &Path,
) -> Result<Recovered, RecoverError> {
    let Some(kept) = salvage(&Vec::from_iter(
        replicas.iter().map(|replica| replica.survivor(layouts)),
    )) else {
        let manifest = Writer::create(dir, partition, EpochHistory::default())?.finish()?;
        return Ok(Recovered {
            manifest,
            source: None,
        });
    };
    let winner = replicas.into_iter().nth(kept.place);
    let winner = winner.expect("it is one of them");
    let (node, committed) = (winner.node, winner.store.applied());
    let missing = match kept.has_writes_at {
        Some(AckLevel::All) => Missing::AtLevelQuorum,
        Some(_) => Missing::AtLevelLeader,
        None => Missing::AtAnyLevel,
    };
    let (_, log) = winner.log.state();
    let history = log.epoch_history(log.last().index).with_group(None);
    let mut writer = Writer::create(dir, partition, history)?;
    winner.log.apply_all(winner.store).expect("log and store agree");
    let snapshot = winner.stores.snapshot(partition);
    for page in snapshot.pages(None, PAGE_BYTES) {
        writer.page(&snapshot.passed_on(page).map_err(failed)?.items)?;
    }
    let source = Some(Source {
        node,
        committed,
        missing,
    });
    Ok(Recovered {
        manifest: writer.finish()?,
        source,
    })
}

fn failed(error: Arc<StoreError>) -> RecoverError {
    OpenError::from(error).into()
}

fn copy_all(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        match (from.join(&name), to.join(&name)) {
            (from, to) if from.is_dir() => copy_all(&from, &to)?,
            // Not `fs::copy`: the original may be read-only, and the copy must not be.
            (from, to) => drop(io::copy(
                &mut fs::File::open(from)?,
                &mut fs::File::create_new(to)?,
            )?),
        }
    }
    Ok(())
}
