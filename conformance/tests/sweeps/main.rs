//! The long replays: every edge, scope, mutant or release in turn.

mod cli;
mod releases;
mod replay;

#[path = "../support/programs.rs"]
mod programs;

use katakv_allocator as _;
