//! The checks of the suite, and those of the repository: documents, scripts, structure and releases.
//!
//! Cargo runs test programs one after another. Within one, tests that wait overlap with those that compute.

mod ci;
mod cli;
mod documents;
mod generated;
mod help;
mod reference;
mod releases;
mod replay;
mod shrink;
mod structure;
mod tour;
mod validate;
mod your_node;

#[path = "../support/programs.rs"]
mod programs;

use katakv_allocator as _;
