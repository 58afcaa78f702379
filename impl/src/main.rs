//! The `katakv` command. See `katakv --help`.

use std::process::ExitCode;
use std::thread;
use std::time::Duration;

/// Faster than the allocator of the system: see `specs/performance.md`.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// How often memory that has been free for a while goes back to the system.
const RELEASE_INTERVAL: Duration = Duration::from_secs(2);

fn main() -> ExitCode {
    // Without this thread the process only keeps more memory.
    let _ = thread::Builder::new()
        .name("release-memory".to_owned())
        .spawn(release_memory);
    katakv::cli::main()
}

/// The allocator does this only while it allocates. So an idle node would keep what its start or its last load took.
fn release_memory() {
    loop {
        thread::sleep(RELEASE_INTERVAL);
        mimalloc::collect(false);
    }
}
