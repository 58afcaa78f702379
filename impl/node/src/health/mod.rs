//! Whether this node and its peers can do their duty. The core's [`Diagnosis`] decides. This measures, asks the peers,
//! and answers all who depend on it: the workers, the connections, probes, `status` and metrics.

mod delays;
#[cfg(test)]
mod tests;

use super::bootstrap_state::BootstrapState;
use super::bounds;
use super::disk_space::DiskSpace;
use super::metrics::Metrics;
pub use super::peer_connection::PeerHealth;
use super::peer_reports::PeerReports;
use super::peers::Peers;
use super::scrub::Scrub;
use katakv_core::NodeId;
use katakv_platform::{self as platform, Mechanism};
use katakv_policy::health::{Diagnosis, HealthFault, Vitals};
use katakv_policy::replica::{Condition, Sickness};
use katakv_policy::takeover::TransferBlocker;
use katakv_storage::stopwatch::Stopwatch;
use katakv_storage::store::SlowReads;
use katakv_wire::clock::Clock;
use katakv_wire::local_leaders::LocalLeaders;
use katakv_wire::wire::health::{HealthAnswer, HealthQuestion};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, MissedTickBehavior, interval_at};

/// From how wrong on a clock is reported.
const CLOCK_ERROR_MAX_MS: u64 = 1000;

/// Crawling reads count only once they keep a worker from its other requests for so long. Peers do not say how long their reads
/// take, so a node that keeps up must not hand over: its peers may be as slow, and would fall behind with its load.
const BACKLOG: Duration = Duration::from_secs(1);

/// For how long after the store of a peer has hung, crawling reads do not make this node sick. So if all nodes fall behind,
/// the partitions do not go round.
const PEER_STORE_HUNG_FOR: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub struct Health {
    peers: Peers,
    disk_space: Arc<DiskSpace>,
    pub clock: Arc<Clock>,
    pub leaders: Arc<LocalLeaders>,
    /// Whether its replicas may do their duty at all.
    pub bootstrap: Arc<BootstrapState>,
    pub peer_reports: Arc<PeerReports>,
    pub scrub: Arc<Scrub>,
    /// Of the log and the store, once they are open.
    stopwatches: OnceLock<[Arc<Stopwatch>; 2]>,
    pub(crate) slow_reads: OnceLock<Arc<SlowReads>>,
    /// Whether a worker has had a [`BACKLOG`] since the reads began to crawl. Short iterations come between the long ones.
    falls_behind: AtomicBool,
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
            peer_reports: Arc::default(),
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
    pub fn fault(&self) -> Option<HealthFault> {
        self.diagnosis.lock().fault
    }

    /// What is wrong with the whole node.
    pub(crate) fn condition(&self) -> Condition {
        let Diagnosis { fault, symptom, .. } = *self.diagnosis.lock();
        let sickness = fault.map(|fault| match fault {
            HealthFault::LogHangs if symptom == Some(fault) => {
                Sickness::LogHangs(Duration::from_micros(self.vitals().log.waiting_us))
            }
            HealthFault::StoreHangs if self.reads_crawl() => Sickness::ReadsCrawl,
            _ => Sickness::Slow,
        });
        Condition {
            sickness,
            files: self.scrub.files(),
            ..Condition::HEALTHY
        }
    }

    fn reads_crawl(&self) -> bool {
        self.slow_reads.get().is_some_and(|reads| reads.crawl())
    }

    /// Whether it is sick, and has waited for its disk for as long as a worker may take.
    pub fn has_hung_for_long(&self) -> bool {
        let Vitals { log, store, .. } = self.vitals();
        let waited = Duration::from_micros(log.waiting_us.max(store.waiting_us));
        let hangs = matches!(
            self.fault(),
            Some(HealthFault::LogHangs | HealthFault::StoreHangs)
        );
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
    pub(crate) fn blocker(&self, peer: NodeId) -> Option<TransferBlocker> {
        match self.of(peer) {
            PeerHealth::Silent => Some(TransferBlocker::Silent),
            PeerHealth::Sick(fault) => Some(TransferBlocker::Sick(fault)),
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
                    .blocker(now_ms, stalls_min)
            }
        }
    }

    /// Each peer that has such a transfer blocker.
    pub fn blockers(&self) -> impl Iterator<Item = (NodeId, TransferBlocker)> {
        let peers = self.peers.all().into_iter();
        peers.filter_map(|connection| Some((connection.peer, self.blocker(connection.peer)?)))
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
        self.fault().is_some() && self.has_fit_peer(replicas)
    }

    /// Whether `peer` is sick, and this node is not.
    pub(crate) fn is_fitter_than(&self, peer: NodeId) -> bool {
        matches!(self.of(peer), PeerHealth::Sick(_)) && self.fault().is_none()
    }

    /// Whether nothing arrives any more on the connection that carries the messages of `peer`.
    pub(crate) fn has_stopped_calling(&self, peer: NodeId) -> bool {
        let connection = self.peers.get(peer);
        connection.is_some_and(|connection| connection.link.lock().is_quiet(bounds::HEALTH_KNOWN_FOR))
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
            health_fault: self.fault(),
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
            self.examine(metrics.progress.take_longest());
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
            metrics.examined(self.fault(), error_ms);
        }
    }

    /// The workers' longest iteration since the last examination has taken `busy_for`.
    pub(crate) fn examine(&self, busy_for: Duration) {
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
        let mut hung_at = self.peer_store_hung_at.lock();
        if (self.peers()).any(|(_, health)| health == PeerHealth::Sick(HealthFault::StoreHangs)) {
            *hung_at = Some(Instant::now());
        }
        let falls_behind =
            self.reads_crawl() && (busy_for >= BACKLOG || self.falls_behind.load(Ordering::Relaxed));
        self.falls_behind.store(falls_behind, Ordering::Relaxed);
        let crawls_alone = falls_behind && hung_at.is_none_or(|at| at.elapsed() >= PEER_STORE_HUNG_FOR);
        let symptom = symptom.or(crawls_alone.then_some(HealthFault::StoreHangs));
        let before = self.fault();
        self.diagnosis.lock().add(symptom);
        match self.fault() {
            same if same == before => {}
            Some(fault) => {
                tracing::error!(
                    ailment = %fault,
                    "this node is sick: fit nodes take its leaderships and reads"
                )
            }
            None => tracing::info!("this node is fit again"),
        }
    }
}
