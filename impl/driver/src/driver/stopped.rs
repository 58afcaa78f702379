//! Validates the log and the store of a stopped node. `serve`, `check-data` and `recover` all take these three
//! steps:
//!
//! 1. [`StoppedNode::read`] locks the log, and reads all of it. No segment may be missing, short or damaged.
//! 2. [`StoppedNode::open_store`] opens the store, which must have every file that its manifest lists.
//!    `check-data` opens it read-only instead, and `recover` opens a copy of its intact partitions.
//! 3. [`StoppedNode::check_replicas`] lets the two vouch for each other. The store must have whatever the log
//!    has compacted or refers to as a snapshot, and the log must reach what the store has applied.
//!
//! Missing data never means "new" or "unused". A partition is unused only if the placement, the log and the
//! store all know nothing of it.

use super::log_replay::LogReplay;
use super::replica_log::ReplicaLog;
use super::{DriverConfig, OpenError, layout_file, survey, synced_file};
use katakv_core::{EntryId, Limits, Log, NodeId, Partition, REPLICAS, RecoverError, Recovery, Store};
use katakv_policy::data_dir::{Condition, Survey};
use katakv_storage::disk::disk;
use katakv_storage::store::{Expected, PartitionStore, Stores};
use katakv_storage::wal::{Identity, ScannedLog, Wal, WalConfig};
use katakv_wire::placement::{NODES_MAX, Placement};
use katakv_wire::wire::ClusterId;
use std::path::{Path, PathBuf};

/// The log of a stopped node. Reading it changes nothing. The node cannot start while this value exists.
#[derive(Debug)]
pub struct StoppedNode {
    dir: PathBuf,
    pub(super) identity: Identity,
    pub(super) scanned: ScannedLog,
    pub(super) log: LogReplay,
    pub(super) expected_store: Expected,
    /// The placement under which the directory was made, if that is known.
    placement: Option<Placement>,
    /// Whether the node knows of a change of nodes or placement.
    has_changed: bool,
}

/// The cluster and the node that an identity stands for.
pub(super) fn owner(bytes: [u8; 16]) -> (ClusterId, NodeId) {
    (
        ClusterId((u128::from_be_bytes(bytes) >> 64) as u64),
        NodeId(bytes[15]),
    )
}

impl StoppedNode {
    /// Reads the whole log of the node in `dir`.
    ///
    /// # Errors
    /// [`OpenError`], as when the node starts.
    pub fn read(dir: &Path) -> Result<StoppedNode, OpenError> {
        // Only the log and the store count here. `recover` must be able to save their data even if another file,
        // such as `origin` or `layout`, is lost.
        let survey = survey::of(dir)?;
        survey::check_log_and_store(dir, &survey)?;
        let wal = dir.join("wal");
        for part in [&wal, &dir.join("store")] {
            if !disk().metadata(part).is_ok_and(|part| part.is_dir) {
                return Err(OpenError::NoSuchDirectory { dir: part.clone() });
            }
        }
        if survey.condition() == Condition::Unused {
            return Err(OpenError::NotInitialized { dir: dir.to_owned() });
        }
        if survey.may_be_new() {
            return Err(OpenError::MissingPart { part: wal });
        }
        let identity = Wal::identity(&wal)?;
        let mut node = StoppedNode::scan(dir, &survey, identity, WalConfig::default(), Limits::default())?;

        // Find the node's initial placement. The log stores only its checksum, and no configuration is at
        // hand. So try the placement in the file `layout`, then the default one for each cluster size.
        let layout = layout_file::read(dir);
        node.has_changed = !matches!(layout, Ok(None));
        let saved = layout.ok().flatten().map(|saved| saved.initialized_under);
        let mut candidates = saved
            .into_iter()
            .chain((REPLICAS..=NODES_MAX).flat_map(Placement::spread));
        node.placement = candidates.find(|placement| placement.checksum() == node.placement_checksum());
        Ok(node)
    }

    /// As [`StoppedNode::read`], for the node of `config`. The directory may be a new one.
    pub(super) fn read_as(
        dir: &Path,
        survey: &Survey,
        config: DriverConfig,
    ) -> Result<StoppedNode, OpenError> {
        survey::check_log_and_store(dir, survey)?;
        let mut node = StoppedNode::scan(dir, survey, config.identity(), config.wal, config.limits)?;
        node.placement = Some(config.placement);
        Ok(node)
    }

