//! Remembers the states in which every property holds, so that a search need not evaluate the properties of
//! `properties/cached.rs` there again.
//!
//! This is a cache, not a reduction: it may forget any digest at any time. It mixes up two states only if their 64-bit
//! digests are equal, as the search does with the states that it has visited.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// The slots take 2 MiB. A search goes depth first, so it usually meets a digest again soon or never.
const SLOTS: usize = 1 << 18;

/// The property digests of states in which all properties hold. Each digest maps to one slot, and evicts the
/// digest that was there. The slots are allocated lazily: a search fills all of them, but most other users of
/// a `Cluster` need none.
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
