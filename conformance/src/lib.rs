//! Conformance: real KataKV nodes do what the model says.
//!
//! The model checks the protocol exhaustively. A real node also has a log on disk, a codec, timers
//! and sockets. This crate holds real nodes against the model, in both directions:
//!
//! | folder | what it does |
//! |---|---|
//! | `replay` | model to nodes: real nodes follow every edge of a scope's state graph, and the generated tests. It is a crate of its own |
//! | `processes` | real processes: their leader is killed, their disks are lost, and they are restarted in turn |
//! | `simulation` | whole clusters with faults, in one process, each decided by one seed. It is a crate of its own |
//! | `validate` | processes to model: what nodes have recorded is replayed through the protocol. It is a crate of its own |
//! | `seeded_bugs` | a test of the tests: patches put bugs into the code, and a layer must catch each. The crate in `mutate` builds them |
//! | `cli` | the commands, and the main job that runs every check |
#![allow(
    missing_docs,
    reason = "the library serves only the program, its tests and `katakv-mutate`"
)]

pub mod cli;
mod machine;
mod processes;
pub mod seeded_bugs;
