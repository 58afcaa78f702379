//! Recovers a node's replicas from its data directory. `stopped.rs` validates the log and the store first,
//! and only then does this change any file.

use super::{Driver, OpenError, Output, Replicas, StoppedNode, survey, version_file};
use katakv_common::placement::Placement;
use katakv_common::wire::ClusterId;
use katakv_common::wire::limits::check_limits;
use katakv_core::data_dir::Survey;
use katakv_core::{Config, HardState, Limits, NodeId, Partition, REPLICAS};
use katakv_storage::disk::directory;
use katakv_storage::wal::{Identity, Wal, WalConfig, WalError};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// The configuration of the replicas of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DriverConfig {
    /// Its cluster.
    pub cluster: ClusterId,
    /// Which node it is.
    pub id: NodeId,
    /// Which nodes held which partition when the node was initialized.
    pub placement: Placement,
    /// The bounds of each replica.
    pub limits: Limits,
    /// How the log lays out its files.
    pub wal: WalConfig,
}

impl DriverConfig {
    #[doc(hidden)]
    pub fn check(&self) -> Result<(), OpenError> {
        if self.placement.nodes().all(|node| node != self.id) {
            return Err(OpenError::NoSuchNode(self.id));
        }
        Ok(check_limits(&self.limits)?)
    }

    /// The configuration of the node's replica of `partition`. The core needs three members that include this
    /// node, so for a partition that has moved here, the node replaces the last of the initial members. That
    /// is only a placeholder: the replica learns the real members from its log before it may vote.
    pub(super) fn replica(&self, partition: Partition) -> Config {
        let mut members = self.placement.replicas(partition);
        if !members.contains(&self.id) {
            members[REPLICAS - 1] = self.id;
        }
        Config::new(self.id, members, self.limits)
    }

    /// The partitions that the node holds at first, in order.
    pub fn partitions(&self) -> impl Iterator<Item = Partition> + use<> {
        self.placement.partitions_of(self.id)
    }

    /// The identity that the node's log and store have.
    pub fn identity(&self) -> Identity {
        let mut identity = [0; 16];
        identity[..8].copy_from_slice(&self.cluster.0.to_be_bytes());
        identity[8..12].copy_from_slice(&self.placement.checksum().to_be_bytes());
        identity[15] = self.id.0;
        Identity(identity)
    }
}

impl Driver {
    /// Opens the node in `dir`: the log in `wal`, the store in `store`. Appends to `outputs` the timers to arm.
    /// If `dir` is vacant, this creates a new node. A directory that has lost its log or its store is refused.
    ///
    /// The caller appends to the returned log what [`Output::Append`] says.
    ///
    /// # Errors
    /// [`OpenError`]. The whole log is read and valid before the store is opened. It is not changed before
    /// both agree.
    pub fn open(
        dir: &Path,
        config: DriverConfig,
        outputs: &mut Vec<Output>,
    ) -> Result<(Driver, Wal), OpenError> {
        Driver::open_surveyed(dir, &survey::of(dir)?, config, outputs)
    }

    /// As [`Driver::open`], for a caller that has already surveyed `dir`. `Survey::default()` stands for a
    /// vacant directory, so with that, a missing log or store is created.
    #[doc(hidden)]
    pub fn open_surveyed(
        dir: &Path,
        survey: &Survey,
        config: DriverConfig,
        outputs: &mut Vec<Output>,
    ) -> Result<(Driver, Wal), OpenError> {
        config.check()?;
        version_file::read(dir)?;
        directory::create(dir).map_err(OpenError::directory(dir))?;

        let stopped = StoppedNode::read_as(dir, survey, config).map_err(|error| name_owner(dir, error))?;
        let (stores, partitions) = stopped.open_store(&dir.join("store"))?;
        stopped.check_replicas(&stores, &partitions)?;
        stores.accept()?;

        // A torn tail is cut only now, because the store might have shown that the torn records had been
        // synced. The repair also syncs the log, which must happen before the store installs a snapshot.
        let (wal, report) = stopped.scanned.repair()?;

        let mut nodes = Replicas::default();
        let mut unused = BTreeMap::new();
        let mut effects = Vec::new();
        for ((partition, recovery), store) in Partition::all().zip(stopped.log.recoveries).zip(partitions) {
            // A partition that has moved here begins with a record that makes its replica a learner.
            let has_joined = recovery.state().0 != HardState::default();
            if !config.placement.holds(config.id, partition) && !has_joined {
                unused.insert(partition, store);
                continue;
            }
            let node = recovery.finish(config.replica(partition), store, &mut effects);
            let node = node.map_err(OpenError::recover(dir, partition))?;
            let effects = effects.drain(..);
            outputs.extend(effects.map(|effect| Output::new(partition, effect, &stores)));
            nodes.insert(partition, node);
        }

        // Every snapshot that the log names is installed now. The store records which generation of rows holds
        // the data of each partition. Any other one is left from an interrupted transfer or removal.
        stores.clean(|partition, generation| {
            let store = nodes
                .get(partition)
                .map_or_else(|| &unused[&partition], |node| node.store());
            store.generation() == generation
        })?;
        tracing::info!(node = %config.id, records = report.last_lsn.0, dir = %dir.display(), "opened");
        let driver = Driver {
            config,
            nodes,
            unused,
            replicas_changed: 0,
            stores: Arc::new(stores),
            received: Default::default(),
            effects,
        };
        Ok((driver, wal))
    }
}

/// The node that an identity stands for: `n0 of cluster 0000000000000001`.
pub fn owner_of(Identity(bytes): Identity) -> String {
    let (cluster, node) = super::stopped::owner(bytes);
    format!("{node} of cluster {cluster}")
}

/// Says in words whose directory `dir` is, if the log has another identity than the configuration.
fn name_owner(dir: &Path, error: OpenError) -> OpenError {
    let OpenError::Wal(WalError::WrongIdentity { expected, found, .. }) = error else {
        return error;
    };
    let dir = dir.to_owned();
    if is_same_node(expected, found) {
        return OpenError::PlacementChanged { dir };
    }
    OpenError::OtherNode {
        dir,
        expected: owner_of(expected),
        found: owner_of(found),
    }
}

/// Whether two identities differ in the placement alone.
fn is_same_node(Identity(one): Identity, Identity(other): Identity) -> bool {
    one[..8] == other[..8] && one[12..] == other[12..]
}
