//! The key-value store of one node on disk. Replicas apply committed entries to it.
//!
//! # Guarantees
//! [`PartitionStore`] applies an entry in memory, and reads see it at once. The *flusher*, a background
//! task, moves applied changes from the memtable into the embedded engine, because a commit of the engine
//! can stall for longer than an election takes. For each partition the engine holds the data of all entries
//! up to some index, and that index: both move in one atomic, durable write, for all partitions together.
//!
//! ```text
//!    apply --> [ waiting ] --> [ flushing ] --> engine (LSM tree)
//!                  1               2             3        a read looks in this order
//! ```
//!
//! The store has no journal. A crash loses the memtable, and so takes the store back to an earlier applied entry;
//! then the replica applies the later ones again from its log. So before entries leave the log, the node has
//! the engine synced ([`Stores::request_sync`]). If the whole store is lost after that, the replica is
//! rebuilt from its peers, as when the log is lost.
//!
//! # Bounds
//! The memtable holds at most [`MEMTABLE_BYTES_MAX`]. When it is full, `apply` flushes it itself and logs a
//! warning. A node slows its writes down before that. Each partition also keeps 2 MiB of values that it has read lately.
//!
//! # Failure
//! When the engine fails, [`Stores::failure`] returns the error from then on, and the node has to end. Until
//! it has ended, entries are only applied in memory and reads may be wrong. So nothing may leave the node
//! after a failure. A table that cannot be read is usually no failure: see `damage.rs`.
//!
//! # Where things are
//! `partition.rs` is the store of one partition, and `recent_reads.rs` its cache. `changes.rs` and `memtable.rs` hold what is not
//! in the engine yet, `flusher.rs` moves it there. `engine.rs` wraps the tree, and `layout.rs` has the format of its
//! rows, `format_3.rs` an earlier one. `snapshot.rs` reads the data of one moment, `scan.rs` a page of it.
//! `staging.rs` takes in a snapshot of another node. `garbage_collector.rs` removes the data that it replaces,
//! and compacts the tables. `space.rs` decides when all of them are rewritten.
//! `salvage.rs` copies the intact partitions of a damaged store. `slow_reads.rs` notices a disk whose reads crawl.

mod changes;
mod damage;
mod engine;
mod error;
mod flusher;
mod format_3;
mod garbage_collector;
mod layout;
mod memtable;
mod partition;
mod recent_reads;
mod salvage;
mod scan;
mod slow_reads;
mod snapshot;
mod space;
mod staging;
#[cfg(any(test, feature = "test-support"))]
pub mod test_support;
#[cfg(test)]
mod tests;

pub use crate::disk::lsm::read_only::Trust;
pub use damage::Damage;
pub use error::StoreError;
pub use format_3::FIRST_EPOCH_MIN;
pub use format_3::row_of_format_3;
pub use layout::KEY_BYTES_MAX;
pub use layout::{ItemKind, deadline_item_key, decode_deadline_item};
pub use memtable::SyncTicket;
pub use partition::PartitionStore;
pub use scan::ScanView;
pub use slow_reads::SlowReads;
pub use snapshot::{Page, SnapshotCheck, StoreSnapshot};
pub use staging::Staging;

use crate::disk::{Depth, Lock, disk};
use crate::stopwatch::Stopwatch;
use crate::wal::Identity;
use engine::{Engine, Position};
use garbage_collector::Garbage;
use katakv_core::{Partition, StoreData};
use katakv_platform::{BackgroundTask, Sizes, sizes};
use memtable::Memtable;
use parking_lot::Mutex;
use snapshot::PendingSnapshots;
use space::SpaceUsage;
use staging::StagingBuffer;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

/// How many bytes of keys and values may wait for the engine. Each change also counts a fixed overhead.
pub const MEMTABLE_BYTES_MAX: usize = Sizes::REAL.memtable_bytes_max;