    fn scan(
        dir: &Path,
        survey: &Survey,
        identity: Identity,
        wal: WalConfig,
        limits: Limits,
    ) -> Result<StoppedNode, OpenError> {
        let mut log = LogReplay::new(limits.quarantine);
        let replay = |lsn, tag, payload: &[u8]| Ok(log.replay(lsn, tag, payload)?);
        let scanned = Wal::scan(&dir.join("wal"), identity, wal, replay)?;
        scanned.check_end_of_older_log(survey.is_of_0_5_0())?;
        if log.lacks_beginning {
            return Err(scanned.missing_beginning().into());
        }
        let expected_store = if survey.may_be_new() {
            Expected::Nothing
        } else if survey.is_later_than_0_5_0() {
            Expected::StoreWithReceipts
        } else {
            Expected::Store
        };
        Ok(StoppedNode {
            dir: dir.to_owned(),
            identity,
            scanned,
            log,
            expected_store,
            placement: None,
            has_changed: false,
        })
    }

    /// Opens the node's store, or a copy of it, in `folder`.
    pub fn open_store(&self, folder: &Path) -> Result<(Stores, Vec<PartitionStore>), OpenError> {
        Ok(Stores::open_expecting(
            folder,
            self.identity,
            self.expected_store,
        )?)
    }

    /// Checks that the log reaches as far as it was synced.
    pub fn check_end_of_log(&self) -> Result<(), OpenError> {
        synced_file::check(&self.dir, self.scanned.report().last_lsn)
    }

    /// Checks that the log and the store agree on each partition that the node holds.
    pub(crate) fn check_replicas(
        &self,
        stores: &Stores,
        partitions: &[PartitionStore],
    ) -> Result<(), OpenError> {
        let mut replicas = Partition::all().zip(partitions);
        replicas.try_for_each(|(partition, store)| self.check_replica(stores, partition, store))
    }

    /// Checks that the log and the store agree on `partition`, if the node holds it.
    pub fn check_replica(
        &self,
        stores: &Stores,
        partition: Partition,
        store: &PartitionStore,
    ) -> Result<(), OpenError> {
        if !self.holds(partition, store) {
            return Ok(());
        }
        let checked = self.log.recoveries[usize::from(partition.0)].check_store(store);
        // Report a failed read of the store first, since `check_store` mistakes it for missing data.
        if let Some(failure) = stores.failure() {
            return Err(failure.into());
        }
        if checked == Err(RecoverError::NoCheckpoint) {
            return Err(self.scanned.missing_beginning().into());
        }
        checked.map_err(OpenError::recover(&self.dir, partition))
    }

    /// Whether the placement, the log or the store shows that the node has a replica of `partition`. A
    /// partition that has moved away still counts, because its emptied replica must remember its epoch. An
    /// emptied store differs from an unused one by a generation number above 0.
    fn holds(&self, partition: Partition, store: &PartitionStore) -> bool {
        let (_, node) = self.owner();
        self.placement
            .is_some_and(|placement| placement.holds(node, partition))
            || self.log.recorded.contains(&partition)
            || (store.applied(), store.generation()) != (EntryId::ZERO, 0)
    }

    /// The identity that is stored in the node's log and store.
    pub fn identity(&self) -> Identity {
        self.identity
    }

    /// Whether the two nodes' initial placements differ, which shows that they belong to different clusters.
    /// Always `false` if either node has seen the cluster's layout change, because a node that is added later
    /// rightly starts with a different placement.
    pub fn has_other_placement_than(&self, other: &StoppedNode) -> bool {
        !self.has_changed && !other.has_changed && self.placement_checksum() != other.placement_checksum()
    }

    /// The last entry of each partition that has one.
    pub fn last_entries(&self) -> Vec<EntryId> {
        let ends = self.log.recoveries.iter().map(|log| log.state().1.last());
        ends.filter(|last| *last != EntryId::ZERO).collect()
    }

    /// The checksum of the placement under which the directory was made.
    pub fn placement_checksum(&self) -> u32 {
        (u128::from_be_bytes(self.identity.0) >> 32) as u32
    }

    /// The id of the node's cluster, and the node's own id.
    pub fn owner(&self) -> (ClusterId, NodeId) {
        owner(self.identity.0)
    }

    /// Pairs the recovered log of each partition that the node holds with its store. If the log was never purged,
    /// all partitions are returned, because a replica that has no record yet looks like an unused one.
    pub fn take_replicas(
        &mut self,
        stores: Vec<PartitionStore>,
    ) -> Vec<(Partition, Recovery<ReplicaLog>, PartitionStore)> {
        let logs = std::mem::take(&mut self.log.recoveries);
        let replicas = Partition::all().zip(logs).zip(stores);
        let is_purged = self.scanned.report().first_segment > 1;
        let held = replicas.filter(|((partition, _), store)| !is_purged || self.holds(*partition, store));
        held.map(|((partition, log), store)| (partition, log, store))
            .collect()
    }
}
