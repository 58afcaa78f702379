//! `katakv-model`: checks the protocol of KataKV exhaustively, catches deliberately wrong versions of it, and
//! shows both.

mod cli;

use std::process::ExitCode;

/// Faster than the allocator of the system.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    katakv_model_search::watchdog::release_memory_with(|| mimalloc::collect(true));
    cli::run()
}
