//! The built-in searches, their commands, and the small models beside the main one.
//!
//! Cargo runs test programs one after another. Within one, tests that wait overlap with those that compute.

mod actors;
mod caches;
mod cli;
mod coverage;
mod diagram;
mod founding;
mod golden;
mod guarantees;
mod keys;
mod mix;
mod mutants;
mod node_list;
mod proof;
mod raised;
mod reached;
mod recoverability;
mod reductions;
mod renaming;
mod salvage;
mod scopes;
mod upgrade;

/// As in the program: searches are faster than with the allocator of the system.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
