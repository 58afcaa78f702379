//! Where every property holds, so that a search does not evaluate those of `properties/cached.rs` there again.
//!
//! This is a cache, not a reduction: it may forget any digest at any time. It mixes up two states only if their 64-bit
//! digests are equal, as the search does with the states that it has visited.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// 2 MiB. A search goes depth first, so it mostly meets a digest again soon or never.
const SLOTS: usize = 1 << 18;

/// The digests of what properties read, where all of them hold. Each digest has one slot, which it takes from the one
/// before. A search fills all of them, most other users of a `Cluster` none.
pub(crate) struct PropertyCache(LazyLock<Box<[AtomicU64]>>);

impl Default for PropertyCache {
    fn default() -> PropertyCache {
        PropertyCache(LazyLock::new(|| {
            (0..SLOTS).map(|_| AtomicU64::default()).collect()
        }))
    }
}

impl PropertyCache {
    pub(crate) fn contains(&self, digest: u64) -> bool {
        self.slot(digest).load(Ordering::Relaxed) == digest
    }

    pub(crate) fn insert(&self, digest: u64) {
        self.slot(digest).store(digest, Ordering::Relaxed);
    }

    fn slot(&self, digest: u64) -> &AtomicU64 {
        &self.0[digest as usize % SLOTS]
    }
}
