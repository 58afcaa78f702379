//! Records the failed reads that a store has survived.
//!
//! Work whose read fails gives up, and leaves a note here. The node reports the notes as it reports the findings of its scrub.
//! An entry cannot be skipped, so a failed read that an entry depends on [halts](katakv_core::Store::has_halted) its partition.
//!
//! | the table is | evidence | the note and the halt end |
//! |---|---|---|
//! | *damaged* | a wrong checksum, or a row that cannot be decoded | when the scrub finds the table intact; with a restart or a snapshot |
//! | *unreadable* | any error of the operating system | once the table can be [read again](Damage::reread) |
//! | *stale* | valid blocks under a wrong checksum of the whole table | never: the node may have computed with outdated values |

use super::StoreError;
use katakv_core::{PARTITIONS, Partition};
use katakv_platform::Mechanism;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::Notify;

/// For how many calls of [`Damage::reread`] a table is still reported after it has become readable again.
/// This keeps a disk that fails now and then from looking healthy in between.
const PROBATION_REREADS: u32 = 5;

/// The faults that reads of the store have met, by partition.
#[derive(Debug, Default)]
pub struct Damage {
    notes: Mutex<DamageState>,
    /// For each partition, whether a read has failed. Every request checks this flag, so it needs no lock.
    failed_reads: [AtomicBool; PARTITIONS as usize],
    /// Notified when a table has become unreadable.
    pub needs_reread: Notify,
    /// Notified when an unreadable table has become readable again.
    pub(super) has_reread: Notify,
    /// Notified when a table was found stale.
    pub has_stale_table: Notify,
}

#[derive(Debug, Default)]
struct DamageState {
    /// The ids of the damaged tables. `None` stands for damage that names no table, such as a row that cannot
    /// be decoded.
    damaged: BTreeSet<Option<u64>>,
    /// The unreadable tables, by id. Once a table is readable again, its value is the rest of its
    /// [`PROBATION_REREADS`].
    unreadable: BTreeMap<u64, Option<u32>>,
    /// The halted partitions, each with the unreadable table that it waits for, or `None` if it has met
    /// damage.
    halted: BTreeMap<Partition, Option<u64>>,
    stale: BTreeSet<u64>,
    has_met_invalid_block: bool,
    allows_halts: bool,
    accepts_stale: bool,
}

impl Damage {
    /// From now on, a failed read that an entry depends on halts only its partition, and does not fail the
    /// whole store. The caller must take the leadership away from a halted replica.
    pub fn allow_halts(&self) {
        self.notes.lock().allows_halts = true;
    }

    /// Notes that `partition` halts because `error` keeps it from applying an entry. Returns `error` instead
    /// if halts are not allowed, or if `error` is not that of a failed read.
    pub(super) fn note_halt(&self, partition: Partition, error: StoreError) -> Result<(), StoreError> {
        let is_of_read = error.needs_rebuild() || error.unreadable_table().is_some();
        if !(self.notes.lock().allows_halts && is_of_read) {
            return Err(error);
        }
        self.note(&error);
        tracing::error!(%partition, "an entry depends on a key that cannot be read: the replica stops applying, but still logs and votes");
        self.notes
            .lock()
            .halted
            .insert(partition, refused_table_id(&error));
        Ok(())
    }

    /// Whether `partition` has halted at an unreadable table that has since become readable again.
    pub(super) fn may_resume(&self, partition: Partition) -> bool {
        let notes = self.notes.lock();
        let awaited = notes.halted.get(&partition).copied().flatten();
        awaited.is_some_and(|table| notes.unreadable.get(&table) != Some(&None))
    }

    pub(super) fn end_halt(&self, partition: Partition) {
        self.notes.lock().halted.remove(&partition);
    }

    /// Notes why a read of `partition`, for a client or a peer, has failed.
    pub(super) fn note_read(&self, partition: Partition, error: &StoreError) {
        self.failed_reads[usize::from(partition.0)].store(true, Ordering::Relaxed);
        self.note(error);
    }

