//! Durable state, and how a replica recovers from its disk.
//!
//! - `recover.rs`, `recover_error.rs`: from the synced records to a replica that restarts
//! - `salvage.rs`: which log to keep if the replicas are stopped for good
//! - `checkpoint.rs`: a few records that replace all records before them
//! - `quarantine.rs`: the operations of truncated entries, for questions about lost writes

pub(crate) mod checkpoint;
pub(crate) mod quarantine;
pub(crate) mod recover;
pub(crate) mod recover_error;
pub(crate) mod salvage;

pub use self::recover::{Recovery, recover};
pub use self::recover_error::RecoverError;
pub use self::salvage::{Salvage, Survivor, salvage};
