//! What a node with a damaged file leaves to other replicas. It goes on voting, logging and applying.

use super::Worker;
use crate::error::ServeError;
use katakv_core::Partition;

impl Worker {
    /// Gives each partition that this damaged node leads to an intact node, because a leader must be able to read
    /// every key. Once a read has failed, another damaged node will do: its damage is probably somewhere else.
    pub(super) fn hand_over_for_damage(&mut self) -> Result<(), ServeError> {
        self.health.peer_outlooks.poll();
        for partition in self.driver.partitions() {
            if self.withholds_values(partition) {
                self.snapshots.cancel(partition);
            }
            let has_failed_read = self.driver.stores().damage().take_failed_read(partition);
            let node = self.driver.node(partition);
            if !node.serving() || node.transfer_target().is_some() {
                continue;
            }
            let mut peers = Vec::from_iter(node.peers());
            let is_intact = |peer| self.health.peer_outlooks.is_intact(peer);
            // Damaged nodes take turns, so that the one that can read a key is reached.
            peers.sort_by_cached_key(|peer| (!is_intact(*peer), *peer < node.id(), *peer));
            peers.retain(|peer| is_intact(*peer) || has_failed_read || self.withholds_values(partition));
            let successor = peers.into_iter().find(|peer| {
                self.obstacles(partition, *peer).is_empty() && !self.has_just_failed(partition, *peer)
            });
            if let Some(to) = successor {
                tracing::info!(%partition, %to, "transferring leadership, because this node has a damaged file");
                self.begin_transfer(partition, Some(to))?;
            }
        }
        Ok(())
    }

    /// Whether no value of `partition` may leave this node, because some may be outdated without any read noticing.
    /// If every voter has that kind of damage, there is no better copy to wait for, and the leader serves.
    pub(super) fn withholds_values(&self, partition: Partition) -> bool {
        if !self.health.scrub.suspects_old_values() {
            return false;
        }
        let node = self.driver.node(partition);
        let mut voters = node.peers().filter(|peer| self.is_voter(partition, *peer));
        node.leader() != Some(node.id())
            || voters.any(|peer| !self.health.peer_outlooks.suspects_old_values(peer))
    }
}
