//! What a node with a damaged file leaves to other replicas. The node goes on voting and logging.

use super::Worker;
use crate::error::ServeError;
use katakv_core::takeover::Obstacle;
use katakv_core::{Fate, Input, Partition, Reply, RequestId, Store};
use std::time::Duration;

/// Two halted replicas give a partition to each other. Each waits this long before it does so again.
const HAND_BACK_PAUSE: Duration = Duration::from_millis(500);

impl Worker {
    /// Gives each partition that this damaged node leads to an intact node, because a leader must be able to read
    /// every key. Where a read has `failed`, another damaged node will do: its damage is probably somewhere else.
    pub(super) fn hand_over_for_damage(&mut self, failed: &[Partition]) -> Result<(), ServeError> {
        self.health.peer_outlooks.poll();
        for partition in self.driver.partitions() {
            if self.withholds_values(partition) {
                self.snapshots.cancel(partition);
            }
            if !self.has_halted(partition) {
                self.hand_over_damaged(partition, failed.contains(&partition))?;
            }
        }
        Ok(())
    }

    /// Lets each replica go on that has halted at a table which can be read again.
    pub(super) fn resume_halted(&mut self) -> Result<(), ServeError> {
        for partition in self.driver.partitions() {
            if self.driver.node(partition).store().may_resume() {
                tracing::info!(%partition, "the replica applies entries again");
                self.driver.resume(partition);
                // This input says nothing, but every step applies the entries that wait.
                self.handle(partition, Input::Synced(0))?;
            }
        }
        Ok(())
    }

    /// A halted leader serves nobody, so it hands over at once. [`Worker::hand_over_for_damage`] runs only once a second.
    pub(super) fn hand_over_if_halted(&mut self) -> Result<(), ServeError> {
        for partition in self.driver.partitions() {
            if self.has_halted(partition) && !self.has_begun_transfer_within(partition, HAND_BACK_PAUSE) {
                self.hand_over_damaged(partition, false)?;
            }
        }
        Ok(())
    }

    fn hand_over_damaged(&mut self, partition: Partition, has_failed_read: bool) -> Result<(), ServeError> {
        let has_halted = self.has_halted(partition);
        let node = self.driver.node(partition);
        if !node.serving() || node.transfer_target().is_some() {
            return Ok(());
        }
        let mut peers = Vec::from_iter(node.peers());
        let is_intact = |peer| self.health.peer_outlooks.is_intact(peer);
        // Damaged nodes take turns, so that the one that can read a key is reached.
        peers.sort_by_cached_key(|peer| (!is_intact(*peer), *peer < node.id(), *peer));
        let serves_more =
            |peer| self.withholds_values(partition) && !self.health.peer_outlooks.suspects_old_values(peer);
        peers.retain(|peer| is_intact(*peer) || has_halted || has_failed_read || serves_more(*peer));
        // For a halted leader, even a slow successor is better.
        let is_bearable = |obstacle: Obstacle| has_halted && !obstacle.rules_out();
        let successor = peers.into_iter().find(|peer| {
            self.obstacles(partition, *peer).into_iter().all(is_bearable)
                && !self.has_just_failed(partition, *peer)
        });
        if let Some(to) = successor {
            tracing::info!(%partition, %to, "transferring leadership, because this node has reported a fault of a file");
            self.begin_transfer(partition, Some(to))?;
        }
        Ok(())
    }

    fn has_halted(&self, partition: Partition) -> bool {
        self.driver.node(partition).store().has_halted()
    }

    /// Whether `reply` may lack a lost write because the quarantine could not be read.
    pub(super) fn may_lack_lost_write(&self, request: RequestId, reply: &Reply) -> bool {
        let has_failed_read = |partition| self.driver.stores().damage().has_failed_read(partition);
        matches!(
            reply,
            Reply::Fate {
                fate: Fate::Truncated,
                lost: None,
                ..
            }
        ) && self.requests.partition_of(request).is_some_and(has_failed_read)
    }

    /// Whether no value of `partition` may leave this node, because some may be outdated without any read noticing.
    /// If every replica has that kind of damage, there is no better copy to wait for, and the leader serves.
    pub(super) fn withholds_values(&self, partition: Partition) -> bool {
        if self.has_halted(partition) {
            return true;
        }
        if !self.health.scrub.has_damaged_table() {
            return false;
        }
        let node = self.driver.node(partition);
        if !self.health.scrub.suspects_old_values() {
            // An invalid block may be the edge of stale sectors. That is unlikely, so it counts only if it costs no read.
            let is_better = |leader| leader != node.id() && self.health.peer_outlooks.is_intact(leader);
            return node.leader().is_some_and(is_better);
        }
        let is_suspect = |peer| self.health.peer_outlooks.suspects_old_values(peer);
        node.leader() != Some(node.id()) || !node.peers().all(is_suspect)
    }
}
