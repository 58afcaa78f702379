//! The built-in searches and their commands.
//!
//! Cargo runs test programs one after another. Within one, tests that wait overlap with those that compute.

mod cli;
mod coverage;
mod diagram;
mod golden;
mod guarantees;
mod keys;
mod mix;
mod mutants;
mod narrowed;
mod proof;
mod raised;
mod reached;
mod scopes;

#[path = "../support/bounds.rs"]
mod bounds;
#[path = "../support/mixing.rs"]
mod mixing;
#[path = "../support/program.rs"]
mod program;

use katakv_allocator as _;
