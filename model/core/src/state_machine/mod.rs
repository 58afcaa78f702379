//! What committed entries do to the store.
//!
//! - `apply.rs`: applying entries, and answering the clients that wait for an outcome
//! - `absence.rs`: whether a key has been absent all the time since it was read
//! - `client_table.rs`, `deduplication.rs`: idempotent writes: a write that is sent again is applied once
//! - `expiry.rs`, `deadlines.rs`: keys with a TTL; `overdue.rs`: requests for a key that is due
//! - `store.rs`: what the protocol needs of a store
//! - `mem_log.rs`, `mem_store.rs`: log and store in memory, for the checker and the tests

pub(crate) mod absence;
pub(crate) mod apply;
pub(crate) mod client_table;
pub(crate) mod deadlines;
pub(crate) mod deduplication;
pub(crate) mod expiry;
pub(crate) mod mem_log;
pub(crate) mod mem_store;
mod overdue;
pub(crate) mod store;

pub use self::absence::{Absence, Absences};
pub use self::apply::{Change, decimal};
pub use self::client_table::{
    ClientRecord, ClientTable, ClientUpdate, IdempotentWrite, WRITES_IN_FLIGHT_MAX, WriteId, WriteResult,
};
pub use self::deadlines::Deadlines;
pub use self::deduplication::Unapplied;
pub use self::expiry::{Expiry, LOG_TIME_AHEAD_MAX_MS};
pub use self::mem_log::{MemLog, bounded};
pub use self::mem_store::MemStore;
pub use self::store::Store;
