//! The driver runs the replicas of one node: it is the only caller of the protocol's `step`. It owns the
//! replicas, their logs and their stores, takes inputs, and returns what to do.
//!
//! The driver has no sockets, and no clock or thread that decides anything. So its caller decides what
//! happens when. The partition workers call it with real time and connections, and the conformance suite with
//! a schedule of its own. Both run the same code, from the bytes of the log to the bytes of the next record.
//!
//! # What the caller has to do
//! - Execute the [`Output`]s in order. [`Output::Append`] goes to the [`Wal`](katakv_storage::wal::Wal) that
//!   [`Driver::open`] returns. Once the records are synced, give the partition `Input::Synced`.
//! - Check client requests with [`RequestBody::check`](katakv_core::RequestBody::check) before they become an
//!   `Input`.
//! - End the node when [`Driver::handle`] returns [`HandleError::Store`].
//!
//! # Where things are
//! `initialize.rs` makes the directory of a new or rebuilt node. `survey.rs` finds out what a directory is, and
//! `origin.rs` tells it from a copy. `stopped.rs` validates its log and its store; then `open.rs` recovers the
//! replicas, or `inspect.rs` reads every key. `replica_log.rs` is a replica's log in memory, and `checkpoint.rs`
//! keeps it and the WAL short. `output.rs` turns effects into bytes, and `follower_lag.rs` reports how far
//! followers are behind.
//!
//! # Example
//! ```
//! use katakv_driver::driver::{Driver, DriverConfig, Output};
//! use katakv_wire::placement::Placement;
//! use katakv_storage::wal::WalConfig;
//! use katakv_wire::wire::ClusterId;
//! use katakv_core::{Epoch, Input, Limits, Message, NodeId, Partition, Timer};
//!
//! let data_dir = tempfile::tempdir()?;
//! let config = DriverConfig {
//!     cluster: ClusterId(7),
//!     id: NodeId(0),
//!     placement: Placement::THREE_NODES,
//!     limits: Limits::default(),
//!     wal: WalConfig::default(),
//! };
//! let mut outputs = Vec::new();
//! let (mut driver, mut wal) = Driver::open(data_dir.path(), config, &mut outputs)?;
//! assert_eq!(outputs.len(), 10, "each partition arms its election timer");
//!
//! // Partition 3 hears no leader and asks its peers whether they would vote for it. One says yes, so it
//! // campaigns. Its own vote goes to the log, and the vote requests leave once that is synced.
//! driver.handle(Partition(3), Input::Timeout(Timer::Election), &mut outputs)?;
//! outputs.clear();
//! let from = NodeId(1);
//! let message = Message::PreVoted { epoch: Epoch::ZERO };
//! driver.handle(Partition(3), Input::Receive { from, message }, &mut outputs)?;
//! for output in outputs.drain(..) {
//!     if let Output::Append { partition, record } = output {
//!         wal.append(partition.0, &record)?;
//!     }
//! }
//! wal.sync()?;
//! driver.handle(Partition(3), Input::Synced(1), &mut outputs)?;
//! assert!(matches!(outputs[..], [Output::Send { .. }, Output::Send { .. }]));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

pub mod bootstrap_file;
pub(crate) mod checkpoint;
pub mod data_dir;
pub(crate) mod error;
pub(crate) mod follower_lag;
pub(crate) mod initialize;
pub(crate) mod inspect;
pub mod layout_file;
mod log_replay;
pub(crate) mod open;
pub mod origin;
pub(crate) mod output;
pub mod replica_log;
mod replicas;
pub mod scrub;
mod stopped;
pub mod survey;
pub mod synced_file;
#[cfg(test)]
pub(crate) mod tests;
pub mod version_file;

pub use checkpoint::Compaction;
pub use error::{HandleError, OpenError, RecordError};
pub use follower_lag::committed_bytes_after;
pub use initialize::InitOptions;
pub use inspect::{Inspection, PartitionInspection, inspect};
pub use open::{DriverConfig, owner_of};
pub use output::{OutgoingSnapshot, Output};
pub use stopped::StoppedNode;

use katakv_core::{
    Correct, Effect, EntryId, Input, Message, Node, NodeId, PARTITIONS, Partition, SnapshotData, recover,
    step,
};
use katakv_platform::Mechanism;
use katakv_storage::store::{PartitionStore, Stores};
use katakv_wire::wire::{PartitionStatus, QuarantinePage};
use replica_log::ReplicaLog;
use replicas::Replicas;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A replica with the server's log and store, where the model has in-memory ones.
pub type Replica = Node<ReplicaLog, PartitionStore>;

