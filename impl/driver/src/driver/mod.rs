//! The driver runs the replicas of one node: it is the only caller of the protocol's `step`. It owns the
//! replicas, their logs and their stores, takes inputs, and returns what to do.
//!
//! It has no sockets, no clock and no thread that decides anything. So its caller decides what happens when:
//! the partition workers with real time and connections, the conformance suite with a schedule of its own.
//! Both run the same code, from the bytes of the log to the bytes of the next record.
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
//! let (from, message) = (NodeId(1), Message::PreVoted { epoch: Epoch::ZERO });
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

/// A replica in production.
pub type Replica = Node<ReplicaLog, PartitionStore>;

/// The replicas of one node, or some of them: see [`Driver::split`].
#[derive(Debug)]
pub struct Driver {
    config: DriverConfig,
    nodes: Replicas,
    /// The empty stores of the partitions that have never been on this node.
    unused: BTreeMap<Partition, PartitionStore>,
    /// How often a replica was added, or has removed its data. A compaction that has begun before knows nothing of that.
    replicas_changed: u64,
    /// Of all partitions, shared with the other drivers of the node.
    stores: Arc<Stores>,
    /// By partition: the names of snapshots that came in and may be garbage soon.
    received: [Vec<u64>; PARTITIONS as usize],
    /// Empty between two calls; it keeps its memory.
    effects: Vec<Effect>,
}

impl Driver {
    /// Gives a replica an input, and appends to `outputs` what to do, in order.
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

    /// As [`Driver::handle`], with another function in place of the protocol. The conformance suite builds a mistake in so.
    pub fn handle_by(
        &mut self,
        partition: Partition,
        input: Input,
        outputs: &mut Vec<Output>,
        step: impl FnOnce(&mut Replica, Input, &mut Vec<Effect>),
    ) -> Result<(), HandleError> {
        let node = self.nodes.get_mut(partition).expect(OWN);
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
        // To the protocol a failed read looks like a missing key. So no effect of this step may leave.
        if let Some(failure) = self.stores.failure() {
            self.effects.clear();
            return Err(HandleError::Store(failure));
        }
        self.put_out(partition, outputs);
        Ok(())
    }

    /// Whether a replica would accept a peer's message now.
    ///
    /// # Errors
    /// [`HandleError`], as [`Driver::handle`] would refuse it.
    pub fn would_accept(
        &self,
        partition: Partition,
        from: NodeId,
        message: &Message,
    ) -> Result<(), HandleError> {
        validate_message(self.node(partition), from, message)
    }

    /// Discards snapshots that came in and that the replica has refused or replaced. While one waits for the
    /// disk, it discards none: after a crash the record of any of them may be the last one in the log.
    fn discard_snapshots(&mut self, partition: Partition) {
        let received = &mut self.received[usize::from(partition.0)];
        let node = self.nodes.get(partition).expect(OWN);
        if received.is_empty() || node.staged().is_some() {
            return;
        }
        for name in received.drain(..) {
            if name != node.store().generation() {
                self.stores.staging().discard(partition, name);
            }
        }
    }

    /// Ends the halt of a replica's store. The replica's next input must be no request, because its client table is
    /// outdated until a step has applied the entries that wait.
    pub fn resume(&mut self, partition: Partition) {
        self.nodes.get_mut(partition).expect(OWN).store_mut().resume();
    }

    /// The stores of all partitions of the node.
    pub fn stores(&self) -> &Stores {
        &self.stores
    }

    /// The replica of `partition`, which this driver must have.
    #[inline]
    pub fn node(&self, partition: Partition) -> &Replica {
        self.nodes.get(partition).expect(OWN)
    }

    /// Its node.
    pub fn id(&self) -> NodeId {
        self.config.id
    }

    /// Whether it has a replica of `partition`.
    #[inline]
    pub fn has(&self, partition: Partition) -> bool {
        self.nodes.get(partition).is_some()
    }

    /// Turns the effects of the partition's last step into outputs.
    fn put_out(&mut self, partition: Partition, outputs: &mut Vec<Output>) {
        let effects = self.effects.drain(..);
        outputs.extend(effects.map(|effect| Output::new(partition, effect, &self.stores)));
    }

    /// Adds a replica of a partition that has never been on this node, if `partition` is one. The replica has no record. Its first
    /// input must be `StartFact::Join`.
    pub fn add(&mut self, partition: Partition, outputs: &mut Vec<Output>) -> bool {
        let config = self.config.replica(partition);
        let new = |store| recover(config, [], ReplicaLog::default(), store, &mut self.effects).ok();
        let Some(node) = self.unused.remove(&partition).and_then(new) else {
            return false;
        };
        self.put_out(partition, outputs);
        self.replicas_changed += 1;
        self.nodes.insert(partition, node);
        true
    }

    /// The partitions of its replicas, in order.
    #[inline]
    pub fn partitions(&self) -> impl Iterator<Item = Partition> + use<> {
        self.nodes.partitions()
    }

    /// Splits it into `count` drivers, so that each can run on a thread of its own. `worker` says which of
    /// them gets a partition. They share the stores.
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

    /// The rolled-back entries of `partition` from `from` on that can never be committed any more.
    pub fn quarantine(&self, partition: Partition, from: EntryId) -> QuarantinePage {
        let (count_max, bytes_max) = (
            katakv_wire::wire::limits::QUARANTINE_ENTRIES_MAX,
            katakv_wire::wire::limits::QUARANTINE_BYTES_MAX,
        );
        let (entries, next) = self.node(partition).quarantine(from, count_max, bytes_max);
        QuarantinePage {
            cluster: self.config.cluster,
            node: self.config.id,
            entries,
            next,
        }
    }

    /// The status of each of its replicas, in the order of the partitions. It has no clock: how long they have
    /// known their leaders is for the caller to add.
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

const OWN: &str = "the caller names a partition of this driver";

/// Checks that the message is within the limits, and that a well-behaved peer can have sent it.
fn validate_message(node: &Replica, from: NodeId, message: &Message) -> Result<(), HandleError> {
    katakv_wire::wire::limits::check_message(message)?;
    Ok(node.validate(from, message)?)
}
