//! Spreads leaders evenly over the nodes. After failovers a node may lead most partitions, and have most of the
//! work.
//!
//! The placement says who should lead each partition ([`Placement::leaders`]), so nodes need not agree on it. Any
//! other leader transfers its leadership once it has led for a while. Clients wait for a moment, as for every
//! leadership transfer.

use super::Worker;
use super::transfer_leadership::cannot_lead;
use crate::error::ServeError;
use katakv_client::placement::Placement;
use katakv_core::{Input, Log, NodeId, PARTITIONS, Partition, Role};
use std::time::Duration;
use tokio::time::Instant;

/// The pause between two partitions, so that most of them are always available.
const PAUSE: Duration = Duration::from_secs(1);

/// How many entries the next leader may lack. Writes wait while it catches up.
pub(super) const ENTRIES_BEHIND_MAX: u64 = 100;

/// When a worker transfers leadership to another node.
#[derive(Debug)]
pub(super) struct Balance {
    /// How long it has led before. `None` is never.
    after: Option<Duration>,
    /// Who should lead each partition.
    leaders: [NodeId; PARTITIONS as usize],
    next: Instant,
}

impl Balance {
    pub(super) fn new(after: Option<Duration>, placement: &Placement) -> Balance {
        Balance {
            after,
            leaders: placement.leaders(),
            next: Instant::now(),
        }
    }
}

impl Worker {
    /// Transfers one partition to the node that should lead it, if that node can.
    pub(super) fn balance_leaders(&mut self) -> Result<(), ServeError> {
        let now = Instant::now();
        let Some(after) = self.balance.after.filter(|_| self.balance.next <= now) else {
            return Ok(());
        };
        self.balance.next = now + PAUSE.min(after);
        let mut partitions = self.driver.partitions();
        let next = partitions.find_map(|partition| {
            let to = self.balance.leaders[usize::from(partition.0)];
            let is_settled = self.leaders[usize::from(partition.0)].since + after <= now;
            (is_settled && self.can_transfer(partition, to)).then_some((partition, to))
        });
        let Some((partition, to)) = next else {
            return Ok(());
        };
        // If it does not succeed, the next attempt comes as late as this one.
        self.leaders[usize::from(partition.0)].since = now;
        tracing::info!(%partition, %to, "transferring leadership, to balance the nodes");
        self.handle(partition, Input::Transfer { to: Some(to) })
    }

    /// Whether this node leads `partition`, and `to` could go on at once.
    pub(super) fn can_transfer(&self, partition: Partition, to: NodeId) -> bool {
        let node = self.driver.node(partition);
        let Role::Leader(leadership) = node.role() else {
            return false;
        };
        let peers = node.config().peers.iter().zip(&leadership.progress);
        let mut matched = peers
            .filter(|(peer, _)| **peer == to)
            .map(|(_, progress)| progress.matched);
        node.serving()
            && node.transfer_target().is_none()
            && cannot_lead(node, to).is_none()
            && matched.any(|matched| matched.0 + ENTRIES_BEHIND_MAX >= node.log().last().index.0)
    }
}
