//! Spreads leaders evenly over the nodes. After failovers a node may lead most partitions, and have most of the
//! work.
//!
//! The placement says who should lead each partition (`Placement::leaders`), so nodes need not agree on it. Any
//! other leader transfers its leadership once it has led for a while. Clients wait for a moment, as for every
//! leadership transfer. So the balancer passes over a node that has had trouble lately, or loses what it gets.
//! It also passes over a node that would reach fewer replicas than the current leader does, or has a damaged file.

use super::Worker;
use crate::error::ServeError;
use katakv_core::{Correct, NodeId, Partition};
use katakv_platform::Mechanism;
use katakv_policy::replica::{Reason, ReplicaRules};
use katakv_policy::takeover::{TransferBlocker, has_worse_link};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// The pause between two partitions, so that most of them are always available.
const REVIEW_INTERVAL: Duration = Duration::from_secs(1);
/// For how long a node must have been fit and in reach, unless the balancer's own delay is shorter.
const STABLE_FOR: Duration = Duration::from_secs(10);
/// How often the wait doubles for a node that loses its leaderships again and again.
const BACKOFF_DOUBLINGS_MAX: u32 = 4;

/// When a worker transfers leadership to another node.
#[derive(Debug)]
pub(super) struct LeaderBalancer {
    /// How long a node leads before the balancer may transfer its leadership. `None` means never.
    after: Option<Duration>,
    next: Instant,
    /// The partitions that the balancer has given away lately: to whom, and when.
    given: BTreeMap<Partition, (NodeId, Instant)>,
    backoffs: BTreeMap<NodeId, Backoff>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Backoff {
    /// The node gets no leadership before this time.
    until: Option<Instant>,
    doublings: u32,
    /// When the wait was last doubled. All leaderships that the node had got by then count as one loss.
    doubled: Option<Instant>,
}

impl Backoff {
    /// Records that the node is unhealthy or has a bad link. The balancer then gives it no leadership for
    /// `STABLE_FOR`, or for the configured balancing delay `after` if that is shorter.
    fn note_trouble(&mut self, now: Instant, after: Duration) {
        self.until = self.until.max(Some(now + after.min(STABLE_FOR)));
    }
}

impl LeaderBalancer {
    pub(super) fn new(after: Option<Duration>) -> LeaderBalancer {
        LeaderBalancer {
            after,
            next: Instant::now(),
            given: BTreeMap::new(),
            backoffs: BTreeMap::new(),
        }
    }

    /// Whether it is time to reconsider the worker's leaderships. If so, the next pause begins.
    pub(super) fn begin_review(&mut self) -> bool {
        let now = Instant::now();
        let is_due = now >= self.next;
        if is_due {
            self.next = now + REVIEW_INTERVAL.min(self.after.unwrap_or(REVIEW_INTERVAL));
        }
        is_due
    }
}

impl Worker {
    /// Transfers a partition that another node should lead, and can.
    pub(super) fn balance_leaders(&mut self) -> Result<(), ServeError> {
        let now = Instant::now();
        let Some(after) = self.balance.after else {
            return Ok(());
        };
        self.update_backoffs(after, now);
        let wanted = self.moves.layout.now().placement().leaders();
        for partition in self.driver.partitions() {
            let to = wanted[usize::from(partition.0)];
            let node = self.driver.node(partition);
            let members = node.members();
            let is_free = node.serving()
                && members.moving.is_none()
                && node.transfer_target().is_none()
                // Let outgoing snapshots finish, since a new leader would have to start them over.
                && self.active_transfers.oldest(partition).is_none();
            let due = self.leaders.last_change(partition) + after;
            // Start watching the target's links `STABLE_FOR` before the transfer is due, to catch a link that
            // flaps.
            let is_watched = is_free && due <= now + STABLE_FOR;
            if !is_watched {
                continue;
            }
            self.note_lags_of_followers(partition);
            let blocker = Correct.transfer_blocker(
                self.condition(partition),
                Reason::Balance,
                &self.peer(partition, to),
            );
            // A target also counts as damaged for lack of a report. `bad_links` asks for one.
            if blocker.is_some_and(|blocker| blocker != TransferBlocker::Damaged) {
                continue;
            }
            let links = [to, self.driver.id()].map(|node| self.health.peer_reports.bad_links(node));
            let [Some(target_links), Some(own_links)] = links else {
                continue;
            };
            let of_target = |peer| target_links.get(&peer).copied();
            let of_leader = |peer| own_links.get(&peer).copied();
            let backoff = self.balance.backoffs.entry(to).or_default();
            if has_worse_link(members, of_target, of_leader) || blocker.is_some() {
                backoff.note_trouble(now, after);
            } else if due <= now && backoff.until <= Some(now) {
                self.balance.given.insert(partition, (to, now));
                Mechanism::Balanced.reached();
                tracing::info!(%partition, %to, "transferring leadership, to balance the nodes");
                return self.begin_transfer(partition, Some(to));
            }
        }
        Ok(())
    }

    /// Notes which nodes have trouble, and which have not kept a leadership for twice the time `after`.
    fn update_backoffs(&mut self, after: Duration, now: Instant) {
        let LeaderBalancer { given, backoffs, .. } = &mut self.balance;
        for (peer, _) in self.health.blockers() {
            backoffs.entry(peer).or_default().note_trouble(now, after);
        }
        given.retain(|partition, (to, at)| {
            let node = self.driver.node(*partition);
            let backoff = backoffs.entry(*to).or_default();
            let is_lost = node
                .transfer_target()
                .or(node.leader())
                .is_some_and(|leader| leader != *to);
            if backoff.doubled > Some(*at) {
                return false;
            }
            if is_lost {
                backoff.doubled = Some(now);
                backoff.doublings = BACKOFF_DOUBLINGS_MAX.min(backoff.doublings + 1);
                backoff.until = Some(now + after * (1 << backoff.doublings));
            } else if now >= *at + 2 * after {
                backoff.doublings = backoff.doublings.saturating_sub(1);
            } else {
                return true;
            }
            false
        });
    }
}
