//! What can happen next, and which state it leads to.
//!
//! | file | what it holds |
//! |---|---|
//! | `system` | a scope with the rules that it runs under, and its initial state |
//! | `action` | the actions |
//! | `enabled`, `idempotent`, `no_op` | which actions are possible; of them, idempotent writes, and no-ops |
//! | `moves`, `faults` | the same for moves; which faults may overlap |
//! | `event` | what an action gives to a replica |
//! | `perform` | one transition |
//! | `step_cache` | steps of single replicas, each computed once |
//! | `record` | what a transition adds to the ledger |
//! | `step` | a transition as properties and witnesses see it |

pub(crate) mod action;
pub(crate) mod enabled;
pub(crate) mod event;
pub(crate) mod faults;
pub(crate) mod idempotent;
pub(crate) mod moves;
pub(crate) mod no_op;
pub(crate) mod perform;
pub(crate) mod record;
pub(crate) mod step;
pub(crate) mod step_cache;
pub(crate) mod system;
