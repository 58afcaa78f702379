//! Writes that a leader has acknowledged at level `leader`: their number is bounded, and none is forgotten.

use super::MAJORITY;
use crate::by_node::ByNode;
use crate::property_list::{BrokenProperty, CheckCounts, Property};
use crate::replica::ModelNode;
use crate::replicas::Replicas;
use katakv_core::{EntryId, Log, NodeId, Store};
use std::collections::VecDeque;

#[derive(Default)]
pub struct LeaderAcks {
    /// For each replica, the entries that it has acknowledged and that are still in its log.
    acknowledged: ByNode<Vec<EntryId>>,
    /// The acknowledged entries of the last epoch that were not yet on a majority of disks.
    unreplicated: VecDeque<EntryId>,
}

impl LeaderAcks {
    pub fn restarted(&mut self, node: &ModelNode, is_restored: bool) {
        // A replica that has lost its disk has also lost the writes that it acknowledged.
        if node.log().last() == EntryId::ZERO || is_restored {
            self.note_given_up(node.id());
        }
    }

    pub fn note_given_up(&mut self, node: NodeId) {
        self.acknowledged[node].clear();
    }

    pub fn check_acknowledged(
        &mut self,
        node: &ModelNode,
        at: EntryId,
        replicas: &Replicas,
        checks: &mut CheckCounts,
    ) -> Result<(), BrokenProperty> {
        self.acknowledged[node.id()].push(at);
        let is_replicated = |at: &EntryId| replicas.copies(*at) >= MAJORITY;
        while self
            .unreplicated
            .pop_front_if(|first| first.epoch != at.epoch || is_replicated(first))
            .is_some()
        {}
        self.unreplicated.push_back(at);
        let count = self.unreplicated.iter().filter(|at| !is_replicated(at)).count();
        let bound = node.config().limits.leader_acks_max as usize;
        checks.require(Property::LeaderAcksBounded, count <= bound, || {
            format!("{count} writes are acknowledged at level leader and not on a majority of disks")
        })
    }

    /// Checks that a replica that has truncated its log keeps the removed entries that it had acknowledged in
    /// quarantine.
    pub fn check_truncated(
        &mut self,
        node: &ModelNode,
        checks: &mut CheckCounts,
    ) -> Result<(), BrokenProperty> {
        if !node.config().limits.quarantine {
            return Ok(());
        }
        let is_gone = |at: &mut EntryId| node.log().epoch_at(at.index) != Some(at.epoch);
        let lost: Vec<EntryId> = self.acknowledged[node.id()].extract_if(.., is_gone).collect();
        for at in lost {
            let quarantined = node.store().quarantined(at, 1, usize::MAX);
            let is_kept = quarantined.first().is_some_and(|entry| entry.id == at);
            checks.require(Property::LostWritesQuarantined, is_kept, || {
                format!(
                    "{} has acknowledged {at}, which is neither in its log nor in quarantine",
                    node.id()
                )
            })?;
        }
        Ok(())
    }
}
