//! Which partitions a command without keys covers, if each node has its own slots.
//!
//! A client of Redis Cluster sends such a command to each master in turn, which is a *sweep*. Two things can
//! make it miss keys:
//!
//! - **A partition changes its leader during the sweep.** The former leader then still includes it in scans
//!   for a while, and so does any master whose scan is slow. So a sweep may return a key twice. The other
//!   commands must cover each key once, so they fail for a while. They use an error that libraries do not
//!   retry, because redis-py keeps the answers that it has, and asks only the remaining masters again.
//! - **The client's list of masters lacks a node that has become one.** So a node that has lost a partition
//!   answers `CLUSTERDOWN` once, which makes libraries fetch the list. A new connection does not show how old
//!   its client's list is, so the node also tells each client address once.
//!
//! A node that has restarted or was rebuilt counts as having lost every partition. redis-py 8 repeats a
//! command after `CLUSTERDOWN`, but redis-py 5 may pass the error on. So may an asyncio client whose pool has
//! more connections than it makes retries, because a node cannot tell those connections from other clients.

use super::state::Connection;
use crate::cursors::Position;
use crate::failure::{Code, Failure};
use katakv_core::{PARTITIONS, Partition};
use katakv_wire::local_leaders::LocalLeader;
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::mem;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

/// How long a sweep with one reply from each master may take, beside the time in which the masters read their keys.
const SWEEP_TIME: Duration = Duration::from_secs(5);

/// How long a scan still lists a partition that this node has handed over.
const SCAN_TIME: Duration = Duration::from_mins(5);

/// If no master's scan takes longer, even a sweep of ten masters leaves most of [`SCAN_TIME`] to the client's pauses.
const QUICK_SCAN_TIME: Duration = Duration::from_secs(10);

/// How many client addresses a node remembers. A forgotten address gets `CLUSTERDOWN` again.
const ADDRESSES_MAX: usize = 65_536;

/// When each client address last got `CLUSTERDOWN` because this node had lost a partition.
pub(crate) type NotifiedAddresses = Mutex<BTreeMap<IpAddr, Instant>>;

/// The times from which a connection can tell which changes of leader its client may have missed.
#[derive(Clone, Copy, Debug)]
pub(super) struct ListingTimes {
    pub(super) opened: Instant,
    /// When this connection last got `CLUSTERDOWN` because the node had lost a partition.
    notified: Option<Instant>,
    /// When the connection last began a scan, or when it was opened if it has begun none.
    scanned: Instant,
}

