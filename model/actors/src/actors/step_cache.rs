//! Steps of single replicas, each computed once.
//!
//! What a replica does depends only on its own state and on what happens to it. The same pair occurs in
//! hundreds of states of the whole cluster. So each step is computed once, and the states share the resulting
//! replica.
//!
//! This is a cache, not a reduction: it may forget any step at any time.

use super::ReplicaStep;
use crate::world::digest::Digest;
use crate::world::replica::Replica;
use katakv_core::NodeId;
use std::collections::HashMap;
use std::hash::BuildHasherDefault;
use std::sync::{Arc, Mutex};

/// There are many shards, so that threads seldom wait for each other.
const SHARDS: usize = 64;
/// A shard that is full forgets everything.
const SHARD_ENTRIES_MAX: usize = 1 << 12;

/// A replica's id, two 64-bit digests of its state, and the digest of the event. With two digests, the cache
/// is far less likely to mix up two states than a search is with its one fingerprint.
type Key = (NodeId, [u64; 2], u64);

type Shard = Mutex<HashMap<Key, Arc<ReplicaStep>, BuildHasherDefault<Digest>>>;

/// The steps computed so far, under one set of rules.
pub(super) struct StepCache([Shard; SHARDS]);

impl Default for StepCache {
    fn default() -> StepCache {
        StepCache(std::array::from_fn(|_| Mutex::default()))
    }
}

impl StepCache {
    /// The step of `replica` for the event with this digest.
    pub(super) fn get(
        &self,
        replica: &Replica,
        event: u64,
        compute: impl FnOnce() -> ReplicaStep,
    ) -> Arc<ReplicaStep> {
        let key = (replica.node().id(), replica.digests(), event);
        let shard = &self.0[(key.2 ^ key.1[0]) as usize % SHARDS];
        let lock = || shard.lock().expect("nothing panics while it holds a shard");
        if let Some(known) = lock().get(&key) {
            return Arc::clone(known);
        }
        let step = Arc::new(compute());
        let mut shard = lock();
        if shard.len() >= SHARD_ENTRIES_MAX {
            shard.clear();
        }
        shard.insert(key, Arc::clone(&step));
        step
    }
}
