//! Tells [the rules](katakv_policy::replica) what is wrong with a replica, and serves only what they allow.

use super::Worker;
use crate::error::ServeError;
use katakv_core::{Correct, Fate, Index, Input, NodeId, Partition, Reply, RequestId, Store};
use katakv_policy::replica::{Condition, Data, Halt, Peer, Replica, ReplicaRules};

impl Worker {
    pub(super) fn condition(&self, partition: Partition) -> Condition {
        let store = self.driver.node(partition).store();
        let halt = || match store.may_resume() {
            true => Halt::HasPassed,
            false => Halt::Lasts,
        };
        Condition {
            has_failed_read: self.driver.stores().damage().has_failed_read(partition),
            halt: store.has_halted().then(halt),
            ..self.node_condition
        }
    }

    pub(super) fn replica(&self, partition: Partition) -> Replica {
        let node = self.driver.node(partition);
        Replica {
            id: node.id(),
            leader: node.leader(),
            condition: self.condition(partition),
            peers: node.peers().map(|peer| self.peer(partition, peer)).collect(),
        }
    }

    pub(super) fn peer(&self, partition: Partition, id: NodeId) -> Peer {
        let progress = self.driver.node(partition).progress_of(id);
        Peer {
            id,
            files: self.health.peer_reports.reported_files(id),
            blockers: self.blockers(partition, id),
            matched: progress.map_or(Index::ZERO, |progress| progress.matched),
        }
    }

    /// Whether the replica may hand out `data` from its store. Every request asks, so a healthy replica skips
    /// gathering the facts for the rules.
    pub(super) fn may_serve(&self, partition: Partition, data: Data) -> bool {
        self.condition(partition) == Condition::HEALTHY || Correct.may_serve(&self.replica(partition), data)
    }

    /// Whether `reply` says that a truncated write is not in the quarantine, although the replica cannot know that.
    pub(super) fn may_lack_lost_write(&self, request: RequestId, reply: &Reply) -> bool {
        let is_unknown = |partition| !self.may_serve(partition, Data::LostWrites);
        matches!(
            reply,
            Reply::Fate {
                fate: Fate::Truncated,
                lost: None,
                ..
            }
        ) && self.requests.partition_of(request).is_some_and(is_unknown)
    }

    /// Ends the halt of a replica.
    pub(super) fn resume(&mut self, partition: Partition) -> Result<(), ServeError> {
        tracing::info!(%partition, "the replica applies entries again");
        self.driver.resume(partition);
        self.handle(partition, Input::Resume)
    }
}
