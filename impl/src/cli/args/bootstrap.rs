//! The options that say which other nodes a new or restored node waits for before it bootstraps a cluster.

#[derive(Debug, clap::Args)]
pub(crate) struct BootstrapArgs {
    /// Bootstrap a cluster only when all other nodes have said that they are new, too. This is the default
    #[arg(long)]
    wait_for_all: bool,
    /// Bootstrap a cluster without the nodes that cannot be reached for five seconds
    ///
    /// The others must have two replicas of every partition, and all of them need this flag. If a missing node has the only
    /// data that is left, a second cluster begins beside it. So keep this flag out of start scripts.
    #[arg(long, conflicts_with = "wait_for_all")]
    wait_for_quorum: bool,
}

impl BootstrapArgs {
    pub(crate) fn waits_for_all(&self) -> bool {
        self.wait_for_all || !self.wait_for_quorum
    }
}
