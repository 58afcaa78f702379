//! The damage that a store has met and survived.
//!
//! Work that meets damage gives up, and leaves a note here. The node reports it as it reports the findings of its scrub.
//! An entry cannot be skipped, so damage that an entry depends on [halts](katakv_core::Store::has_halted) its partition.

use super::StoreError;
use katakv_core::Partition;
use katakv_platform::Mechanism;
use parking_lot::Mutex;
use std::collections::BTreeSet;

#[derive(Debug, Default)]
#[doc(hidden)]
pub struct Damage(Mutex<Notes>);

#[derive(Debug, Default)]
struct Notes {
    /// `None` stands for damage that names no table, such as a row that cannot be decoded.
    tables: BTreeSet<Option<u64>>,
    /// The partitions in which a read has failed.
    partitions: BTreeSet<Partition>,
    allows_halts: bool,
}

impl Damage {
    /// From now on, damage that an entry depends on halts only its partition, and is no failure of the whole store.
    /// The caller has to take the leadership from a halted replica.
    pub fn allow_halts(&self) {
        self.0.lock().allows_halts = true;
    }

    /// Notes why `partition` cannot apply an entry. Gives `error` back if the partition may not halt for it.
    pub(super) fn note_halt(&self, partition: Partition, error: StoreError) -> Result<(), StoreError> {
        if !(self.0.lock().allows_halts && is_damage(&error)) {
            return Err(error);
        }
        tracing::error!(%partition, "an entry depends on a damaged key: the replica stops applying, but still logs and votes");
        self.note(&error);
        // The scrub withdraws the finding of a table that it can read again, but the partition stays halted.
        self.0.lock().tables.insert(None);
        Ok(())
    }

    /// Notes why a read of `partition`, for a client or a peer, has failed.
    pub(super) fn note_read(&self, partition: Partition, error: &StoreError) {
        let is_new = self.0.lock().partitions.insert(partition);
        if is_damage(error) {
            self.note(error);
        } else if is_new {
            tracing::error!(%partition, %error, "refusing a read");
        }
    }

    pub(super) fn note(&self, error: &StoreError) {
        Mechanism::DamageReported.reached();
        if self.0.lock().tables.insert(error.unreadable_table()) {
            tracing::error!("{error}. The node goes on, and `katakv status` says what to do");
        }
    }

    /// The ids of the damaged tables, and `None` for other damage.
    pub fn tables(&self) -> BTreeSet<Option<u64>> {
        self.0.lock().tables.clone()
    }

    /// The caller keeps track of this table from now on.
    pub fn forget(&self, table: u64) {
        self.0.lock().tables.remove(&Some(table));
    }

    /// Whether a read of `partition` has failed since [`Damage::take_failed_read`].
    pub fn has_failed_read(&self, partition: Partition) -> bool {
        self.0.lock().partitions.contains(&partition)
    }

    /// Like [`Damage::has_failed_read`], but forgets that read.
    pub fn take_failed_read(&self, partition: Partition) -> bool {
        self.0.lock().partitions.remove(&partition)
    }
}

fn is_damage(error: &StoreError) -> bool {
    error.needs_rebuild() || error.unreadable_table().is_some()
}
