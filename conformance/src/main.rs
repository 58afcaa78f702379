//! `katakv-conformance`; see the library for what it does.

use std::process::ExitCode;

/// Faster than the allocator of the system.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    katakv_conformance::cli::main()
}
