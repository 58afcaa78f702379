//! How entries get from the leader to its followers, and when they are committed.
//!
//! - `leader.rs`: what the leader sends to each follower, and when
//! - `follower.rs`: what a follower does with an append, and what it answers
//! - `commit.rs`: counting copies, committing, answering writes at their level
//! - `snapshots.rs`: dropping the beginning of the log, and a snapshot for a follower that still needs it
//! - `log.rs`, `epoch_history.rs`: what the protocol needs of a log, and what is left of dropped entries

pub(crate) mod commit;
pub(crate) mod epoch_history;
pub(crate) mod follower;
pub(crate) mod leader;
pub(crate) mod log;
pub(crate) mod snapshots;

pub use self::epoch_history::EpochHistory;
pub use self::log::Log;
