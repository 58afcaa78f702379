//! Whether this node and its peers can do their duty. The core's [`Diagnosis`] decides. This measures, asks the peers,
//! and answers all who depend on it: the workers, the connections, probes, `status` and metrics.

use super::bounds;
use super::disk_space::DiskSpace;
use super::metrics::Metrics;
pub use super::peer_connection::PeerHealth;
use super::peer_outlooks::PeerOutlooks;
use super::peers::Peers;
use super::scrub::Scrub;
use super::standing::Standing;
use katakv_common::clock::Clock;
use katakv_common::wire::health::{HealthAnswer, HealthQuestion};
use katakv_core::takeover::Obstacle;
use katakv_core::{Ailment, Delays, Diagnosis, Node, NodeId, Timer, Vitals};
use katakv_platform::{self as platform, Mechanism};
use katakv_storage::stopwatch::Stopwatch;
use katakv_storage::store::SlowReads;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, MissedTickBehavior, interval_at};

/// From how wrong on a clock is reported.
const CLOCK_ERROR_MAX_MS: u64 = 1000;

/// From how slow on a quorum is reported, and how often.
const SLOW_US: u64 = 100_000;
const SLOW_REPORTED_EVERY: Duration = Duration::from_secs(60);

/// For how long after the store of a peer has hung, crawling reads do not make this node sick. Peers do not say how long their
/// reads take. So if all disks are slow, nodes hand their partitions over at most this often.
const PEER_STORE_HUNG_FOR: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub struct Health {
    peers: Peers,
    disk_space: Arc<DiskSpace>,
    pub clock: Arc<Clock>,
    /// Whether its replicas may do their duty at all.
    pub standing: Arc<Standing>,
    pub peer_outlooks: Arc<PeerOutlooks>,
    pub scrub: Arc<Scrub>,
    /// Of the log and the store, once they are open.
    stopwatches: OnceLock<[Arc<Stopwatch>; 2]>,
    pub(crate) slow_reads: OnceLock<Arc<SlowReads>>,
    /// When a peer has last said that its store hangs.
    peer_store_hung_at: Mutex<Option<Instant>>,
    store_is_full: AtomicBool,
    /// How many keys with a TTL each partition has here.
    pub(crate) ttl_keys: [AtomicU32; katakv_core::PARTITIONS as usize],
    diagnosis: Mutex<Diagnosis>,
    /// When the node last examined itself, and when it last found that it had been paused.
    examined_at: Mutex<Option<Instant>>,
    resumed_at: Mutex<Option<Instant>>,
    /// When it has last warned of slow disks or links.
    warned: Mutex<Option<Instant>>,
    /// Notified whenever the backlog of a slow link to or from a peer has moved on.
    pub(crate) backlog_moves: Notify,
}

impl Health {
    pub fn new(peers: Peers, disk_space: Arc<DiskSpace>) -> Health {
        Health {
            peers,
            disk_space,
            ..Health::default()
        }
    }

    /// The node has opened its data.
    pub(crate) fn watch(&self, log: Arc<Stopwatch>, store: Arc<Stopwatch>) {
        self.stopwatches.get_or_init(|| [log, store]);
    }

    pub(crate) fn set_store_is_full(&self, is_full: bool) {
        self.store_is_full.store(is_full, Ordering::Relaxed);
    }

    /// What keeps this node from leading.
    pub fn ailment(&self) -> Option<Ailment> {
        self.diagnosis.lock().ailment
    }

    /// Whether its log hangs at this moment.
    pub(crate) fn log_hangs(&self) -> bool {
        let Diagnosis { ailment, symptom, .. } = *self.diagnosis.lock();
        [ailment, symptom] == [Some(Ailment::LogHangs); 2]
    }

    /// Whether it is sick, and its reads of the tables crawl at this moment.
    pub(crate) fn reads_crawl(&self) -> bool {
        self.ailment() == Some(Ailment::StoreHangs)
            && self.slow_reads.get().is_some_and(|reads| reads.crawl())
    }

