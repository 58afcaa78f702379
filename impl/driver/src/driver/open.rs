//! Opens a node: recovers its replicas from the write-ahead log and the store in its data directory.
//!
//! Recovery first validates the log and the store, and checks them against each other (see `stopped.rs`).
//! Only then does it repair or delete anything, so a directory that fails validation keeps all its data.

use super::{Driver, OpenError, Output, Replicas, StoppedNode, survey, version_file};
use katakv_core::{Config, HardState, Limits, NodeId, Partition, REPLICAS};
use katakv_policy::data_dir::Survey;
use katakv_storage::disk::directory;
use katakv_storage::wal::{Identity, Wal, WalConfig, WalError};
use katakv_wire::placement::Placement;
use katakv_wire::wire::ClusterId;
use katakv_wire::wire::limits::check_limits;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// The configuration of the replicas of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DriverConfig {
    /// The cluster that the node belongs to.
    pub cluster: ClusterId,
    /// The node's id in that cluster.
    pub id: NodeId,
    /// Which nodes held which partition when the node was initialized.
    pub placement: Placement,
    /// The protocol limits that apply to each replica.
    pub limits: Limits,
    /// How the log lays out its files.
    pub wal: WalConfig,
}

impl DriverConfig {
    /// Checks that the placement includes this node, and that the limits are valid.
    pub fn check(&self) -> Result<(), OpenError> {
        if self.placement.nodes().all(|node| node != self.id) {
            return Err(OpenError::NoSuchNode(self.id));
        }
        Ok(check_limits(&self.limits)?)
    }

    /// Returns the core's configuration for this node's replica of `partition`.
    ///
    /// The core requires three members, including this node. If the partition moved here later, this node is
    /// not an initial member, so it takes the place of the last one. The resulting list is only a
    /// placeholder: the replica learns the real members from its log before it may vote.
    pub(super) fn replica_config(&self, partition: Partition) -> Config {
        let mut members = self.placement.replicas(partition);
        if !members.contains(&self.id) {
            members[REPLICAS - 1] = self.id;
        }
        Config::new(self.id, members, self.limits)
    }

    /// The partitions that the initial placement assigns to this node, in ascending order.
    pub fn partitions(&self) -> impl Iterator<Item = Partition> + use<> {
        self.placement.partitions_of(self.id)
    }

    /// The identity that is written into the node's log and store, so that no other node opens them by
    /// mistake. It consists of the cluster id, the checksum of the initial placement, and the node id.
    pub fn identity(&self) -> Identity {
        let mut identity = [0; 16];
        identity[..8].copy_from_slice(&self.cluster.0.to_be_bytes());
        identity[8..12].copy_from_slice(&self.placement.checksum().to_be_bytes());
        identity[15] = self.id.0;
        Identity(identity)
    }
}

impl Driver {
    /// Recovers the node from its log in `dir/wal` and its store in `dir/store`. Creates a new node if `dir`
    /// is empty or does not exist.
    ///
    /// Returns the driver and the open log. The caller must arm the timers that are pushed to `outputs`, and
    /// from then on append the record of each [`Output::Append`] to the log.
    ///
    /// # Errors
    /// Returns an [`OpenError`] if `config` is invalid, if a file cannot be read or written, or if the log or
    /// the store is lost, is damaged, belongs to another node, or contradicts the other. The log is left
    /// unchanged unless both pass validation.
    pub fn open(
        dir: &Path,
        config: DriverConfig,
        outputs: &mut Vec<Output>,
    ) -> Result<(Driver, Wal), OpenError> {
        Driver::open_surveyed(dir, &survey::of(dir)?, config, outputs)
    }

    /// Like [`Driver::open`], for a caller that already has a `survey` of the files in `dir`. Passing
    /// `Survey::default()` treats `dir` as new: a missing log or store is created, and not reported as lost.
    pub fn open_surveyed(
        dir: &Path,
        survey: &Survey,
        config: DriverConfig,
        outputs: &mut Vec<Output>,
    ) -> Result<(Driver, Wal), OpenError> {
        config.check()?;
        // Refuse a directory that a later release has upgraded to a version that this program cannot read.
        version_file::read(dir)?;
        directory::create(dir).map_err(OpenError::directory(dir))?;

        // Read the whole log, open the store, and check that the two agree. Accepting the store then deletes
        // the leftover files of a crash.
        let stopped =
            StoppedNode::read_as(dir, survey, config).map_err(|error| explain_wrong_identity(dir, error))?;
        let (stores, partitions) = stopped.open_store(&dir.join("store"))?;
        stopped.check_replicas(&stores, &partitions)?;
        stopped.check_end_of_log()?;
        stores.accept()?;

        // Truncate the log's torn tail, the incomplete write that a crash may leave. This must follow the
        // check above: if the store has applied entries from that tail, they were synced and later damaged,
        // and truncating would destroy the remains of committed writes.
        //
        // The repair also syncs the log, before `recovery.finish` may install a snapshot. Otherwise a power
        // failure could lose the snapshot's log record, and leave the store ahead of the log.
        let (wal, report) = stopped.scanned.repair()?;

        // Recover a replica for each partition that the node holds. Keep the empty stores of the other
        // partitions, which may move here later.
        let mut nodes = Replicas::default();
        let mut unused = BTreeMap::new();
        let mut effects = Vec::new();
        for ((partition, recovery), store) in Partition::all().zip(stopped.log.recoveries).zip(partitions) {
            // The initial placement omits partitions that moved here later. Their hard state reveals them,
            // because a joining replica first persists that it is a learner.
            let has_joined = recovery.state().0 != HardState::default();
            if !config.placement.holds(config.id, partition) && !has_joined {
                unused.insert(partition, store);
                continue;
            }
            let node = recovery.finish(config.replica_config(partition), store, &mut effects);
            let node = node.map_err(OpenError::recover(dir, partition))?;
            let effects = effects.drain(..);
            outputs.extend(effects.map(|effect| Output::new(partition, effect, &stores)));
            nodes.insert(partition, node);
        }

        // Delete the rows left by an interrupted snapshot transfer, or removal of a replica. Each snapshot is
        // stored as a separate *generation* of rows. Recovery has installed every snapshot that the log refers
        // to, so only each partition's current generation is still needed.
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

/// Describes the node that an identity belongs to, such as `n0 of cluster 0000000000000001`.
pub fn owner_of(Identity(bytes): Identity) -> String {
    let (cluster, node) = super::stopped::owner(bytes);
    format!("{node} of cluster {cluster}")
}

/// Turns the log's `WrongIdentity` into an error that an operator can act on: either `dir` belongs to another
/// node, or the configured placement has changed. Returns any other error unchanged.
fn explain_wrong_identity(dir: &Path, error: OpenError) -> OpenError {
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

/// Whether two identities name the same cluster and node. Ignores bytes 8..12, the placement's checksum.
fn is_same_node(Identity(one): Identity, Identity(other): Identity) -> bool {
    one[..8] == other[..8] && one[12..] == other[12..]
}
