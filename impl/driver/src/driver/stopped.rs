//! The log of a stopped node. Reading it changes nothing, and the node cannot start meanwhile.

use super::checkpoint::decode_tag;
use super::open::LogReplay;
use super::replica_log::ReplicaLog;
use super::{OpenError, version_file};
use katakv_common::wire::ClusterId;
use katakv_core::{EntryId, Limits, Log, NodeId, Partition, Recovery, Store};
use katakv_storage::disk::disk;
use katakv_storage::store::PartitionStore;
use katakv_storage::wal::{Identity, ScannedLog, Wal, WalConfig, WalError};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::Path;

/// See the module.
#[derive(Debug)]
pub struct StoppedNode {
    pub(super) identity: Identity,
    pub(super) scanned: ScannedLog,
    logs: Vec<Recovery<ReplicaLog>>,
    /// The partitions of which the log has a record.
    recorded: BTreeSet<u8>,
    /// Whether it knows of a change of nodes or placement.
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
        // A damaged file is no reason to leave the data behind. The log and the store name their own formats.
        match version_file::read(dir) {
            Err(WalError::Io { source, .. }) if source.kind() == ErrorKind::InvalidData => {}
            read => read.map(drop)?,
        }
        let wal = dir.join("wal");
        for part in [&wal, &dir.join("store")] {
            if !disk().metadata(part).is_ok_and(|part| part.is_dir) {
                return Err(OpenError::NoSuchDirectory { dir: part.clone() });
            }
        }
        let identity = Wal::identity(&wal)?;
        let mut log = LogReplay::new(Limits::default().quarantine);
        let mut recorded = BTreeSet::new();
        let replay = |lsn, tag, payload: &[u8]| {
            recorded.insert(decode_tag(tag).0);
            Ok(log.replay(lsn, tag, payload)?)
        };
        let scanned = Wal::scan(&wal, identity, WalConfig::default(), replay)?;
        Ok(StoppedNode {
            identity,
            scanned,
            logs: log.finish(),
            recorded,
            has_changed: !matches!(super::layout_file::read(dir), Ok(None)),
        })
    }

    /// The identity of its log and its store.
    pub fn identity(&self) -> Identity {
        self.identity
    }

    /// Whether the two cannot be of one cluster. A node that is added later is initialized under the placement of that time, so
    /// this says something only if neither knows of a change.
    #[doc(hidden)]
    pub fn has_other_placement_than(&self, other: &StoppedNode) -> bool {
        !self.has_changed && !other.has_changed && self.placement_checksum() != other.placement_checksum()
    }

    /// The last entry of each partition that has one.
    #[doc(hidden)]
    pub fn last_entries(&self) -> Vec<EntryId> {
        let ends = self.logs.iter().map(|log| log.state().1.last());
        ends.filter(|last| *last != EntryId::ZERO).collect()
    }

    /// The checksum of the placement under which the directory was made.
    #[doc(hidden)]
    pub fn placement_checksum(&self) -> u32 {
        (u128::from_be_bytes(self.identity.0) >> 32) as u32
    }

    /// Its cluster, and its id.
    pub fn owner(&self) -> (ClusterId, NodeId) {
        owner(self.identity.0)
    }

    /// Takes out the log of each partition that it holds, and gives it its store. If nothing was purged, those that it
    /// does not hold look like new ones, and are among them.
    pub fn take_replicas(
        &mut self,
        stores: Vec<PartitionStore>,
    ) -> Vec<(Partition, Recovery<ReplicaLog>, PartitionStore)> {
        let replicas = Partition::all().zip(self.logs.drain(..)).zip(stores);
        let held = replicas.filter(|((partition, log), store)| {
            // A purge leaves a checkpoint of each partition that the node holds.
            let has_nothing = store.applied() == EntryId::ZERO && !self.recorded.contains(&partition.0);
            !has_nothing || log.agrees_with(store.applied()).is_ok()
        });
        held.map(|((partition, log), store)| (partition, log, store))
            .collect()
    }
}
