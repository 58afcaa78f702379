//! Tracks the health of this node and its peers. The core's [`Diagnosis`] decides. This module measures, asks
//! the peers, and answers the workers, the connections, probes, `status` and metrics.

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

/// The clock error above which the node logs a warning.
const CLOCK_ERROR_MAX_MS: u64 = 1000;

/// Slow reads count as a fault only once they keep a worker from its other requests for this long. Peers do
/// not report their read times, so a node that keeps up must not hand over its leaderships: its peers may be
/// as slow, and would fall behind with its load.
const BACKLOG: Duration = Duration::from_secs(1);

/// How long after a peer's store has hung, slow reads do not make this node sick. This keeps leaderships from
/// circling among the nodes when all of them fall behind.
const PEER_STORE_HUNG_FOR: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub struct Health {
    peers: Peers,
    disk_space: Arc<DiskSpace>,
    pub clock: Arc<Clock>,
    pub leaders: Arc<LocalLeaders>,
    /// The bootstrap state, which decides whether the node's replicas may run at all.
    pub bootstrap: Arc<BootstrapState>,
    pub peer_reports: Arc<PeerReports>,
    pub scrub: Arc<Scrub>,
    /// The stopwatches of the log and of the store, once these are open.
    stopwatches: OnceLock<[Arc<Stopwatch>; 2]>,
    pub(crate) slow_reads: OnceLock<Arc<SlowReads>>,
    /// Whether a worker has had a [`BACKLOG`] since reads became slow. Short iterations do not reset it.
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
    /// When the node last warned of slow disks or links.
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

    /// Registers the stopwatches of the log and the store, once the node has opened its data.
    pub(crate) fn register_stopwatches(&self, log: Arc<Stopwatch>, store: Arc<Stopwatch>) {
        self.stopwatches.get_or_init(|| [log, store]);
    }

    pub(crate) fn set_store_is_full(&self, is_full: bool) {
        self.store_is_full.store(is_full, Ordering::Relaxed);
    }

    /// The fault that keeps this node from leading, if any.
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
            HealthFault::StoreHangs if self.has_slow_reads() => Sickness::ReadsCrawl,
            _ => Sickness::Slow,
        });
        Condition {
            sickness,
            files: self.scrub.files(),
            ..Condition::HEALTHY
        }
    }

    fn has_slow_reads(&self) -> bool {
        self.slow_reads.get().is_some_and(|reads| reads.crawl())
    }

    /// Whether the node is sick, and has waited for its disk for as long as a worker's iteration may take.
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
        self.is_health_check_overdue() || resumed_at.is_some_and(|at| at.elapsed() < bounds::REPLICA_LAG_MAX)
    }

    fn is_health_check_overdue(&self) -> bool {
        let examined_at = *self.examined_at.lock();
        examined_at.is_some_and(|at| at.elapsed() >= bounds::REPLICA_LAG_MAX)
    }

    pub fn of(&self, peer: NodeId) -> PeerHealth {
        let connection = self.peers.get(peer);
        connection.map_or(PeerHealth::Silent, |connection| connection.health())
    }

    /// The health of each node to which this one connects.
    pub fn peers(&self) -> impl Iterator<Item = (NodeId, PeerHealth)> {
        self.peers
            .all()
            .into_iter()
            .map(|connection| (connection.peer, connection.health()))
    }

    /// The reason, if any, why `peer` cannot take over any partition from this node.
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

    /// Each peer that cannot take over any partition from this node, with the reason.
    pub fn blockers(&self) -> impl Iterator<Item = (NodeId, TransferBlocker)> {
        let peers = self.peers.all().into_iter();
        peers.filter_map(|connection| Some((connection.peer, self.blocker(connection.peer)?)))
    }

    fn has_fit_peer(&self, replicas: impl IntoIterator<Item = NodeId>) -> bool {
        replicas.into_iter().any(|peer| self.of(peer) == PeerHealth::Fit)
    }

    /// Whether a peer among `replicas` is fit, or none answers: then this node is cut off, and they may be
    /// fit.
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
    pub(crate) fn is_inbound_quiet(&self, peer: NodeId) -> bool {
        let connection = self.peers.get(peer);
        connection.is_some_and(|connection| connection.link.lock().is_quiet(bounds::HEALTH_ANSWER_VALID_FOR))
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
        let period = bounds::HEALTH_CHECK_INTERVAL;
        // Align with the heartbeats of idle partitions, so that an idle node wakes up once for both.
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
                .for_each(|peer| peer.ask_health(self.question()));
            self.update_diagnosis(metrics.progress.take_longest());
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
            metrics.record_health_check(self.fault(), error_ms);
        }
    }

    /// Updates the node's diagnosis. `busy_for` is the workers' longest iteration since the last call.
    pub(crate) fn update_diagnosis(&self, busy_for: Duration) {
        if self.is_health_check_overdue() {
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
            self.has_slow_reads() && (busy_for >= BACKLOG || self.falls_behind.load(Ordering::Relaxed));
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
