//! The names that these types had before 0.1.0. The client has the other former names.

#![allow(deprecated, reason = "the former names refer to each other")]

use crate::connection::attempts::{AttemptError, Attempts};
use crate::connection::calls::CallError;
use crate::placement::Placement;
use crate::session::Session;
use crate::wire::{ClusterId, WrongCluster};
use katakv_core::{EntryId, NodeId, Partition};
#[deprecated(note = "use `AttemptError`")]
pub type Outcome = AttemptError;

impl Session {
    #[deprecated(note = "use `Session::bind_cluster`")]
    pub fn join(&mut self, cluster: ClusterId) -> Result<(), WrongCluster> {
        self.bind_cluster(cluster)
    }

    #[deprecated(note = "use `Session::record_read`")]
    pub fn advance(&mut self, partition: Partition, at: EntryId) {
        self.record_read(partition, at);
    }

    #[deprecated(note = "use `Session::record_write`")]
    pub fn acknowledge(&mut self, partition: Partition, at: EntryId) {
        self.record_write(partition, at);
    }

    #[deprecated(note = "use `Session::resolve_in_doubt`")]
    pub fn settle(&mut self, partition: Partition) {
        self.resolve_in_doubt(partition);
    }
}

impl CallError {
    #[deprecated(note = "use `CallError::maybe_applied`")]
    pub fn maybe_done(&self) -> bool {
        self.maybe_applied()
    }
}

impl Attempts {
    #[deprecated(note = "use `Attempts::record`")]
    pub fn note(&mut self, node: NodeId, outcome: Outcome) {
        self.record(node, outcome);
    }
}

impl Placement {
    #[deprecated(note = "use `Placement::THREE_NODES`")]
    pub const OF_THREE: Placement = Placement::THREE_NODES;
}
