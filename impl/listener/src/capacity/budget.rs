//! The budgets that connections share: connection slots, and memory for requests and replies.
//!
//! A connection that makes progress finds room. When a budget is used up, the connection that has kept its
//! share for longest without progress is closed, and its share is free at once. One address gets at most a
//! part of a budget. When it needs more, one of its own connections is closed.

use super::counters::{Bound, BoundCounters};
use crate::handle::{CloseReason, ConnectionHandle};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// A budget of connection slots or of bytes.
#[derive(Debug)]
pub struct Budget {
    bound: Bound,
    max: usize,
    per_address_max: usize,
    /// For how long a connection keeps its share without progress, even if others need it.
    kept_for: Duration,
    counters: BoundCounters,
    /// The sum of all shares. It changes only while `shares` is locked.
    taken: AtomicUsize,
    shares: Mutex<Shares>,
}

#[derive(Debug, Default)]
struct Shares {
    by_address: BTreeMap<IpAddr, usize>,
    by_connection: BTreeMap<u64, Holder>,
}

/// A connection that has a share.
#[derive(Debug)]
struct Holder {
    connection: Arc<ConnectionHandle>,
    amount: usize,
    /// When the connection last made progress. `None` while it waits for this process, and not for its
    /// client.
    progress: Option<Instant>,
}

/// One connection's part of a budget. Dropping the share returns it to the budget.
#[derive(Debug)]
pub struct Share {
    budget: Arc<Budget>,
    connection: u64,
    amount: usize,
}

impl Budget {
    pub(crate) fn new(
        bound: Bound,
        (max, per_address_max): (usize, usize),
        kept_for: Duration,
        counters: BoundCounters,
    ) -> Arc<Budget> {
        Arc::new(Budget {
            bound,
            max,
            per_address_max,
            kept_for,
            counters,
            taken: AtomicUsize::new(0),
            shares: Mutex::default(),
        })
    }

    /// Takes a share for `connection`. If there is no room, closes connections without progress. Returns
    /// `None` if all other connections make progress, or if `connection` is closed.
    pub fn take(self: &Arc<Self>, connection: &Arc<ConnectionHandle>, amount: usize) -> Option<Share> {
        self.take_sparing(connection, amount, None)
    }

    /// Like [`Budget::take`], but never closes `connection` itself to make room.
    pub fn take_from_others(
        self: &Arc<Self>,
        connection: &Arc<ConnectionHandle>,
        amount: usize,
    ) -> Option<Share> {
        self.take_sparing(connection, amount, Some(connection.id))
    }

    fn take_sparing(
        self: &Arc<Self>,
        connection: &Arc<ConnectionHandle>,
        amount: usize,
        spared: Option<u64>,
    ) -> Option<Share> {
        let address = network_of(connection.addr);
        let mut shares = self.shares.lock();
        if !self.make_room(&mut shares, address, amount, spared) || connection.is_closed() {
            return None;
        }
        self.taken.fetch_add(amount, Ordering::Relaxed);
        *shares.by_address.entry(address).or_default() += amount;
        let holder = shares
            .by_connection
            .entry(connection.id)
            .or_insert_with(|| Holder {
                connection: Arc::clone(connection),
                amount: 0,
                progress: None,
            });
        holder.amount += amount;
        holder.progress.get_or_insert_with(Instant::now);
        Some(Share {
            budget: Arc::clone(self),
            connection: connection.id,
            amount,
        })
    }

    /// The sum of all connections' shares.
    pub fn taken(&self) -> usize {
        self.taken.load(Ordering::Relaxed)
    }

    /// Whether a connection could take a share now.
    pub fn has_room(&self, connection: &ConnectionHandle) -> bool {
        self.taken.load(Ordering::Relaxed) < self.per_address_max
            || self.make_room(&mut self.shares.lock(), network_of(connection.addr), 1, None)
    }

