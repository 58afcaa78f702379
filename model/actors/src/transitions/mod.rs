//! What can happen next, and which state it leads to.
//!
//! [`Cluster::initial`](crate::Cluster::initial) is where a cluster begins,
//! [`Cluster::enabled`](crate::Cluster::enabled) says what is possible next, and
//! [`Cluster::perform`](crate::Cluster::perform) takes a step. Searches, traces and the replay on real nodes
//! use these three.
//!
//! | file | what it holds |
//! |---|---|
//! | `begin` | a new cluster, and its initial state |
//! | `enabled`, `idempotent`, `no_op` | which actions are possible; of them, idempotent writes, and no-ops |
//! | `moves`, `faults` | the same for moves; which faults may overlap |
//! | `event` | what a fault, a clock or a request gives to a replica |
//! | `perform` | one transition |
//! | `restarts` | which messages of an earlier start a replica may still get |
//! | `record`, `client_history` | what a transition adds to the history; to its reads and writes |

mod begin;
mod client_history;
mod enabled;
pub(crate) mod event;
pub(crate) mod faults;
pub(crate) mod idempotent;
pub(crate) mod moves;
pub(crate) mod no_op;
mod perform;
mod record;
mod restarts;

pub use no_op::request as no_op_request;
