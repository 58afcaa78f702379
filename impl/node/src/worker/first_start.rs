//! How long new replicas wait for all of their peers, and what the operator is told meanwhile. The core's
//! `first_start.rs` says why they wait.

use crate::driver::{Driver, Replica};
use katakv_core::{NodeId, Partition};
use std::time::Duration;
use tokio::time::Instant;

/// For so long a new cluster waits for its third node. If that has the only data left, it needs time to start.
const PATIENCE: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct FirstStart {
    started: Instant,
    /// It never goes on without a peer.
    waits_for_all: bool,
    /// The partitions whose replicas are still new.
    new: Vec<Partition>,
    has_said_that_it_waits: bool,
    has_said_that_it_is_late: bool,
}

impl FirstStart {
    pub(super) fn new(driver: &Driver, waits_for_all: bool) -> FirstStart {
        let is_new = |partition: &Partition| driver.node(*partition).is_new();
        FirstStart {
            started: Instant::now(),
            waits_for_all,
            new: driver.partitions().filter(is_new).collect(),
            has_said_that_it_waits: false,
            has_said_that_it_is_late: false,
        }
    }

    /// If the replica has to go on waiting after an election timeout: the peers that it asks again instead.
    pub(super) fn waits_for(&mut self, replica: &Replica, now: Instant) -> Option<Vec<NodeId>> {
        if !replica.is_new() {
            return None;
        }
        let missing: Vec<NodeId> = replica.unanswered().collect();
        let is_patient = now < self.started + PATIENCE;
        if !is_patient && !std::mem::replace(&mut self.has_said_that_it_waits, true) {
            let missing = Vec::from_iter(missing.iter().map(NodeId::to_string)).join(" and ");
            match self.waits_for_all {
                true => tracing::warn!("this node is new, and begins when {missing} can be reached"),
                false => tracing::warn!(
                    "this node is new, and {missing} cannot be reached: it begins a new cluster with any other new node"
                ),
            }
        }
        (is_patient || self.waits_for_all).then_some(missing)
    }

    /// Says once if the cluster had begun without this directory.
    pub(super) fn report(&mut self, driver: &Driver) {
        let mut is_late = false;
        self.new.retain(|partition| {
            let replica = driver.node(*partition);
            is_late |= !replica.membership().is_voter();
            replica.is_new()
        });
        if is_late && !std::mem::replace(&mut self.has_said_that_it_is_late, true) {
            tracing::warn!(
                "this node is new, but its cluster has begun: it is rebuilt from the other nodes, and votes when it has \
                 all data. That needs both other replicas with their data: see `katakv status`"
            );
        }
    }
}