    /// Closes connections without progress until there is room. `false` if the others all make progress.
    fn make_room(&self, shares: &mut Shares, address: IpAddr, amount: usize, spared: Option<u64>) -> bool {
        loop {
            let of_address = shares.by_address.get(&address).copied().unwrap_or(0);
            let among = if of_address + amount > self.per_address_max {
                Some(address)
            } else if self.taken.load(Ordering::Relaxed) + amount > self.max {
                None
            } else {
                return true;
            };
            self.counters.reached(self.bound);
            let Some(stalled) = shares.longest_without_progress(among, self.kept_for, spared) else {
                return false;
            };
            stalled.close(match self.bound {
                Bound::IncompleteRequests | Bound::UnreadReplies => CloseReason::Stalled,
                _ => CloseReason::Idle,
            });
            self.release(shares, stalled.id, None);
        }
    }

    /// Releases `part` of a connection's share, or all of it for `None`. Does nothing if the share was
    /// already released when the connection was closed.
    fn release(&self, shares: &mut Shares, connection: u64, part: Option<usize>) {
        let Some(holder) = shares.by_connection.get_mut(&connection) else {
            return;
        };
        let amount = part.unwrap_or(holder.amount);
        let address = network_of(holder.connection.addr);
        holder.amount -= amount;
        if holder.amount == 0 {
            shares.by_connection.remove(&connection);
        }
        self.taken.fetch_sub(amount, Ordering::Relaxed);
        if let Some(of_address) = shares.by_address.get_mut(&address) {
            *of_address -= amount;
            if *of_address == 0 {
                shares.by_address.remove(&address);
            }
        }
    }
}

impl Shares {
    /// The connection that has gone longest without progress, if that is at least `than`. With an `address`,
    /// only connections from that address count.
    fn longest_without_progress(
        &self,
        address: Option<IpAddr>,
        than: Duration,
        spared: Option<u64>,
    ) -> Option<Arc<ConnectionHandle>> {
        let holders = self
            .by_connection
            .values()
            .filter(|holder| Some(holder.connection.id) != spared);
        let of_address = holders
            .filter(|holder| address.is_none_or(|address| address == network_of(holder.connection.addr)));
        let stalled = of_address.filter_map(|holder| Some((holder.progress?, &holder.connection)));
        let (progress, connection) = stalled.min_by_key(|(progress, _)| *progress)?;
        (progress.elapsed() >= than).then(|| Arc::clone(connection))
    }
}

impl Share {
    /// Notes that the connection has made progress.
    pub fn progress(&self) {
        self.set_progress(Some(Instant::now()));
    }

    /// Protects the connection from being closed to make room. The client has done its part, and now waits
    /// for this process.
    pub fn keep(&self) {
        self.set_progress(None);
    }

    fn set_progress(&self, progress: Option<Instant>) {
        if let Some(holder) = self.budget.shares.lock().by_connection.get_mut(&self.connection) {
            holder.progress = progress;
        }
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        let budget = &self.budget;
        budget.release(&mut budget.shares.lock(), self.connection, Some(self.amount));
    }
}

