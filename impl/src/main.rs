//! The `katakv` command. See `katakv --help`.

use std::process::ExitCode;

/// Faster than the allocator of the system.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    katakv::cli::main()
}
