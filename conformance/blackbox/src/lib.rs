//! Tests any program as one replica of a partition: `katakv-conformance test`, described in `specs/your-code/your-node.md`.
//!
//! A case is a path of the model, as one replica sees it. The program takes the place of that replica, and the model
//! plays the other two. Only outputs are compared, so the program's state and records are its own.
//!
//! That is the exact mode. [`guarantees`] is the other one, for a program with a protocol of its own.
//!
//! | file | what it holds |
//! |---|---|
//! | `lines` | the JSON Lines between the suite and a node |
//! | `translate` | converts those lines to and from the protocol's types |
//! | `adapter` | our own replica behind those lines |
//! | `stage` | the five stages: their scopes, and what they compare |
//! | `expected` | the outputs that a node must or may produce in a step |
//! | `case`, `cases` | a path as one replica sees it; all such paths of a stage |
//! | `keys` | spreads the writes of a case over several keys |
//! | `process` | the program, which may hang, exit or flood |
//! | `printed` | parses a line that the program has printed |
//! | `run` | runs a case on a node, and acts as its disk |
//! | `rule`, `failure` | the rule that a difference breaks; a failure, shrunk and drawn |

pub mod adapter;
mod case;
mod cases;
mod expected;
mod failure;
pub mod guarantees;
mod keys;
mod lines;
mod printed;
mod process;
mod rule;
mod run;
mod stage;
#[cfg(test)]
mod tests;
mod translate;

pub use case::possible_steps;
pub use cases::Cases;
pub use failure::Failure;
pub use process::Program;
pub use stage::Stage;