    pub(super) fn note(&self, error: &StoreError) {
        Mechanism::DamageReported.reached();
        let is_new = match refused_table_id(error) {
            Some(table) => {
                let is_new = self.notes.lock().unreadable.insert(table, None).is_none();
                self.needs_reread.notify_one();
                is_new
            }
            None => match error.unreadable_table() {
                Some(table) if table.is_stale => {
                    let is_new = self.notes.lock().stale.insert(table.id);
                    self.has_stale_table.notify_one();
                    is_new
                }
                table => {
                    let mut notes = self.notes.lock();
                    notes.has_met_invalid_block = true;
                    notes.damaged.insert(table.map(|table| table.id))
                }
            },
        };
        if is_new {
            tracing::error!("{error}. The node goes on, and `katakv status` says what to do");
        }
    }

    /// Tries to read each unreadable table again. `read` must read the whole table, and fail with
    /// `InvalidData` if it is damaged. A disk may take many seconds to give up on a sector, so no partition
    /// worker may call this.
    pub fn reread(&self, read: impl Fn(u64) -> io::Result<()>) {
        let mut failing = Vec::new();
        self.notes.lock().unreadable.retain(|table, probation| {
            match probation {
                None => failing.push(*table),
                Some(left) => *left -= 1,
            }
            *probation != Some(0)
        });
        for table in failing {
            match read(table) {
                Ok(()) => {
                    tracing::info!("store/tables/{table} can be read again");
                    self.notes
                        .lock()
                        .unreadable
                        .insert(table, Some(PROBATION_REREADS));
                    self.has_reread.notify_one();
                }
                Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                    tracing::error!("store/tables/{table} is damaged. `katakv status` says what to do");
                    let mut notes = self.notes.lock();
                    notes.unreadable.remove(&table);
                    notes.damaged.insert(Some(table));
                }
                Err(_) => {}
            }
        }
    }

    /// The ids of the damaged tables, and `None` for other damage.
    pub fn tables(&self) -> BTreeSet<Option<u64>> {
        self.notes.lock().damaged.clone()
    }

    /// Whether any read has met damage, even if the scrub has since taken over tracking that damage.
    pub fn has_met_invalid_block(&self) -> bool {
        self.notes.lock().has_met_invalid_block
    }

    /// The ids of the tables that were found stale, even if a compaction has removed them.
    pub fn stale_tables(&self) -> Vec<u64> {
        self.notes.lock().stale.iter().copied().collect()
    }

    /// Turns off the check for stale tables: from now on, snapshots verify no tables.
    pub fn accept_stale_tables(&self) {
        self.notes.lock().accepts_stale = true;
    }

    pub(super) fn accepts_stale_tables(&self) -> bool {
        self.notes.lock().accepts_stale
    }

    /// The ids of the tables that are unreadable, or were so a moment ago.
    pub fn unreadable_tables(&self) -> Vec<u64> {
        self.notes.lock().unreadable.keys().copied().collect()
    }

    /// The partitions whose replicas have halted.
    pub fn halted_partitions(&self) -> Vec<Partition> {
        self.notes.lock().halted.keys().copied().collect()
    }

    /// Stops reporting a damaged `table`. The caller keeps track of it from now on.
    pub fn forget(&self, table: u64) {
        self.notes.lock().damaged.remove(&Some(table));
    }

    /// Whether no table is damaged or unreadable, and no partition has halted.
    pub fn is_empty(&self) -> bool {
        let notes = self.notes.lock();
        notes.damaged.is_empty() && notes.unreadable.is_empty() && notes.halted.is_empty()
    }

    /// Whether a read of `partition` has failed since [`Damage::forget_failed_read`].
    pub fn has_failed_read(&self, partition: Partition) -> bool {
        self.failed_reads[usize::from(partition.0)].load(Ordering::Relaxed)
    }

    /// Clears the mark that a read of the partition has failed.
    pub fn forget_failed_read(&self, partition: Partition) {
        self.failed_reads[usize::from(partition.0)].store(false, Ordering::Relaxed);
    }
}

/// The id of the table whose read the operating system has refused, if that is the `error`.
fn refused_table_id(error: &StoreError) -> Option<u64> {
    let table = error.unreadable_table()?;
    table.errno.map(|_| table.id)
}
