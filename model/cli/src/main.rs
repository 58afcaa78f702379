//! `katakv-model`: checks the protocol of KataKV exhaustively, catches deliberately wrong versions of it, and
//! shows both.

mod cli;

use std::process::ExitCode;

fn main() -> ExitCode {
    katakv_model_search::watchdog::release_memory_with(|| katakv_allocator::collect(true));
    cli::run()
}