impl ListingTimes {
    pub(super) fn new() -> ListingTimes {
        ListingTimes {
            opened: Instant::now(),
            notified: None,
            scanned: Instant::now(),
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
        for (partition, leader) in self.read_leader_positions(Partition::all().collect()).await {
            own.extend((leader?.node == nodes.own).then_some(partition));
        }
        Ok(own)
    }

    /// Runs `cover` on this server's partitions, for a command whose results the client adds up over all
    /// masters. Fails if a change of leader may make the client miss a partition or count it twice.
    pub(super) async fn run_on_own_partitions<T>(
        &mut self,
        cover: impl AsyncFnOnce(&mut Connection, VecDeque<Partition>) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let own = self.own_partitions().await?;
        self.refuse_after_change(SWEEP_TIME)?;
        self.report_loss()?;
        let began = Instant::now();
        let count = own.len().max(1) as u32;
        let result = cover(self, own).await?;
        // Check again, for the time of a whole sweep. The other masters take about as long for each
        // partition.
        self.refuse_after_change(SWEEP_TIME + began.elapsed() * u32::from(PARTITIONS) / count)?;
        Ok(result)
    }

    /// The partitions of a scan: this server's, and those that it may have had when the sweep began.
    pub(super) async fn scanned_partitions(&mut self) -> Result<VecDeque<Partition>, Failure> {
        let own = self.own_partitions().await?;
        self.report_loss()?;
        let scanned = mem::replace(&mut self.listing.scanned, Instant::now());
        let lost_at = |partition| {
            let leaders = &self.gateway.nodes.as_ref()?.leaders;
            leaders
                .of(partition)
                .lost_at
                .max(leaders.restarted_at.get().copied())
        };
        let is_recent = |at: Instant| at > scanned || at.elapsed() < SCAN_TIME;
        let is_listed = |it: &Partition| own.contains(it) || lost_at(*it).is_some_and(is_recent);
        Ok(Partition::all().filter(is_listed).collect())
    }

    /// Adds to a slow scan the partitions that may have moved during its sweep. Their former leaders may have
    /// stopped listing them by the time the client asks there.
    pub(super) fn add_moved_partitions(&self, scan: &mut Position) {
        if scan.began.elapsed() <= QUICK_SCAN_TIME {
            return;
        }
        let leaders = &self.gateway.cluster.leaders;
        let is_recent = |at| scan.began.saturating_duration_since(at) < SCAN_TIME;
        let has_moved = |it: &mut Partition| leaders.elected_at(*it).is_some_and(is_recent);
        scan.partitions.extend(scan.omitted.extract_if(.., has_moved));
    }

    /// Returns the latest time that `moment` gives for any of the node's partitions.
    fn latest_leader_change(&self, moment: fn(LocalLeader) -> Option<Instant>) -> Option<Instant> {
        let leaders = &self.gateway.nodes.as_ref()?.leaders;
        Partition::all().filter_map(|it| moment(leaders.of(it))).max()
    }

    /// Fails if any partition of the node has changed its leader `within` this time. Changes between other
    /// nodes count too, because the former leader may be dead.
    fn refuse_after_change(&self, within: Duration) -> Result<(), Failure> {
        match self.latest_leader_change(|it| it.lost_at.max(it.moved_at)) {
            Some(changed) if changed.elapsed() < within => Err(Failure::error(
                "slots have just moved, so the masters' answers may not add up. In a few seconds, send the \
                 command to each master again",
            )),
            _ => Ok(()),
        }
    }

    /// Fails with `CLUSTERDOWN` if the node has lost a partition since the client was last notified.
    fn report_loss(&mut self) -> Result<(), Failure> {
        let Some(lost) = self.latest_leader_change(|it| it.lost_at) else {
            return Ok(());
        };
        let (address, mut notified_addresses) =
            (self.handle.addr.ip(), self.gateway.notified_addresses.lock());
        let by_address = notified_addresses
            .get(&address)
            .map(|notified| self.listing.opened.min(*notified));
        if self
            .listing
            .notified
            .or(by_address)
            .is_some_and(|notified| notified >= lost)
        {
            return Ok(());
        }
        if notified_addresses.len() >= ADDRESSES_MAX {
            notified_addresses.clear();
        }
        notified_addresses.insert(address, Instant::now());
        self.listing.notified = Some(Instant::now());
        Err(Failure::new(
            Code::Unavailable,
            "the slots of this node have changed, so your list of masters may be old. Nothing was done. Ask for CLUSTER SLOTS, \
             and send the command to each master again, on the same connection",
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connection::tests::connect;
    use katakv_core::{Elected, Epoch, NodeId};
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn a_slow_scan_lists_each_partition_once_that_has_moved_during_its_sweep() {
        let (connection, _capacity) = connect(None);
        let elect = |partition, epoch| {
            let (epoch, leader) = (Epoch(epoch), NodeId(1));
            let leaders = &connection.gateway.cluster.leaders;
            leaders.record_election(Partition(partition), Elected { epoch, leader });
        };
        let listed = |scan: &mut Position| {
            connection.add_moved_partitions(scan);
            Vec::from_iter(scan.partitions.iter().map(|partition| partition.0))
        };
        (0..PARTITIONS).for_each(|partition| elect(partition, 1));
        advance(SCAN_TIME).await;

        // The client is still with the master before this one.
        elect(3, 2);
        advance(SCAN_TIME / 2).await;
        let scan = &mut Position::beginning([Partition(0)].into());
        assert_eq!(listed(scan), [0]);
        advance(SCAN_TIME).await;
        assert_eq!(listed(scan), [0, 3]);

        elect(0, 2);
        elect(3, 3);
        elect(5, 2);
        elect(6, 1);
        assert_eq!(listed(scan), [0, 3, 5]);
    }
}
