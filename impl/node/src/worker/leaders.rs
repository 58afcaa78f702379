//! Reports who leads: to the log, the metrics and the Redis port of this node, and to routers that watch for elections.

use crate::bounds;
use crate::driver::Driver;
use crate::metrics::Metrics;
use crate::reply_slot::ReplySlot;
use crate::snapshots::SnapshotChannels;
use katakv_core::{EntryId, Epoch, Log, NodeId, PARTITIONS, Partition};
use katakv_wire::local_leaders::LocalLeaders;
use katakv_wire::wire::{ClientReply, Elections};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::mem;
use std::sync::Arc;
use tokio::time::Instant;

/// The leaders of one worker's partitions, as the worker last reported them.
pub(super) struct Leaders {
    reported: [ReportedLeader; PARTITIONS as usize],
    local: Arc<LocalLeaders>,
    started: Instant,
    watchers: Arc<Watchers>,
    /// The first worker also answers the watchers that have waited long enough.
    is_first: bool,
}

#[derive(Clone, Copy, Debug)]
struct ReportedLeader {
    epoch: Epoch,
    leader: Option<NodeId>,
    /// When `leader` last changed.
    since: Instant,
    /// Whether the replica has known any leader since the node started.
    has_had_one: bool,
}

impl Leaders {
    pub(super) fn new(local: Arc<LocalLeaders>, watchers: Arc<Watchers>, is_first: bool) -> Leaders {
        let none = ReportedLeader {
            epoch: Epoch::ZERO,
            leader: None,
            since: Instant::now(),
            has_had_one: false,
        };
        Leaders {
            reported: [none; PARTITIONS as usize],
            local,
            started: none.since,
            watchers,
            is_first,
        }
    }

    /// When the partition's known leader last changed, including to none.
    pub(super) fn last_change(&self, partition: Partition) -> Instant {
        self.reported[usize::from(partition.0)].since
    }

    /// Whether the partition had a leader until a moment ago.
    pub(super) fn had_leader_recently(&self, partition: Partition) -> bool {
        let ReportedLeader {
            since, has_had_one, ..
        } = self.reported[usize::from(partition.0)];
        has_had_one && since.elapsed() < bounds::REPLICA_LAG_MAX
    }

    /// A router waits for news of elections.
    pub(super) fn watch(&self, known: Vec<Epoch>, reply_slot: ReplySlot) {
        self.watchers.push(known, reply_slot);
    }

    /// Reports changes of leaders, and cancels the snapshots of a leadership that has ended.
    pub(super) fn report(&mut self, driver: &Driver, metrics: &Metrics, snapshots: &SnapshotChannels) {
        for partition in driver.partitions() {
            let node = driver.node(partition);
            let reported = &mut self.reported[usize::from(partition.0)];
            let (epoch, leader) = (node.epoch(), node.leader());
            if (reported.epoch, reported.leader) == (epoch, leader) {
                continue;
            }
            if (reported.leader.is_some(), leader.is_some()) == (false, true) {
                metrics.observe_leaderless_time(reported.since.elapsed());
            }
            if reported.leader == Some(node.id()) {
                snapshots.cancel(partition);
            }
            let (own, now) = (Some(node.id()), Some(Instant::now()));
            let has_restarted =
                !reported.has_had_one && leader.is_none() && node.log().last() != EntryId::ZERO;
            if has_restarted || !node.membership().is_voter() {
                self.local.restarted_at.get_or_init(|| self.started);
            }
            self.local.update(partition, |local| {
                local.leader = leader;
                if reported.leader == own || has_restarted {
                    local.lost_at = now;
                }
                let is_election = leader == own || epoch != reported.epoch;
                if is_election && (reported.has_had_one || local.lost_at.is_some()) {
                    local.moved_at = now;
                }
            });
            if reported.leader != leader {
                reported.since = Instant::now();
            }
            (reported.epoch, reported.leader) = (epoch, leader);
            reported.has_had_one |= leader.is_some();
            let leader = leader.map(tracing::field::display);
            tracing::info!(node = %node.id(), %partition, %epoch, leader, "leader changed");
        }
        self.notify_watchers(driver);
    }

    fn notify_watchers(&self, driver: &Driver) {
        let mut watchers = self.watchers.0.lock();
        let mut is_due = self.is_first;
        for partition in driver.partitions() {
            let won = driver.node(partition).elected().map(|elected| elected.epoch);
            let known = &mut watchers.won[usize::from(partition.0)];
            is_due |= mem::replace(known, won) != won;
        }
        if is_due {
            watchers.notify();
        }
    }

