//! Presents the results of the model checker to people and tools.
//!
//! | file | what it makes |
//! |---|---|
//! | `table.rs`, `json.rs`, `junit.rs` | the results of `check`: as tables, as JSON, and for CI systems |
//! | `guarantee.rs` | the verdict on a guarantee, on one screen |
//! | `help.rs` | the guarantees and the groups of commands in `--help` |
//! | `reached.rs` | what a search has reached of its bounds |
//! | `mix.rs`, `outcomes.rs` | the results of `mix`; those of liveness, and of a user's own properties |
//! | [`diagram`], [`report`] | pictures of traces, and the page of a run |
//! | `live_check.rs` | a check that shows its progress, and each result as soon as there is one |
//! | `trace_source.rs` | the trace that a name, a scope or a file stands for |
//! | `nearest_miss.rs` | how close a changed protocol gets to a witness that it lacks |
//! | [`explain`], [`harm`] | why a path is a counterexample; how it goes on until a client is harmed |
//! | `golden.rs` | the traces and pictures beside the specification |
//! | [`explore`] | Stateright's Explorer, and how it shows a state |

pub mod diagram;
pub mod explain;
pub mod explore;
pub mod golden;
pub mod guarantee;
pub mod harm;
#[cfg(not(target_family = "wasm"))]
pub mod help;
pub mod json;
pub mod junit;
pub mod live_check;
pub mod mix;
pub mod nearest_miss;
pub mod outcomes;
pub mod reached;
pub mod report;
pub mod table;
pub mod trace_source;