/// The stores of all partitions of a node.
///
/// Dropping the stores moves all applied changes into the engine, unless the engine has failed.
#[derive(Debug)]
pub struct Stores {
    shared: Arc<Shared>,
    /// The snapshots and scan views that the driver has yet to fetch. They are not part of `shared`, because
    /// they refer to `shared`, and that cycle would keep the store open forever.
    pending: Arc<PendingSnapshots>,
    staging: Staging,
    tasks: Vec<BackgroundTask>,
}

/// What the caller expects in a store's directory. Finding less means that data was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expected {
    /// The directory may have no store yet. A new store is then created.
    Nothing,
    /// A store must exist. An older release may have written it, so a complete snapshot may lack its
    /// *receipt*, the row that marks it as complete.
    Store,
    /// A store must exist, and a snapshot that awaits installation counts as complete only with its receipt.
    StoreWithReceipts,
}

/// The state that the parts of the store share.
#[derive(Debug)]
struct Shared {
    expected: Expected,
    engine: Engine,
    memtable: Memtable,
    /// Locked during a flush.
    flushing: Mutex<()>,
    garbage: UnboundedSender<Garbage>,
    /// Whether [`Garbage::DeletedKeys`] waits for the garbage collector.
    deleted_keys_wait: AtomicBool,
    /// Whether [`Garbage::KeysRemoved`] waits for the garbage collector.
    has_removed_keys: AtomicBool,
    space: SpaceUsage,
    /// How long flushes take.
    stopwatch: Arc<Stopwatch>,
    slow_reads: Arc<SlowReads>,
    gathering: StagingBuffer,
    /// The highest generation number that has been assigned.
    last_generation: AtomicU64,
    /// See [`Stores::hold`]. Fields drop in order, so this one must follow `engine`.
    held: Mutex<Option<Lock>>,
}

impl Stores {
    /// Opens the store in `dir`, or creates one, and returns it with the store of each partition, in order.
    ///
    /// # Errors
    /// Any [`StoreError`].
    pub fn open(dir: &Path, identity: Identity) -> Result<(Stores, Vec<PartitionStore>), StoreError> {
        let (stores, partitions) = Stores::open_expecting(dir, identity, Expected::Nothing)?;
        stores.accept()?;
        Ok((stores, partitions))
    }

    /// As [`Stores::open`], but creates a store only if nothing is `expected`. No file is deleted or
    /// rewritten before the caller [accepts](Stores::accept) the store, or writes to it.
    pub fn open_expecting(
        dir: &Path,
        identity: Identity,
        expected: Expected,
    ) -> Result<(Stores, Vec<PartitionStore>), StoreError> {
        if expected != Expected::Nothing {
            Stores::check_files(dir, Depth::Names)?;
        }
        Stores::open_bounded(dir, identity, expected, sizes().memtable_bytes_max)
    }

    /// Removes the files that a crash has left, and allows the space of deleted keys to be reclaimed. Call
    /// this only after validating the store.
    pub fn accept(&self) -> Result<(), StoreError> {
        let engine = &self.shared.engine;
        if engine.tree.version().has_removed_rows() {
            self.shared.note_removed_keys();
        }
        engine
            .tree
            .remove_leftovers()
            .map_err(engine.failed("remove a file"))
    }

    /// Checks that the store in `dir` has all its files. This changes and locks nothing.
    pub fn check_files(dir: &Path, depth: Depth) -> Result<(), StoreError> {
        disk().check_tree(dir, depth).map_err(StoreError::opening(dir))
    }

    fn open_bounded(
        dir: &Path,
        identity: Identity,
        expected: Expected,
        bytes_max: usize,
    ) -> Result<(Stores, Vec<PartitionStore>), StoreError> {
        let tree = disk().open_tree(dir).map_err(StoreError::opening(dir))?;
        Stores::new(Engine::new(dir, tree, identity, expected)?, expected, bytes_max)
    }

