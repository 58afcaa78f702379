//! Replays traces of the model on real nodes, in lockstep with the model.
//!
//! | file | what it does |
//! |---|---|
//! | `traces` | turns paths that cover every edge of a scope into traces, and traces into files |
//! | `model_run` | the model's side: the transitions of a trace |
//! | `client` | the real client and router, on a network that belongs to the harness |
//! | `real` | real nodes whose disk, network and clock belong to the harness |
//! | `harness` | replays traces, and compares the whole state after each step |
//! | `interleaved` | replays traces with the server's own steps between the model's |
//! | `servers` | replays traces on whole servers, in the simulation |
//! | `saved` | reads the traces that `interleaved` and `servers` have saved |
//! | `shrink` | finds the shortest trace that still diverges |
//! | `divergence_page` | draws a divergence, with the states of model and node side by side |
//! | `drill` | fixed scripts of faults on whole servers, each with an oracle of its own |
//! | `generated` | the named tests that are generated from the three guarantees |
#![allow(
    missing_docs,
    reason = "only `katakv-conformance` and its tools depend on this crate"
)]

mod client;
pub mod divergence_page;
pub mod drill;
mod flattened;
pub mod generated;
pub mod harness;
pub mod interleaved;
mod model_run;
pub mod real;
pub mod saved;
pub mod servers;
pub mod shrink;
pub mod traces;
