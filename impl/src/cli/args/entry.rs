//! The arguments that name a write's log entry and its partition.

use clap::ArgGroup;
use katakv_core::{EntryId, Partition};

#[derive(Debug, clap::Args)]
#[command(group = ArgGroup::new("place").required(true).args(["key", "partition"]))]
pub(crate) struct EntryArgs {
    /// The write's entry as `put` printed it: the epoch, and the index in the partition's log
    #[arg(value_name = "ENTRY")]
    pub(crate) at: EntryId,
    /// The key that was written
    #[arg(long)]
    key: Option<String>,
    /// The partition of the key
    #[arg(long, value_name = "P")]
    partition: Option<Partition>,
}

impl EntryArgs {
    pub(crate) fn partition(&self) -> Partition {
        let of_key = || Partition::of_key(self.key.as_deref().unwrap_or_default().as_bytes());
        self.partition.unwrap_or_else(of_key)
    }
}
