//! Which partitions a command without keys covers, if each node has its own slots.
//!
//! A client of Redis Cluster sends such a command to each master in turn, by a list of masters that may be old. If a
//! partition changes its leader meanwhile, the client would miss it, or count it twice. So a node whose partitions have
//! changed fails the command once on each connection. Libraries then ask for the masters again, and begin anew.

use super::state::Connection;
use crate::failure::{Code, Failure};
use katakv_core::Partition;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

/// How long before it connects a client may have begun to ask the masters, if each answers with one reply.
const SWEEP_TIME: Duration = Duration::from_secs(10);

/// How long a scan still lists a partition that this node has handed over. A scan of all masters can take long.
const SCAN_TIME: Duration = Duration::from_mins(5);

/// What a connection knows of the changes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Listing {
    pub(super) opened: Instant,
    /// When the client last got the error.
    told: Option<Instant>,
}

impl Listing {
    pub(super) fn new() -> Listing {
        Listing {
            opened: Instant::now(),
            told: None,
        }
    }
}

impl Connection {
    /// The partitions whose slots this server has now.
    pub(super) async fn own_partitions(&self) -> Result<VecDeque<Partition>, Failure> {
        let Some(nodes) = &self.gateway.nodes else {
            return Ok(Partition::all().collect());
        };
        let mut own = VecDeque::new();
        for (partition, leader) in self.leaders(Partition::all().collect()).await {
            own.extend((leader?.node == nodes.own).then_some(partition));
        }
        Ok(own)
    }

    /// The partitions of a command whose results the client adds up. Each must be covered by exactly one master.
    pub(super) async fn counted_partitions(&mut self) -> Result<VecDeque<Partition>, Failure> {
        let own = self.own_partitions().await?;
        self.report_change(SWEEP_TIME)?;
        Ok(own)
    }

    /// The partitions of a scan, which may return a key twice.
    pub(super) async fn scanned_partitions(&mut self) -> Result<VecDeque<Partition>, Failure> {
        let own = self.own_partitions().await?;
        self.report_change(Duration::ZERO)?;
        let lost_at = |partition| self.gateway.nodes.as_ref()?.leaders.of(partition).lost_at;
        let is_listed =
            |it: &Partition| own.contains(it) || lost_at(*it).is_some_and(|at| at.elapsed() < SCAN_TIME);
        Ok(Partition::all().filter(is_listed).collect())
    }

    /// Fails if the node's partitions have changed since the client was last told. A client that was never told may have
    /// got its list of masters `ahead` of connecting.
    fn report_change(&mut self, ahead: Duration) -> Result<(), Failure> {
        let Some(nodes) = &self.gateway.nodes else {
            return Ok(());
        };
        let changes = Partition::all().map(|partition| nodes.leaders.of(partition));
        let changed = changes.filter_map(|it| it.lost_at.max(it.gained_at)).max();
        let is_news = |changed: Instant| match self.listing.told {
            Some(told) => changed > told,
            None => changed + ahead > self.listing.opened,
        };
        if !changed.is_some_and(is_news) {
            return Ok(());
        }
        self.listing.told = Some(Instant::now());
        Err(Failure::new(
            Code::Unavailable,
            "the slots of this node have changed, so the masters' answers may not add up. Nothing was done. Ask for \
             CLUSTER SLOTS, and send the command to each master again, on the same connection",
        ))
    }
}