    /// Verifies every table of the store in `dir`, and opens the store without changing any file.
    pub fn open_read_only(
        dir: &Path,
        identity: Identity,
        expected: Expected,
    ) -> Result<(Stores, Vec<PartitionStore>), StoreError> {
        Stores::check_files(dir, Depth::Contents)?;
        let tree = disk().read_tree(dir).map_err(StoreError::opening(dir))?;
        Stores::new(
            Engine::new(dir, tree, identity, expected)?,
            expected,
            MEMTABLE_BYTES_MAX,
        )
    }

    fn new(
        engine: Engine,
        expected: Expected,
        bytes_max: usize,
    ) -> Result<(Stores, Vec<PartitionStore>), StoreError> {
        let mut positions = Vec::new();
        let mut last_generation = 0;
        for partition in Partition::all() {
            let position = engine.position(partition)?;
            let generations = engine.generations_in_tables(partition)?.into_iter();
            last_generation = generations.fold(last_generation.max(position.generation), u64::max);
            positions.push(position);
        }
        let (garbage, received) = unbounded_channel();
        let shared = Arc::new(Shared {
            expected,
            engine,
            memtable: Memtable::new(bytes_max, &positions),
            flushing: Mutex::default(),
            garbage,
            deleted_keys_wait: AtomicBool::new(false),
            has_removed_keys: AtomicBool::new(false),
            space: SpaceUsage::default(),
            stopwatch: Arc::default(),
            slow_reads: Arc::default(),
            gathering: StagingBuffer::default(),
            last_generation: AtomicU64::new(last_generation),
            held: Mutex::default(),
        });
        let pending = Arc::<PendingSnapshots>::default();
        let mut stores = Stores {
            staging: Staging(Arc::clone(&shared)),
            shared: Arc::clone(&shared),
            pending: Arc::clone(&pending),
            tasks: Vec::new(),
        };
        let flusher = flusher::run(Arc::clone(&shared));
        let collector = garbage_collector::run(Arc::clone(&shared), received);
        let flusher = BackgroundTask::spawn("store-flusher", flusher).map_err(StoreError::Thread)?;
        stores.tasks.push(flusher);
        let collector = BackgroundTask::spawn("store-gc", collector).map_err(StoreError::Thread)?;
        stores.tasks.push(collector);
        let open = |(partition, position): (Partition, Position)| {
            PartitionStore::open(Arc::clone(&shared), Arc::clone(&pending), partition, position)
        };
        let partitions = Partition::all().zip(positions).map(open);
        Ok((stores, partitions.collect::<Result<_, _>>()?))
    }

    /// Returns the handle that receives snapshots from other nodes.
    pub fn staging(&self) -> &Staging {
        &self.staging
    }

    /// Removes and returns the snapshot to which a replica's store has given this `name`.
    pub fn take_snapshot(&self, name: u64) -> Option<StoreSnapshot> {
        self.pending.take_snapshot(name)
    }

    /// Removes and returns the oldest view that the store of `partition` has made for a scan.
    pub fn take_view(&self, partition: Partition) -> Option<ScanView> {
        self.pending.take_view(partition)
    }

    /// A snapshot of all that a partition has applied.
    pub fn snapshot(&self, partition: Partition) -> StoreSnapshot {
        StoreSnapshot::newest(&self.shared, partition)
    }

    /// Returns the generations of a partition that have rows on the disk, whether complete or partial. The
    /// replica uses one of them.
    ///
    /// # Errors
    /// The engine's failure.
    pub fn generations(&self, partition: Partition) -> Result<Vec<u64>, StoreError> {
        let engine = &self.shared.engine;
        let mut generations = Vec::new();
        for generation in engine.generations_in_tables(partition)? {
            generations.extend(engine.has_rows(partition, generation)?.then_some(generation));
        }
        Ok(generations)
    }

