//! Replays each trace once in a process. Several tests may have the same trace, within a guarantee or across
//! guarantees.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// Whether each replay has passed, by its description.
static HAS_PASSED: Mutex<BTreeMap<String, Arc<Mutex<bool>>>> = Mutex::new(BTreeMap::new());

/// Calls `replay`, unless a replay with the same `description` has passed. A failed replay runs again, so
/// that each of its tests reports the failure in full.
pub(super) fn replay_unless_passed<T: Default>(
    description: String,
    replay: impl FnOnce() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let mut all = HAS_PASSED.lock().unwrap_or_else(PoisonError::into_inner);
    let own = Arc::clone(all.entry(description).or_default());
    drop(all);
    let mut has_passed = own.lock().unwrap_or_else(PoisonError::into_inner);
    if *has_passed {
        return Ok(T::default());
    }
    replay().inspect(|_| *has_passed = true)
}