    /// Whether reads of the tables crawl here, and no peer is known to have had the same trouble.
    fn reads_crawl_alone(&self) -> bool {
        let mut hung_at = self.peer_store_hung_at.lock();
        if self
            .peers()
            .any(|(_, health)| health == PeerHealth::Sick(Ailment::StoreHangs))
        {
            *hung_at = Some(Instant::now());
        }
        hung_at.is_none_or(|at| at.elapsed() >= PEER_STORE_HUNG_FOR)
            && self.slow_reads.get().is_some_and(|reads| reads.crawl())
    }

    /// For how long the log has waited for its current write.
    pub(crate) fn log_has_waited(&self) -> Duration {
        Duration::from_micros(self.vitals().log.waiting_us)
    }

    /// Whether it is sick, and has waited for its disk for as long as a worker may take.
    pub fn has_hung_for_long(&self) -> bool {
        let Vitals { log, store, .. } = self.vitals();
        let waited = Duration::from_micros(log.waiting_us.max(store.waiting_us));
        let hangs = matches!(self.ailment(), Some(Ailment::LogHangs | Ailment::StoreHangs));
        hangs && waited >= bounds::ITERATION_TIMEOUT
    }

    /// Whether the process has just resumed from a pause, such as a suspension of its virtual machine. After
    /// a pause, replicas wrongly look up to date until they hear from their leaders.
    pub fn was_just_paused(&self) -> bool {
        let resumed_at = *self.resumed_at.lock();
        self.is_examination_overdue() || resumed_at.is_some_and(|at| at.elapsed() < bounds::CURRENT_FOR)
    }

    fn is_examination_overdue(&self) -> bool {
        let examined_at = *self.examined_at.lock();
        examined_at.is_some_and(|at| at.elapsed() >= bounds::CURRENT_FOR)
    }

    pub fn of(&self, peer: NodeId) -> PeerHealth {
        let connection = self.peers.get(peer);
        connection.map_or(PeerHealth::Silent, |connection| connection.health())
    }

    /// Each node to which this one connects.
    pub fn peers(&self) -> impl Iterator<Item = (NodeId, PeerHealth)> {
        self.peers
            .all()
            .into_iter()
            .map(|connection| (connection.peer, connection.health()))
    }

    /// What keeps `peer` from taking over any partition from this node.
    pub(crate) fn obstacle(&self, peer: NodeId) -> Option<Obstacle> {
        match self.of(peer) {
            PeerHealth::Silent => Some(Obstacle::Silent),
            PeerHealth::Sick(ailment) => Some(Obstacle::Sick(ailment)),
            PeerHealth::Fit => {
                let now_ms = self.clock.steady_ms();
                let answering = self
                    .peers
                    .all()
                    .into_iter()
                    .filter(|other| other.last_answer().is_some());
                let stalls = answering.map(|other| other.link.lock().round_trips.stalls(now_ms));
                let stalls_min = stalls.min().unwrap_or_default();
                self.peers
                    .get(peer)?
                    .link
                    .lock()
                    .round_trips
                    .obstacle(now_ms, stalls_min)
            }
        }
    }

    /// Each peer that has such an obstacle.
    pub fn obstacles(&self) -> impl Iterator<Item = (NodeId, Obstacle)> {
        let peers = self.peers.all().into_iter();
        peers.filter_map(|connection| Some((connection.peer, self.obstacle(connection.peer)?)))
    }

    /// Whether one of these replicas is a fit peer.
    fn has_fit_peer(&self, replicas: impl IntoIterator<Item = NodeId>) -> bool {
        replicas.into_iter().any(|peer| self.of(peer) == PeerHealth::Fit)
    }

    /// The same, or none of them answers: then this node is the one that is cut off, and they may well be fit.
    pub(crate) fn may_have_fit_peer(&self, replicas: &[NodeId]) -> bool {
        self.has_fit_peer(replicas.iter().copied())
            || replicas.iter().all(|peer| self.of(*peer) == PeerHealth::Silent)
    }

    /// Whether this node is sick, and another one of these replicas can do its work.
    pub(crate) fn leaves_work_to(&self, replicas: impl IntoIterator<Item = NodeId>) -> bool {
        self.ailment().is_some() && self.has_fit_peer(replicas)
    }

