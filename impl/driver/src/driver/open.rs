//! Recovers a node's replicas: replays the log, partition by partition, and checks that log and store agree.

use super::checkpoint::decode_tag;
use super::replica_log::ReplicaLog;
use super::{Driver, OpenError, Output, RecordError, Replica, version_file};
use katakv_codec as codec;
use katakv_common::placement::Placement;
use katakv_common::wire::ClusterId;
use katakv_common::wire::limits::check_limits;
use katakv_core::{
    Config, Effect, HardState, Limits, NodeId, PARTITIONS, Partition, REPLICAS, Record, Recovery, Store,
};
use katakv_storage::disk::directory;
use katakv_storage::store::Stores;
use katakv_storage::wal::{Identity, Lsn, Wal, WalConfig, WalError};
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

    /// The configuration of its replica of `partition`. If the node is no initial member of it, it takes the place of the last one: its log
    /// will say who the members are before it counts.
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
    /// Opens the node in `dir`, or creates a new one: the log in `wal`, the store in `store`. Appends to
    /// `outputs` the timers to arm.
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
        config.check()?;
        version_file::read(dir)?;
        directory::create(dir).map_err(OpenError::directory(dir))?;

        let mut log = LogReplay::new(config.limits.quarantine);
        let replay = |lsn, tag, payload: &[u8]| Ok(log.replay(lsn, tag, payload)?);
        let scanned = Wal::scan(&dir.join("wal"), config.identity(), config.wal, replay);
        let scanned = scanned.map_err(|error| match error {
            WalError::WrongIdentity { expected, found, .. } if is_same_node(expected, found) => {
                OpenError::PlacementChanged { dir: dir.to_owned() }
            }
            WalError::WrongIdentity { expected, found, .. } => OpenError::OtherNode {
                dir: dir.to_owned(),
                expected: owner_of(expected),
                found: owner_of(found),
            },
            error => error.into(),
        })?;
        let (stores, partitions) = Stores::open(&dir.join("store"), config.identity())?;
        let all = Partition::all().zip(log.finish()).zip(partitions);
        let (replicas, unused): (Vec<_>, Vec<_>) = all.partition(|((partition, recovery), _)| {
            // The first record of a partition that has come later says that its replica is a learner.
            config.placement.holds(config.id, *partition) || recovery.state().0 != HardState::default()
        });
        let contradiction = |partition| {
            move |source| OpenError::Recover {
                dir: dir.to_owned(),
                partition,
                source,
            }
        };
        for ((partition, recovery), store) in &replicas {
            let agrees = recovery.agrees_with(store.applied());
            agrees.map_err(contradiction(*partition))?;
        }
        // Cuts a torn tail only now: the store may have shown that the torn records had been synced. And before the
        // store installs a snapshot: the record that names it must be on the disk.
        let (wal, report) = scanned.repair()?;
        let (mut nodes, mut effects) = (BTreeMap::<_, Replica>::new(), Vec::<Effect>::new());
        for ((partition, recovery), store) in replicas {
            let node = recovery.finish(config.replica(partition), store, &mut effects);
            let node = node.map_err(contradiction(partition))?;
            let effects = effects.drain(..);
            outputs.extend(effects.map(|effect| Output::new(partition, effect, &stores)));
            nodes.insert(partition, node);
        }
        // By now every snapshot that the log names is installed.
        stores.clean(|partition, name| {
            nodes
                .get(&partition)
                .is_some_and(|node| node.store().generation() == name)
        })?;
        tracing::info!(node = %config.id, records = report.last_lsn.0, dir = %dir.display(), "opened");
        let driver = Driver {
            config,
            nodes,
            unused: unused
                .into_iter()
                .map(|((partition, _), store)| (partition, store))
                .collect(),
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

/// Whether two identities differ in the placement alone.
fn is_same_node(Identity(one): Identity, Identity(other): Identity) -> bool {
    one[..8] == other[..8] && one[12..] == other[12..]
}

/// Replays the records of a log, partition by partition.
#[derive(Debug)]
pub(super) struct LogReplay {
    /// Empty before the first record.
    recoveries: Vec<Recovery<ReplicaLog>>,
    quarantine: bool,
}

impl LogReplay {
    /// `quarantine` as in [`Limits`].
    pub(super) fn new(quarantine: bool) -> LogReplay {
        LogReplay {
            recoveries: Vec::new(),
            quarantine,
        }
    }

    /// For [`Wal::scan`].
    pub(super) fn replay(&mut self, lsn: Lsn, tag: u8, payload: &[u8]) -> Result<(), RecordError> {
        if self.recoveries.is_empty() {
            self.begin(lsn == Lsn(1));
        }
        let (partition, is_checkpoint) = decode_tag(tag);
        let recovery = self.recoveries.get_mut(usize::from(partition));
        let recovery = recovery.ok_or(RecordError::NoSuchPartition)?;
        let record: Record = codec::decode(payload)?;
        match is_checkpoint {
            true => recovery.push_checkpoint(record)?,
            false => recovery.push(record)?,
        }
        Ok(())
    }

    /// The result for each partition, in order.
    pub(super) fn finish(mut self) -> Vec<Recovery<ReplicaLog>> {
        if self.recoveries.is_empty() {
            self.begin(true);
        }
        self.recoveries
    }

    /// `is_whole`: nothing was purged.
    fn begin(&mut self, is_whole: bool) {
        let begin = match is_whole {
            true => Recovery::new,
            false => Recovery::after_purge,
        };
        let recovery = |_| begin(ReplicaLog::default(), self.quarantine);
        self.recoveries = (0..PARTITIONS).map(recovery).collect();
    }
}
