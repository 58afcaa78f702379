//! Spreads leaders evenly over the nodes. After failovers a node may lead most partitions, and have most of the
//! work.
//!
//! The placement says who should lead each partition (`Placement::leaders`), so nodes need not agree on it. Any
//! other leader transfers its leadership once it has led for a while. Clients wait for a moment, as for every
//! leadership transfer.

use super::leaders::Leaders;
use super::transfer_leadership::cannot_lead;
use crate::driver::{Driver, Replica};
use crate::health::{Health, PeerHealth};
use katakv_common::placement::KnownLayout;
use katakv_core::{Log, NodeId, Partition};
use katakv_platform::Mechanism;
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
    layout: KnownLayout,
    next: Instant,
}

impl Balance {
    pub(super) fn new(after: Option<Duration>, layout: KnownLayout) -> Balance {
        Balance {
            after,
            layout,
            next: Instant::now(),
        }
    }

    /// A partition to transfer now, and the node that should lead it and can.
    pub(super) fn next_transfer(
        &mut self,
        driver: &Driver,
        health: &Health,
        leaders: &mut Leaders,
    ) -> Option<(Partition, NodeId)> {
        let now = Instant::now();
        let after = self.after.filter(|_| self.next <= now)?;
        self.next = now + PAUSE.min(after);
        let wanted = self.layout.now().placement().leaders();
        let (partition, to) = driver.partitions().find_map(|partition| {
            let to = wanted[usize::from(partition.0)];
            let is_settled = leaders.since(partition) + after <= now;
            (is_settled && health.of(to) == PeerHealth::Fit && can_transfer(driver.node(partition), to))
                .then_some((partition, to))
        })?;
        // If it does not succeed, the next attempt comes as late as this one.
        leaders.renew(partition, now);
        Mechanism::Balanced.reached();
        tracing::info!(%partition, %to, "transferring leadership, to balance the nodes");
        Some((partition, to))
    }
}

/// Whether `node` leads, and `to` could go on at once.
pub(super) fn can_transfer(node: &Replica, to: NodeId) -> bool {
    let matched = node.progress_of(to).map(|progress| progress.matched);
    node.serving()
        && node.members().moving.is_none()
        && node.transfer_target().is_none()
        && cannot_lead(node, to).is_none()
        && matched.is_some_and(|matched| matched.0 + ENTRIES_BEHIND_MAX >= node.log().last().index.0)
}
