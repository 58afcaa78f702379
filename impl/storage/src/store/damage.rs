//! The damage that a store has met and survived.
//!
//! Only applying an entry cannot do without a row. Any other work that meets damage gives up, and leaves a note here.
//! The node reports it as it reports the findings of its scrub.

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
}

impl Damage {
    /// Notes why a read of `partition`, for a client or a peer, has failed.
    pub(super) fn note_read(&self, partition: Partition, error: &StoreError) {
        let is_new = self.0.lock().partitions.insert(partition);
        if error.needs_rebuild() || error.unreadable_table().is_some() {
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

    /// The same, and forgets that read.
    pub fn take_failed_read(&self, partition: Partition) -> bool {
        self.0.lock().partitions.remove(&partition)
    }
}
