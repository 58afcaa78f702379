//! The `katakv` command. See `katakv --help`.

/// Faster than the allocator of the system: see `specs/performance.md`.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    katakv::cli::main()
}