/// The address under which a client's connections are counted. For IPv6 this is the /64 network, because the
/// owner of one address usually has all of it.
pub fn network_of(addr: SocketAddr) -> IpAddr {
    match addr.ip().to_canonical() {
        IpAddr::V6(addr) => Ipv6Addr::from_bits(addr.to_bits() >> 64 << 64).into(),
        addr => addr,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::ConnectionError;

    fn connection(addr: &str) -> Arc<ConnectionHandle> {
        Arc::new(ConnectionHandle::new(addr.parse().unwrap()))
    }

    fn budget(kept_for: Duration) -> Arc<Budget> {
        Budget::new(Bound::UnreadReplies, (10, 6), kept_for, BoundCounters::default())
    }

    #[test]
    fn the_connection_without_progress_for_longest_makes_room() {
        let budget = budget(Duration::ZERO);
        let connections = ["10.0.0.1:1", "10.0.0.2:1", "10.0.0.3:1"].map(connection);
        let shares = connections
            .each_ref()
            .map(|connection| budget.take(connection, 3));
        shares[0].as_ref().unwrap().progress();
        let newcomer = connection("10.0.0.4:1");
        assert!(budget.take(&newcomer, 3).is_some());
        assert_eq!(
            connections.map(|connection| connection.is_closed()),
            [false, true, false]
        );
        drop(shares);
        assert_eq!(
            budget.taken.load(Ordering::Relaxed),
            0,
            "nothing is returned twice"
        );
        assert!(budget.shares.lock().by_address.is_empty());
    }

    #[test]
    fn connections_that_make_progress_or_wait_for_this_process_keep_their_shares() {
        let (working, newcomer) = (connection("10.0.0.1:1"), connection("10.0.0.2:1"));
        let patient = budget(Duration::from_secs(3600));
        let _share = patient.take(&working, 6).unwrap();
        assert!(patient.take(&newcomer, 6).is_none());
        let impatient = budget(Duration::ZERO);
        let share = impatient.take(&working, 6).unwrap();
        share.keep();
        assert!(impatient.take(&newcomer, 6).is_none());
        // Another request of the same connection is answered. The first one still waits.
        drop(share);
        let [share, answered] = [5, 1].map(|amount| impatient.take(&working, amount).unwrap());
        share.keep();
        drop(answered);
        assert!(impatient.take(&newcomer, 6).is_none());
        assert!(!working.is_closed());
    }

    #[tokio::test]
    async fn who_holds_memory_without_progress_may_not_finish_and_who_holds_a_place_may() {
        for (bound, may_finish) in [
            (Bound::UnreadReplies, false),
            (Bound::IncompleteRequests, false),
            (Bound::Connections, true),
        ] {
            let budget = Budget::new(bound, (6, 6), Duration::ZERO, BoundCounters::default());
            let (idle, newcomer) = (connection("10.0.0.1:1"), connection("10.0.0.2:1"));
            let _share = budget.take(&idle, 6).unwrap();
            assert!(budget.take(&newcomer, 6).is_some());
            let closed = idle.closing().await;
            assert_eq!(matches!(closed, ConnectionError::Idle), may_finish, "{closed}");
        }
    }

    #[test]
    fn a_connection_that_takes_from_others_is_not_closed_for_it() {
        let budget = budget(Duration::ZERO);
        let [own, other] = ["10.0.0.1:1", "10.0.0.1:2"].map(connection);
        let _shares = [&own, &other].map(|connection| budget.take(connection, 3));
        assert!(budget.take_from_others(&own, 4).is_none());
        assert_eq!(
            (own.is_closed(), other.is_closed(), budget.taken()),
            (false, true, 3)
        );
    }

    #[test]
    fn an_address_that_has_its_part_leaves_room_for_others() {
        let budget = budget(Duration::from_secs(3600));
        let (full, other) = (connection("10.0.0.1:1"), connection("10.0.0.2:1"));
        assert!(budget.has_room(&full));
        let _share = budget.take(&full, 6).unwrap();
        assert!(!budget.has_room(&full) && budget.has_room(&other));
        let _rest = budget.take(&other, 4).unwrap();
        assert!(!budget.has_room(&other));
    }

    #[test]
    fn an_address_that_has_its_part_closes_its_own_connections() {
        let budget = budget(Duration::ZERO);
        let other = connection("10.0.0.1:1");
        let _other = budget.take(&other, 4).unwrap();
        let [first, second] = ["[2001:db8::1]:1", "[2001:db8::2]:1"].map(connection);
        let _first = budget.take(&first, 6).unwrap();
        assert!(budget.take(&second, 6).is_some());
        assert!(first.is_closed() && !other.is_closed());
        let [one, another] = ["[2001:db8:0:1::1]:1", "[2001:db8:0:2::1]:1"].map(connection);
        assert_ne!(network_of(one.addr), network_of(another.addr));
        assert!(
            budget.take(&first, 1).is_none(),
            "a closed connection gets nothing"
        );
    }
}