/// The replicas of one node, or some of them: see [`Driver::split`].
#[derive(Debug)]
pub struct Driver {
    config: DriverConfig,
    nodes: Replicas,
    /// The empty stores of the partitions that have never been on this node.
    unused: BTreeMap<Partition, PartitionStore>,
    /// How often a replica was added, or has removed its data. A change of this count invalidates the
    /// compactions that began before it.
    replicas_changed: u64,
    /// The stores of all partitions, shared with the node's other drivers.
    stores: Arc<Stores>,
    /// For each partition, the names of the received snapshots that may soon have to be discarded.
    received: [Vec<u64>; PARTITIONS as usize],
    /// A buffer for the effects of a step. It is empty between calls, and is kept to reuse its allocation.
    effects: Vec<Effect>,
}

impl Driver {
    /// Gives the replica of `partition` an input. Appends to `outputs` what the caller must do, in order.
    ///
    /// # Errors
    /// [`HandleError`]; `outputs` is unchanged then.
    ///
    /// # Panics
    /// If the caller reports more records as synced than were appended, or names a partition that this driver
    /// does not have.
    pub fn handle(
        &mut self,
        partition: Partition,
        input: Input,
        outputs: &mut Vec<Output>,
    ) -> Result<(), HandleError> {
        self.handle_by(partition, input, outputs, |node, input, effects| {
            step(&Correct, node, input, effects)
        })
    }

    /// Like [`Driver::handle`], but calls `step` in place of the protocol. The conformance suite uses this to
    /// run a mutant on a real node.
    pub fn handle_by(
        &mut self,
        partition: Partition,
        input: Input,
        outputs: &mut Vec<Output>,
        step: impl FnOnce(&mut Replica, Input, &mut Vec<Effect>),
    ) -> Result<(), HandleError> {
        let node = self.nodes.get_mut(partition).expect(HAS_PARTITION);
        if let Input::Receive { from, message } = &input {
            if let Message::Snapshot { snapshot, .. } = message
                && let SnapshotData::Stored(name) = snapshot.state
            {
                self.received[usize::from(partition.0)].push(name);
            }
            if let Err(error) = validate_message(node, *from, message) {
                self.discard_snapshots(partition);
                return Err(error);
            }
        }
        let applied = node.applied().index;
        step(node, input, &mut self.effects);
        if node.applied().index < applied {
            Mechanism::ReplicaRemoved.reached();
            tracing::info!(%partition, "the partition has left this node: removing its data");
            self.replicas_changed += 1;
        }
        self.discard_snapshots(partition);
        // The protocol cannot tell a failed read from a missing key, so drop all effects of this step.
        if let Some(failure) = self.stores.failure() {
            self.effects.clear();
            return Err(HandleError::Store(failure));
        }
        self.emit_outputs(partition, outputs);
        Ok(())
    }

    /// Checks whether the replica of `partition` would accept a peer's message now.
    ///
    /// # Errors
    /// The [`HandleError`] with which [`Driver::handle`] would refuse the message.
    pub fn would_accept(
        &self,
        partition: Partition,
        from: NodeId,
        message: &Message,
    ) -> Result<(), HandleError> {
        validate_message(self.node(partition), from, message)
    }

    /// Discards the received snapshots that the replica has refused or replaced. Discards nothing while a
    /// snapshot's record waits for its sync, because after a crash the log could end with the record of any
    /// of these snapshots.
    fn discard_snapshots(&mut self, partition: Partition) {
        let received = &mut self.received[usize::from(partition.0)];
        let node = self.nodes.get(partition).expect(HAS_PARTITION);
        if received.is_empty() || node.staged().is_some() {
            return;
        }
        for name in received.drain(..) {
            if name != node.store().generation() {
                self.stores.staging().discard(partition, name);
            }
        }
    }

    /// Resumes a replica's store that has halted after a failed read. The replica's next input must not be a
    /// client request, because its client table is outdated until a step has applied the waiting entries.
    pub fn resume(&mut self, partition: Partition) {
        self.nodes
            .get_mut(partition)
            .expect(HAS_PARTITION)
            .store_mut()
            .resume();
    }