    /// When the first worker has to answer the next watcher.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        let state = self.is_first.then(|| self.watchers.0.lock())?;
        state.waiting.front().map(|watcher| watcher.deadline)
    }
}

/// By partition: the epoch of the election that this node has won, if it serves.
type WonElections = [Option<Epoch>; PARTITIONS as usize];

/// Routers that wait for news of elections. All workers of the node share this.
#[derive(Default)]
pub(super) struct Watchers(Mutex<State>);

#[derive(Default)]
struct State {
    won: WonElections,
    /// The watchers in order of arrival, which is also the order of their deadlines.
    waiting: VecDeque<Watcher>,
}

struct Watcher {
    /// By partition: the newest epoch that the router knows.
    known: Vec<Epoch>,
    deadline: Instant,
    reply_slot: ReplySlot,
}

impl Watchers {
    /// Adds a router. If too many wait, the one that has waited longest gets a reply without news.
    fn push(&self, known: Vec<Epoch>, reply_slot: ReplySlot) {
        let mut state = self.0.lock();
        if state.waiting.len() >= bounds::WATCHERS_MAX
            && let Some(oldest) = state.waiting.pop_front()
        {
            oldest.notify(Vec::new());
        }
        state.waiting.push_back(Watcher {
            known,
            deadline: Instant::now() + bounds::WATCH_TIMEOUT,
            reply_slot,
        });
        state.notify();
    }
}

impl State {
    /// Replies to the watchers for which there is news, and to those that have waited long enough.
    fn notify(&mut self) {
        let now = Instant::now();
        for watcher in mem::take(&mut self.waiting) {
            let news = watcher.unknown_elections(&self.won);
            if news.is_empty() && watcher.deadline > now {
                self.waiting.push_back(watcher);
            } else {
                watcher.notify(news);
            }
        }
    }
}

impl Watcher {
    /// The elections that the router does not know of.
    fn unknown_elections(&self, won: &WonElections) -> Vec<(Partition, Epoch)> {
        let known = |index| self.known.get(index).copied().unwrap_or_default();
        let won = Partition::all().zip(won).enumerate();
        won.filter_map(|(index, (partition, won))| Some((partition, won.filter(|won| *won > known(index))?)))
            .collect()
    }

    fn notify(self, won: Vec<(Partition, Epoch)>) {
        let (cluster, node) = (self.reply_slot.responder.cluster, self.reply_slot.responder.node);
        self.reply_slot
            .send(ClientReply::Elected(Elections { cluster, node, won }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    /// What a watcher that knows `known` of the first partition was told, if anything.
    fn watch(watchers: &Watchers, known: u64) -> impl FnMut() -> Option<Vec<(Partition, Epoch)>> {
        let (reply_slot, mut answer) = ReplySlot::alone();
        watchers.push(vec![Epoch(known)], reply_slot);
        move || match answer()? {
            ClientReply::Elected(Elections { won, .. }) => Some(won),
            other => panic!("{other:?}"),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_watcher_hears_of_news_or_after_a_while_that_there_is_none() {
        let watchers = Watchers::default();
        let won = |epoch| watchers.0.lock().won[0] = Some(Epoch(epoch));
        won(5);
        assert_eq!(watch(&watchers, 4)(), Some(vec![(Partition(0), Epoch(5))]));
        let mut waits = watch(&watchers, 5);
        assert_eq!(waits(), None);
        won(6);
        watchers.0.lock().notify();
        assert_eq!(waits(), Some(vec![(Partition(0), Epoch(6))]));

        let mut waits = watch(&watchers, 6);
        advance(bounds::WATCH_TIMEOUT / 2).await;
        let mut waits_longer = watch(&watchers, 6);
        advance(bounds::WATCH_TIMEOUT / 2).await;
        watchers.0.lock().notify();
        assert_eq!((waits(), waits_longer()), (Some(Vec::new()), None));
    }

    #[tokio::test(start_paused = true)]
    async fn the_watcher_that_has_waited_longest_makes_room() {
        let watchers = Watchers::default();
        let mut waiting: Vec<_> = (0..=bounds::WATCHERS_MAX).map(|_| watch(&watchers, 0)).collect();
        let answers: Vec<_> = waiting.iter_mut().map(|answer| answer()).collect();
        assert_eq!(answers[0], Some(Vec::new()));
        assert!(answers[1..].iter().all(Option::is_none));
    }
}
