//! A flag that asks a search to stop with the results so far.

use std::sync::atomic::{AtomicBool, Ordering};

static REQUESTED: AtomicBool = AtomicBool::new(false);

/// Sets the flag. Returns whether it was set before.
pub fn request() -> bool {
    REQUESTED.swap(true, Ordering::Relaxed)
}

/// Whether the flag is set.
pub fn requested() -> bool {
    REQUESTED.load(Ordering::Relaxed)
}