    /// The stores of all partitions of the node.
    pub fn stores(&self) -> &Stores {
        &self.stores
    }

    /// The replica of `partition`, which this driver must have.
    #[inline]
    pub fn node(&self, partition: Partition) -> &Replica {
        self.nodes.get(partition).expect(HAS_PARTITION)
    }

    /// The id of the node that this driver belongs to.
    pub fn id(&self) -> NodeId {
        self.config.id
    }

    /// Whether this driver has a replica of `partition`.
    #[inline]
    pub fn has(&self, partition: Partition) -> bool {
        self.nodes.get(partition).is_some()
    }

    /// Turns the effects of the partition's last step into outputs.
    fn emit_outputs(&mut self, partition: Partition, outputs: &mut Vec<Output>) {
        let effects = self.effects.drain(..);
        outputs.extend(effects.map(|effect| Output::new(partition, effect, &self.stores)));
    }

    /// Adds a replica of `partition`, if that partition has never been on this node. Returns whether a
    /// replica was added. The new replica has no records, and its first input must be `StartFact::Join`.
    pub fn add(&mut self, partition: Partition, outputs: &mut Vec<Output>) -> bool {
        let config = self.config.replica_config(partition);
        let new = |store| recover(config, [], ReplicaLog::default(), store, &mut self.effects).ok();
        let Some(node) = self.unused.remove(&partition).and_then(new) else {
            return false;
        };
        self.emit_outputs(partition, outputs);
        self.replicas_changed += 1;
        self.nodes.insert(partition, node);
        true
    }

    /// The partitions of this driver's replicas, in order.
    #[inline]
    pub fn partitions(&self) -> impl Iterator<Item = Partition> + use<> {
        self.nodes.partitions()
    }

    /// Splits this driver into `count` drivers, so that each can run on its own thread. `worker` returns the
    /// index of the driver that gets a partition. The drivers share the stores.
    pub fn split(self, count: usize, worker: impl Fn(Partition) -> usize) -> Vec<Driver> {
        let part = |_| Driver {
            nodes: Replicas::default(),
            unused: BTreeMap::new(),
            stores: Arc::clone(&self.stores),
            received: self.received.clone(),
            effects: Vec::new(),
            ..self
        };
        let mut drivers: Vec<Driver> = (0..count).map(part).collect();
        for (partition, node) in self.nodes.into_iter() {
            drivers[worker(partition)].nodes.insert(partition, node);
        }
        for (partition, store) in self.unused {
            drivers[worker(partition)].unused.insert(partition, store);
        }
        drivers
    }

    /// Returns a page of the quarantine of `partition`, starting at `from`: rolled-back entries that can
    /// never be committed.
    pub fn quarantine(&self, partition: Partition, from: EntryId) -> QuarantinePage {
        let count_max = katakv_wire::wire::limits::QUARANTINE_ENTRIES_MAX;
        let bytes_max = katakv_wire::wire::limits::QUARANTINE_BYTES_MAX;
        let (entries, next) = self.node(partition).quarantine(from, count_max, bytes_max);
        QuarantinePage {
            cluster: self.config.cluster,
            node: self.config.id,
            entries,
            next,
        }
    }

    /// Returns the status of each replica, in the order of the partitions. The driver has no clock, so the
    /// caller must fill in `leader_for_ms`, the time for which a replica has known its leader.
    pub fn status(&self) -> Vec<PartitionStatus> {
        let of = |(partition, node): (Partition, &Replica)| PartitionStatus {
            partition,
            epoch: node.epoch(),
            leader: node.leader(),
            leader_for_ms: 0,
            serving: node.serving(),
            last: katakv_core::Log::last(node.log()),
            durable: node.durable(),
            commit: node.commit(),
            applied: node.applied(),
            membership: node.membership(),
            checks_rollback: node.checks_rollback(),
            unreplicated: follower_lag::unreplicated(node),
            followers: follower_lag::followers(node),
        };
        self.nodes.iter().map(of).collect()
    }
}

const HAS_PARTITION: &str = "the caller names a partition of this driver";

/// Checks that the message is within the limits, and that a well-behaved peer can have sent it.
fn validate_message(node: &Replica, from: NodeId, message: &Message) -> Result<(), HandleError> {
    katakv_wire::wire::limits::check_message(message)?;
    Ok(node.validate(from, message)?)
}
