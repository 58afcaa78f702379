//! Backups: a snapshot of every partition in a directory, and new data directories made from it.
//!
//! ```text
//!   manifest      the cluster, and for each partition: its last entry, the items, their bytes and checksum
//!   p0.state      blocks (see `blocks.rs`): a header with the epoch history, then pages of items
//!   ...
//!   p9.state
//! ```
//! The snapshot of a partition has all entries up to its last one, and nothing after it. Snapshots of two
//! partitions are of different moments. That is consistent, because no operation changes two partitions.
//!
//! Checksums cover every byte: those of the blocks, those of all items in the manifest, and the manifest's
//! own in its last line. The manifest is written last and renamed when it is complete. So an interrupted
//! backup has none.
//!
//! `create.rs` makes a backup of a running cluster, and `recover.rs` of stopped nodes, which `histories.rs`
//! compares. `restore.rs` verifies and restores it. `files.rs` and `manifest.rs` have the formats.
//! `repartition.rs` converts data from before 0.1.0, whose keys were in other partitions.

mod create;
mod error;
mod files;
mod histories;
mod manifest;
mod recover;
mod repartition;
mod restore;
mod survivors;

pub use create::create;
pub use error::BackupError;
pub use manifest::{Manifest, Marks, PartitionManifest};
pub use recover::recover_with;
pub use recover::{Missing, RecoverError, Recovered, Source, recover};
pub use repartition::repartition;
pub use restore::{restore, verify};
pub use restore::{restore_with, verify_against};