    /// Whether `peer` is sick, and this node is not.
    pub(crate) fn is_fitter_than(&self, peer: NodeId) -> bool {
        matches!(self.of(peer), PeerHealth::Sick(_)) && self.ailment().is_none()
    }

    /// Whether `peer` would shorten its election timeout if this node were sick and stepped down.
    pub(crate) fn hurries(&self, peer: NodeId) -> bool {
        let connection = self.peers.get(peer);
        !connection.is_some_and(|connection| connection.never_hurries.load(Ordering::Relaxed))
    }

    /// Whether nothing arrives any more on the connection that carries the messages of `peer`.
    pub(crate) fn has_stopped_calling(&self, peer: NodeId) -> bool {
        let connection = self.peers.get(peer);
        connection.is_some_and(|connection| connection.link.lock().is_quiet(bounds::HEALTH_KNOWN_FOR))
    }

    /// How long the timer of `replica` has to run at least, with the disks and links that its members have now.
    pub(crate) fn time_needed<L, S>(&self, replica: &Node<L, S>, timer: Timer) -> Duration {
        let sync = self
            .stopwatches
            .get()
            .map_or(0, |[log, _]| log.latest().as_micros() as u64);
        let quorum = Delays::of_quorum(replica.members(), |member| {
            if member == replica.id() {
                return Some(Delays { sync, round_trip: 0 });
            }
            let peer = self.peers.get(member)?;
            let round_trip = peer.link.lock().round_trips.latest_ms().saturating_mul(1000);
            Some(Delays::of_peer(peer.last_answer()?.vitals.log, round_trip, sync))
        });
        self.warn_if_slow(quorum);
        Duration::from_micros(match timer {
            Timer::Heartbeat => quorum.of_heartbeat(),
            Timer::Election => {
                let place = replica.members().all().position(|member| member == replica.id());
                quorum.of_election(replica.awaits_votes().then_some(sync), place.unwrap_or_default())
            }
        })
    }

    /// Whether the message that `timer` waits for may be queued behind large ones on a slow link. A follower waits for its
    /// leader's heartbeat, and a leader for any follower's answer. `since` is when the wait began. A link counts only if it
    /// has worked on a backlog less than `within` ago.
    pub(crate) fn waits_for_link<L, S>(
        &self,
        replica: &Node<L, S>,
        timer: Timer,
        since: Instant,
        within: Duration,
    ) -> bool {
        match timer {
            Timer::Heartbeat => {
                let mut followers = replica
                    .members()
                    .all()
                    .filter_map(|member| self.peers.get(member));
                followers.any(|follower| follower.link.lock().is_busy(within))
            }
            Timer::Election => {
                let leader = replica.leader().and_then(|leader| self.peers.get(leader));
                leader.is_some_and(|leader| leader.link.lock().may_hold_heartbeat(since, within))
            }
        }
    }

    fn warn_if_slow(&self, Delays { sync, round_trip }: Delays) {
        let cause = match (sync, round_trip) {
            (SLOW_US.., _) => "disks",
            (_, SLOW_US..) => "links",
            _ => return,
        };
        let mut warned = self.warned.lock();
        if warned.is_none_or(|warned| warned.elapsed() >= SLOW_REPORTED_EVERY) {
            *warned = Some(Instant::now());
            let [sync, round_trip] = [sync, round_trip].map(Duration::from_micros);
            tracing::warn!(
                ?sync,
                ?round_trip,
                "the {cause} of a majority are slow: writes and elections take longer"
            );
        }
    }

    fn vitals(&self) -> Vitals {
        let times = |of: &[Arc<Stopwatch>; 2]| of.each_ref().map(|stopwatch| stopwatch.times());
        let [log, store] = self.stopwatches.get().map(times).unwrap_or_default();
        Vitals {
            log,
            store,
            store_is_full: self.store_is_full.load(Ordering::Relaxed),
            disk_is_low: self.disk_space.is_low(),
        }
    }

    pub(crate) fn question(&self) -> HealthQuestion {
        let asked_ms = self.clock.steady_ms();
        HealthQuestion { asked_ms }
    }

