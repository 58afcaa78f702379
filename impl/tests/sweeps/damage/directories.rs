//! The undamaged directories: each kind of node at each stage of its life, and the samples of the releases.

use super::follower::{Follower, Keys};
use katakv::client::ClusterId;
use katakv::placement::{Layout, Nodes, Placement};
use katakv_core::{Limits, NodeId, Partition};
use katakv_node::driver::{Driver, DriverConfig, InitOptions, layout_file};
use katakv_server::ops::backup;
use katakv_storage::wal::WalConfig;
use katakv_testkit::samples::{CLUSTER, RELEASES, Samples};
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tempfile::TempDir;

/// Small, so that a few dozen writes fill several segments.
const SEGMENT_BYTES: u64 = 4096;

/// How a data directory was created.
#[derive(Clone, Copy, Debug)]
pub enum Kind {
    Original,
    Added,
    Rebuilt,
    Restored,
}

/// The data directory of a stopped node.
pub struct Directory {
    pub name: String,
    pub config: DriverConfig,
    /// The committed keys and values. `None` for a release's sample directory, whose keys other tests check.
    pub keys: Option<Keys>,
    /// A copy of the store from before the node's first start.
    pub first_store: Option<Arc<TempDir>>,
    parent: TempDir,
}

impl Directory {
    fn unused(name: String, config: DriverConfig) -> Directory {
        Directory {
            name,
            config,
            keys: None,
            first_store: None,
            parent: tempfile::tempdir().unwrap(),
        }
    }

    pub fn path(&self) -> PathBuf {
        self.parent.path().join("node")
    }

    /// A copy from which the node may start, as with `--moved`.
    pub fn copy(&self) -> Directory {
        let copy = Directory {
            keys: self.keys.clone(),
            first_store: self.first_store.clone(),
            ..Directory::unused(self.name.clone(), self.config)
        };
        replace_folder(&copy.path(), &self.path());
        Driver::accept_moved(&copy.path()).unwrap();
        copy
    }

    /// Starts the node, gives it `work`, and stops it.
    pub fn run(&mut self, work: impl FnOnce(&mut Follower)) {
        let mut node = Follower::start(&self.path(), self.config).unwrap();
        node.keys = self.keys.take().unwrap();
        work(&mut node);
        self.keys = Some(node.stop());
    }

    /// Commits writes, and crashes before the store has flushed them.
    fn write_without_flush(&mut self) {
        let before = self.copy();
        self.run(|node| node.write(6));
        replace_folder(&self.path().join("store"), &before.path().join("store"));
    }
}

/// Makes `folder` a copy of `original`.
pub fn replace_folder(folder: &Path, original: &Path) {
    if folder.exists() {
        fs::remove_dir_all(folder).unwrap();
    }
    fs::create_dir(folder).unwrap();
    for entry in fs::read_dir(original).unwrap().map(Result::unwrap) {
        let copy = folder.join(entry.file_name());
        if entry.path().is_dir() {
            replace_folder(&copy, &entry.path());
        } else {
            fs::copy(entry.path(), copy).unwrap();
        }
    }
}

fn config(cluster: ClusterId, id: u8, placement: Placement, wal: WalConfig) -> DriverConfig {
    DriverConfig {
        cluster,
        id: NodeId(id),
        placement,
        limits: Limits::default(),
        wal,
    }
}

/// Five nodes. n2 holds the first five partitions, and n4 was added and holds none.
fn layout() -> Layout {
    let address = |port| SocketAddr::from(([127, 0, 0, 1], port)).into();
    let replicas = Vec::from_iter(Partition::all().map(|partition| vec![0, 1, 2 + partition.0 / 5]));
    let mut nodes = Nodes::new((1..=4).map(address).collect(), Some(&replicas)).unwrap();
    nodes.addresses.push(address(5));
    Layout::of(&nodes)
}

/// Creates a directory of the given kind, whose node has not started yet.
pub fn make(kind: Kind) -> Directory {
    let id = if let Kind::Added = kind { 4 } else { 2 };
    let wal = WalConfig {
        segment_bytes: SEGMENT_BYTES,
    };
    let config = config(CLUSTER, id, layout().placement(), wal);
    let mut directory = Directory::unused(format!("{kind:?}"), config);
    directory.keys = Some(Keys::new());
    let path = directory.path();
    match kind {
        Kind::Original => Driver::init(&path, config).unwrap(),
        Kind::Added => {
            let options = InitOptions {
                layout: Some(layout()),
                ..InitOptions::default()
            };
            Driver::init_with(&path, config, options).unwrap()
        }
        Kind::Rebuilt => drop(Driver::rebuild(&path, config, 5).unwrap()),
        Kind::Restored => {
            let mut saved = make(Kind::Original);
            saved.run(|node| node.write(3));
            let backup = saved.path().with_file_name("backup");
            backup::recover(&[saved.path()], &backup, drop).unwrap();
            backup::restore_with(&backup, &path, config, false).unwrap();
            directory.keys = saved.keys;
        }
    }
    let first_store = tempfile::tempdir().unwrap();
    replace_folder(first_store.path(), &path.join("store"));
    directory.first_store = Some(first_store.into());
    directory
}

/// One node's directory after each stage of its life.
pub fn life_of(kind: Kind) -> Vec<Directory> {
    let [first, second, third] = [7, 8, 9].map(Partition);
    let mut directory = make(kind);
    let mut stages = Vec::new();
    let mut stage = |name: &str, change: &dyn Fn(&mut Directory)| {
        change(&mut directory);
        directory.name = format!("{kind:?}, {name}");
        stages.push(directory.copy());
    };
    stage("before its first start", &|_| {});
    stage(
        "with partitions that have moved in, and unflushed writes",
        &|dir| {
            dir.run(|node| {
                [first, second, third]
                    .into_iter()
                    .for_each(|partition| node.join(partition))
            });
            dir.write_without_flush();
        },
    );
    stage("with snapshots that are not installed yet", &|dir| {
        dir.run(|node| {
            node.receive_snapshot(first, 5);
            node.receive_snapshot(second, 0);
        });
    });
    stage("after snapshots", &|dir| dir.run(|node| node.write(2)));
    stage("after a partition has moved away", &|dir| {
        dir.run(|node| node.remove_replica(third))
    });
    stage("after a checkpoint", &|dir| dir.run(Follower::checkpoint));
    stage(
        "with unflushed writes after a checkpoint",
        &Directory::write_without_flush,
    );
    stages
}

/// Two sample directories from each release since 0.1.0: a rebuilt node that was killed, and an added node.
pub fn of_releases() -> impl Iterator<Item = Directory> {
    RELEASES[1..].iter().flat_map(|release| {
        let samples = Samples::of(release);
        [("node2", 2), ("moved/node3", 3)]
            .into_iter()
            .filter_map(move |(name, id)| {
                let sample = Some(samples.path(name)).filter(|sample| sample.exists())?;
                let saved = layout_file::read(&sample).unwrap();
                let placement = saved.map_or(Placement::THREE_NODES, |saved| saved.initialized_under);
                let config = config(CLUSTER, id, placement, WalConfig::default());
                let directory = Directory::unused(format!("{name} of {release}"), config);
                fs::rename(sample, directory.path()).unwrap();
                Some(directory)
            })
    })
}
