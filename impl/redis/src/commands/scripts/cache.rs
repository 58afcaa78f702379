//! The scripts that this process knows.

use katakv_core::Bytes;
use parking_lot::Mutex;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use std::collections::{BTreeMap, VecDeque};

/// The most memory that the cached scripts may take. Beyond that the oldest are evicted, and their clients
/// load them again.
const CACHE_BYTES_MAX: usize = 16 << 20;
/// The memory that a cached script takes besides its text.
const OVERHEAD_BYTES: usize = 200;

#[derive(Default)]
pub(crate) struct Scripts {
    known: Mutex<CachedScripts>,
}

#[derive(Default)]
struct CachedScripts {
    sources: BTreeMap<String, Bytes>,
    oldest_first: VecDeque<String>,
    bytes: usize,
}

pub(super) fn sha1(bytes: &[u8]) -> String {
    hex::encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes))
}

impl Scripts {
    /// Adds a script to the cache, and returns its name, which is its SHA-1.
    pub(super) fn insert(&self, source: &Bytes) -> String {
        let (name, mut known) = (sha1(source), self.known.lock());
        if known.sources.insert(name.clone(), source.clone()).is_none() {
            known.oldest_first.push_back(name.clone());
            known.bytes += source.len() + OVERHEAD_BYTES;
        }
        while known.bytes > CACHE_BYTES_MAX
            && let Some(oldest) = known.oldest_first.pop_front()
            && let Some(source) = known.sources.remove(&oldest)
        {
            known.bytes -= source.len() + OVERHEAD_BYTES;
        }
        name
    }

    pub(super) fn get(&self, name: &[u8]) -> Option<Bytes> {
        let name = String::from_utf8_lossy(name).to_ascii_lowercase();
        self.known.lock().sources.get(&name).cloned()
    }

    pub(super) fn clear(&self) {
        *self.known.lock() = CachedScripts::default();
    }

    pub(super) fn has(&self, source: &[u8]) -> bool {
        let name = sha1(source);
        self.known.lock().sources.contains_key(&name)
    }
}
