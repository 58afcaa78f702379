//! The parts of the model: replicas, disks, the network, clients, and the bounds of a search.
//!
//! | file | what it holds |
//! |---|---|
//! | `replica`, `disk`, `past` | the protocol's node with its disk, timer and clock; what is known of its earlier starts |
//! | `checkpoint` | recovery from a checkpoint, which each crash tries |
//! | `start` | what a replica is told when it starts |
//! | `nodes`, `losses` | the ids of the replicas; what a fault takes from one |
//! | `mutation` | the rules that a replica runs: the correct ones, or a mutant's |
//! | `network`, `late` | messages in flight; how many restarts each has outlived |
//! | `client`, `router` | what a client knows and does, and the router between it and the replicas |
//! | `history`, `client_history` | what clients were answered, and what is spent of the budgets |
//! | `scope`, `scope_rules`, `scope_set` | what bounds a search |
//! | `renaming` | new names for the replicas |
//! | `digest` | hashing |

mod checkpoint;
pub(crate) mod client;
pub(crate) mod client_history;
pub mod digest;
pub(crate) mod disk;
pub(crate) mod history;
pub(crate) mod late;
pub(crate) mod losses;
pub(crate) mod mutation;
pub(crate) mod network;
pub mod nodes;
mod past;
pub(crate) mod renaming;
pub(crate) mod replica;
pub(crate) mod router;
pub(crate) mod scope;
mod scope_rules;
pub(crate) mod scope_set;
pub(crate) mod start;
