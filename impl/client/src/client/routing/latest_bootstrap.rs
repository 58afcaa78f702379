//! The bootstrap of the cluster, as the latest response has named it. It changes if the cluster is made again under its id.

use katakv_wire::wire::BootstrapId;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The bootstrap id from the latest response. Clones share the value. Every request reads it, so it is an
/// atomic instead of a lock.
#[derive(Clone, Debug, Default)]
pub(crate) struct LatestBootstrap(Arc<AtomicU64>);

impl LatestBootstrap {
    pub(crate) fn get(&self) -> Option<BootstrapId> {
        let id = self.0.load(Ordering::Relaxed).checked_sub(1)?;
        Some(BootstrapId(id as u32))
    }

    pub(crate) fn set(&self, bootstrap: Option<BootstrapId>) {
        if self.get() != bootstrap {
            let stored = bootstrap.map_or(0, |BootstrapId(id)| u64::from(id) + 1);
            self.0.store(stored, Ordering::Relaxed);
        }
    }
}