    pub(crate) fn answer(&self, question: HealthQuestion) -> HealthAnswer {
        HealthAnswer {
            question,
            unix_ms: platform::unix_ms(),
            vitals: self.vitals(),
            ailment: self.ailment(),
        }
    }

    /// Examines the node and asks its peers, for ever.
    pub async fn run(self: Arc<Self>, metrics: Arc<Metrics>) {
        let period = bounds::EXAMINED_EVERY;
        // Together with the heartbeats of idle partitions, so that an idle node wakes up once for both.
        let since = platform::unix_time().as_nanos() % period.as_nanos();
        let mut ticks = interval_at(
            Instant::now() + period - Duration::from_nanos(since as u64),
            period,
        );
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let mut had_wrong_clock = false;
        loop {
            ticks.tick().await;
            self.peers
                .all()
                .into_iter()
                .for_each(|peer| peer.ask(self.question()));
            self.examine();
            let error_ms = self.clock.error_ms();
            let has_wrong_clock = error_ms.unsigned_abs() > CLOCK_ERROR_MAX_MS;
            match (
                std::mem::replace(&mut had_wrong_clock, has_wrong_clock),
                has_wrong_clock,
            ) {
                (false, true) => {
                    Mechanism::ClockOutvoted.reached();
                    tracing::warn!(
                        error_ms,
                        "this machine's clock is wrong: using the time of the other nodes"
                    );
                }
                (true, false) => tracing::info!("this machine's clock is right again"),
                _ => {}
            }
            metrics.examined(self.ailment(), error_ms);
        }
    }

