//! What must be synced before it counts, and how a replica comes back from its disk.
//!
//! - `sync_queue.rs`: messages and votes that are held until their records are synced
//! - `recover.rs`, `recover_error.rs`: from the synced records to a replica that restarts
//! - `recall.rs`: a restarted replica asks its peers what it had promised, in case its disk has gone back
//! - `first_start.rs`: a replica with an empty disk asks whether its cluster has begun, in case the disk is a lost one
//! - `checkpoint.rs`: a few records that replace all records before them
//! - `quarantine.rs`: the operations of truncated entries, for questions about lost writes

pub(crate) mod checkpoint;
mod first_start;
pub(crate) mod quarantine;
pub(crate) mod recall;
pub(crate) mod recover;
pub(crate) mod recover_error;
pub(crate) mod sync_queue;
