//! Gives memory back to the system that has been free for a while. The allocator does this only while it allocates. So
//! an idle server would keep what its start or its last load took.

use std::thread;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(2);

/// Starts a thread that releases free memory periodically.
pub(crate) fn start() {
    let release = || {
        loop {
            thread::sleep(INTERVAL);
            mimalloc::collect(false);
        }
    };
    // Without this thread the process only keeps more memory.
    let _ = thread::Builder::new()
        .name("release-memory".to_owned())
        .spawn(release);
}