    pub(crate) fn examine(&self) {
        if self.is_examination_overdue() {
            *self.resumed_at.lock() = Some(Instant::now());
        }
        *self.examined_at.lock() = Some(Instant::now());
        let peers = self
            .peers
            .all()
            .into_iter()
            .filter_map(|peer| Some(peer.last_answer()?.vitals));
        let symptom = self.vitals().symptom(&peers.collect::<Vec<_>>());
        let symptom = symptom.or(self.reads_crawl_alone().then_some(Ailment::StoreHangs));
        let before = self.ailment();
        self.diagnosis.lock().add(symptom);
        match self.ailment() {
            same if same == before => {}
            Some(ailment) => {
                tracing::error!(%ailment, "this node is sick: fit nodes take its leaderships and reads")
            }
            None => tracing::info!("this node is fit again"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peer_connection::PeerConnection;
    use katakv_common::wire::greeting::UPGRADES;
    use katakv_core::{Config, Limits, MemLog, MemStore, recover};
    use tokio::time::advance;

    const PEERS: [NodeId; 2] = [NodeId(1), NodeId(2)];

    /// Its peers are connected, and have said nothing.
    fn health() -> Health {
        let peers = PEERS.map(|peer| Arc::new(PeerConnection::connected(peer, false)));
        peers.iter().for_each(|peer| peer.agreed(UPGRADES));
        let health = Health::new(Peers::from_iter(peers), Arc::default());
        health.watch(Arc::default(), Arc::default());
        health
    }

    impl Health {
        /// A write begins, of the log (0) or of the store (1), and the node examines itself after `time`.
        pub(crate) async fn hang(&self, part: usize, time: Duration) {
            self.stopwatches.get().unwrap()[part].hang();
            advance(time).await;
            (0..2).for_each(|_| self.examine());
        }

        /// Reads of the tables take four seconds, and the node then examines itself.
        pub(crate) async fn read_slowly(&self) {
            for _ in 0..4 {
                let began = Instant::now();
                advance(Duration::from_secs(1)).await;
                self.slow_reads.get_or_init(Arc::default).note(began);
            }
            (0..2).for_each(|_| self.examine());
        }

        fn hears(&self, peer: NodeId, of: &Health) {
            self.peers.get(peer).unwrap().answered(of.answer(self.question()));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_disk_that_hangs_makes_a_node_sick_and_after_ten_seconds_not_alive() {
        for (part, is_full, seconds, ailment) in [
            (0, false, 0, None),
            (0, false, 9, Some(Ailment::LogHangs)),
            (0, false, 10, Some(Ailment::LogHangs)),
            (1, false, 9, None),
            (1, true, 2, Some(Ailment::StoreHangs)),
            (1, false, 10, Some(Ailment::StoreHangs)),
        ] {
            let health = health();
            health.set_store_is_full(is_full);
            health.hang(part, Duration::from_secs(seconds)).await;
            assert_eq!(health.ailment(), ailment, "{part} for {seconds} s");
            assert_eq!(health.log_hangs(), ailment == Some(Ailment::LogHangs));
            assert_eq!(health.has_hung_for_long(), seconds == 10);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_is_known_at_once_and_for_a_second() {
        let health = health();
        for (ms, was_paused) in [(5000, false), (999, false), (1000, true), (999, true), (1, false)] {
            advance(Duration::from_millis(ms)).await;
            assert_eq!(health.was_just_paused(), was_paused, "after {ms} ms");
            health.examine();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn nobody_is_sick_if_all_disks_hang() {
        let (own, other) = (health(), health());
        own.hang(0, Duration::ZERO).await;
        other.hang(0, Duration::from_secs(20)).await;
        PEERS.into_iter().for_each(|peer| own.hears(peer, &other));
        own.hang(0, Duration::ZERO).await;
        assert!(own.ailment().is_none() && !own.has_hung_for_long());
    }

    #[tokio::test(start_paused = true)]
    async fn crawling_reads_make_a_node_sick_unless_a_peer_has_just_been_so() {
        let (first, second) = (health(), health());
        first.read_slowly().await;
        assert!(first.ailment() == Some(Ailment::StoreHangs) && first.reads_crawl());
        second.hears(PEERS[0], &first);
        second.examine();
        second.read_slowly().await;
        assert!(second.ailment().is_none() && !second.reads_crawl());
        advance(PEER_STORE_HUNG_FOR).await;
        second.read_slowly().await;
        assert!(second.reads_crawl() && !first.reads_crawl());
    }

    #[tokio::test(start_paused = true)]
    async fn work_is_left_only_to_a_peer_that_has_lately_said_that_it_is_fit() {
        let (sick, fit) = (health(), health());
        sick.hang(0, Duration::from_secs(1)).await;
        let found = || (sick.leaves_work_to(PEERS), sick.may_have_fit_peer(&PEERS));
        sick.hears(PEERS[0], &sick);
        assert_eq!(sick.of(PEERS[0]), PeerHealth::Sick(Ailment::LogHangs));
        assert_eq!(found(), (false, false));
        sick.hears(PEERS[1], &fit);
        assert_eq!(found(), (true, true));
        fit.hears(PEERS[1], &fit);
        assert!(!fit.leaves_work_to(PEERS));
        advance(bounds::HEALTH_KNOWN_FOR).await;
        assert_eq!(found(), (false, true));
    }

    #[tokio::test(start_paused = true)]
    async fn timeouts_wait_for_the_one_peer_that_answers_and_a_slow_one_is_reported_each_minute() {
        let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId), Limits::default());
        let replica = recover(
            config,
            [],
            MemLog::default(),
            MemStore::default(),
            &mut Vec::new(),
        )
        .unwrap();
        for (sync_ms, round_trip_ms, heartbeat_ms, is_slow) in
            [(0, 99, 99, false), (0, 100, 100, true), (100, 0, 100, true)]
        {
            let (own, peer) = (health(), health());
            peer.hang(0, Duration::from_millis(sync_ms)).await;
            let needed = |timer| {
                own.hears(PEERS[0], &peer);
                own.peers
                    .get(PEERS[0])
                    .unwrap()
                    .link
                    .lock()
                    .note_answer(0, round_trip_ms);
                own.time_needed(&replica, timer).as_millis() as u64
            };
            assert_eq!(needed(Timer::Heartbeat), heartbeat_ms);
            assert_eq!(needed(Timer::Election), 4 * sync_ms + 2 * round_trip_ms);
            assert_eq!(own.warned.lock().is_some(), is_slow);
            advance(SLOW_REPORTED_EVERY).await;
            needed(Timer::Heartbeat);
            assert_eq!(*own.warned.lock(), Some(Instant::now()));
        }
    }
}
