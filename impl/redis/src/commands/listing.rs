//! Which partitions a command without keys covers, if each node has its own slots.
//!
//! A client of Redis Cluster sends such a command to each master in turn, by a list of masters that may be old. If a
//! partition changes its leader meanwhile, the client would miss it, or count it twice. So a node whose partitions have
//! changed fails the command once on each connection. Libraries then ask for the masters again, and begin anew.
//!
//! A new connection does not show how old its client's list is. The list may lack a node that has become a master since. So
//! a node that has lost a partition also tells each client address once, however much later it comes.

use super::state::Connection;
use crate::failure::{Code, Failure};
use katakv_core::Partition;
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

/// How long before it connects a client may have begun to ask the masters, if each answers with one reply.
const SWEEP_TIME: Duration = Duration::from_secs(10);

/// How long a scan still lists a partition that this node has handed over. A scan of all masters can take long.
const SCAN_TIME: Duration = Duration::from_mins(5);

/// How many client addresses a node remembers. Those that it forgets are told again.
const ADDRESSES_MAX: usize = 65_536;

/// When each client address last got the error.
pub(crate) type ToldAddresses = Mutex<BTreeMap<IpAddr, Instant>>;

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

    /// The partitions of a scan, which may return a key twice unless the client is known to have a new list of masters.
    pub(super) async fn scanned_partitions(&mut self) -> Result<VecDeque<Partition>, Failure> {
        let own = self.own_partitions().await?;
        self.report_change(Duration::ZERO)?;
        if self.listing.told.is_some() {
            return Ok(own);
        }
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
        let leaders = || Partition::all().map(|partition| nodes.leaders.of(partition));
        let lost = leaders().filter_map(|it| it.lost_at).max();
        let changed = leaders().filter_map(|it| it.gained_at).max().max(lost);
        let is_news = |changed: Instant| match self.listing.told {
            Some(told) => changed > told,
            None => changed + ahead > self.listing.opened,
        };
        let (address, mut told_addresses) = (self.handle.addr.ip(), self.gateway.told_addresses.lock());
        let knows_of_loss = self.listing.told.is_some() || lost <= told_addresses.get(&address).copied();
        if knows_of_loss && !changed.is_some_and(is_news) {
            return Ok(());
        }
        if told_addresses.len() >= ADDRESSES_MAX {
            told_addresses.clear();
        }
        told_addresses.insert(address, Instant::now());
        self.listing.told = Some(Instant::now());
        Err(Failure::new(
            Code::Unavailable,
            "the slots of this node have changed, so the masters' answers may not add up. Nothing was done. Ask for \
             CLUSTER SLOTS, and send the command to each master again, on the same connection",
        ))
    }
}