    /// Removes every generation that `is_needed` rejects. Such a generation is left if a crash interrupts its
    /// transfer or its removal.
    ///
    /// # Errors
    /// The engine's failure.
    pub fn clean(&self, is_needed: impl Fn(Partition, u64) -> bool) -> Result<(), StoreError> {
        for partition in Partition::all() {
            for generation in self.shared.engine.generations_in_tables(partition)? {
                if !is_needed(partition, generation) {
                    self.staging.discard(partition, generation);
                }
            }
        }
        Ok(())
    }

    /// Removes deleted keys from the disk in the background, unless the rewrite needs more than `bytes_max`
    /// of temporary space. Returns `false` if an earlier request is still waiting, which then covers this one
    /// too. That happens because a rewrite may take longer than the time between two calls.
    pub fn remove_deleted_keys(&self, bytes_max: u64) -> bool {
        let is_new = !self.shared.deleted_keys_wait.swap(true, Ordering::AcqRel);
        if is_new {
            let _ = self.shared.garbage.send(Garbage::DeletedKeys { bytes_max });
        }
        is_new
    }

    /// About how large a snapshot of the partition was at the last flush. This never waits for the disk.
    pub fn snapshot_bytes(&self, partition: Partition) -> u64 {
        self.shared.partition_bytes(partition)
    }

    /// How much of [`MEMTABLE_BYTES_MAX`] waits for the engine.
    pub fn memtable_bytes(&self) -> usize {
        self.shared.memtable.bytes()
    }

    /// Returns the stopwatch that times the flushes into the engine.
    pub fn stopwatch(&self) -> Arc<Stopwatch> {
        Arc::clone(&self.shared.stopwatch)
    }

    /// Returns the tracker of the replicas' slow reads of tables.
    pub fn slow_reads(&self) -> Arc<SlowReads> {
        Arc::clone(&self.shared.slow_reads)
    }

    /// Holds `lock` until the engine has closed its files. Snapshots and [`Staging`] keep the engine open
    /// after `self` is dropped.
    pub fn hold(&self, lock: Lock) {
        *self.shared.held.lock() = Some(lock);
    }

    /// The engine's failure, if it has failed.
    pub fn failure(&self) -> Option<Arc<StoreError>> {
        self.shared.memtable.failure()
    }

    /// Returns the record of the failed reads that the store has survived.
    pub fn damage(&self) -> &Arc<Damage> {
        &self.shared.engine.damage
    }

    /// Requests a sync of all applied entries. [`Stores::synced`] says when it is done.
    pub fn request_sync(&self) -> SyncTicket {
        self.shared.memtable.request_sync()
    }

    /// Whether a requested sync is done. Then no crash takes a partition back to before the entry that it had
    /// applied at the request.
    pub fn synced(&self, ticket: SyncTicket) -> bool {
        self.shared.memtable.synced(ticket)
    }

    /// Moves all applied entries into the engine, where they are durable.
    ///
    /// # Errors
    /// The engine's failure.
    pub fn flush(&self) -> Result<(), Arc<StoreError>> {
        self.shared.flush()
    }

    /// Returns all data that a partition has applied. The result holds the whole partition in memory, so it
    /// is meant for comparing a node with the checker's.
    ///
    /// # Errors
    /// The engine's failure.
    pub fn dump(&self, partition: Partition) -> Result<StoreData, Arc<StoreError>> {
        self.snapshot(partition).dump().map_err(Arc::new)
    }

    /// As [`Stores::dump`], for a snapshot that [`Staging`] has taken in.
    ///
    /// # Errors
    /// The engine's failure.
    pub fn dump_staged(&self, partition: Partition, generation: u64) -> Result<StoreData, Arc<StoreError>> {
        self.staging.finish(partition, generation).map_err(Arc::new)?;
        let position = Position {
            generation,
            ..Position::default()
        };
        let snapshot = StoreSnapshot::at(&self.shared, partition, position);
        snapshot.dump().map_err(Arc::new)
    }
}

impl Drop for Stores {
    fn drop(&mut self) {
        self.tasks.clear();
        // After a failure the node ends, and the log has everything.
        let _ = self.shared.flush();
    }
}
