//! The long replays: every edge, scope, mutant or release in turn.

mod cli;
mod releases;
mod replay;

#[path = "../support/programs.rs"]
mod programs;

/// As in the program: searches are faster than with the allocator of the system.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
