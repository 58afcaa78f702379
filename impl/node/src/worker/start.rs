//! Starts the workers: opens the node, and divides its partitions among several tasks.

use super::compaction::{CompactionProgress, WalUsage};
use super::held_appends::HeldAppends;
use super::leaders::{Leaders, Watchers};
use super::moves::Moves;
use super::rebuild::RebuildState;
use super::requests::Requests;
use super::scans::Scans;
use super::timers::{Pace, Timers};
use super::{Backpressure, LeaderBalancer, LogSpans, PacedTimers, RepeatedAcks, Worker, scans};
use crate::bounds;
use crate::config::ServerConfig;
use crate::dir_lock::{DirLock, DirWriter};
use crate::directory_watch::DirectoryWatch;
use crate::disk_space::DiskSpace;
use crate::driver::synced_file::SyncedFile;
use crate::driver::{Driver, Output};
use crate::error::ServeError;
use crate::event_log::Recorder;
use crate::health::Health;
use crate::inbox::{Event, Inbox};
use crate::metrics::Metrics;
use crate::peers::Peers;
use crate::rates::MoveRateLimits;
use crate::snapshots::{ActiveTransfers, SnapshotChannels, SnapshotQueues};
use katakv_platform::{self as platform, blocking};
use katakv_policy::incarnation::Incarnation;
use katakv_storage::store::Staging;
use katakv_storage::wal::{GroupResult, WalHandle};
use katakv_wire::placement::KnownLayout;
use rand::RngExt;
use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};

/// What the workers share with the rest of the server.
pub struct WorkerContext {
    pub peer_connections: Peers,
    pub layout: KnownLayout,
    pub metrics: Arc<Metrics>,
    pub snapshots: SnapshotChannels,
    pub disk_space: Arc<DiskSpace>,
    pub health: Arc<Health>,
}

/// An open node that does not run yet.
pub(super) struct OpenedNode {
    pub(super) workers: Vec<Worker>,
    wal: Arc<WalHandle>,
    pub(super) lock: DirLock,
    directory: Arc<DirectoryWatch>,
    staging: Staging,
    active_transfers: Arc<ActiveTransfers>,
    rates: Arc<MoveRateLimits>,
    pub(super) scan_pages: UnboundedReceiver<scans::Page>,
}

/// Runs one worker for each receiver of `events`. When one of them ends, for whatever reason, all do. The
/// result is the first error. It sends to `has_opened` once the node has locked and read its data. After a
/// graceful stop, it returns only when the data directory is unlocked again.
pub async fn run(
    config: ServerConfig,
    inbox: Inbox,
    events: Vec<UnboundedReceiver<Event>>,
    context: WorkerContext,
    snapshots: SnapshotQueues,
    has_opened: oneshot::Sender<DirWriter>,
) -> Result<(), ServeError> {
    let peer_connections = context.peer_connections.clone();
    let opened = {
        let inbox = inbox.clone();
        blocking(move || open(config, &inbox, events, context)).await?
    };
    // Ignore the error: a test may have dropped the receiver.
    let _ = has_opened.send(opened.lock.writer());
    // The helper tasks use the store, as the workers do. Dropping the set ends them.
    let mut helpers = JoinSet::new();
    helpers.spawn(scans::read(opened.scan_pages, inbox.clone()));
    snapshots.serve(
        &mut helpers,
        &peer_connections,
        (opened.active_transfers, opened.rates),
        opened.staging,
        &inbox,
    );

    let mut workers = JoinSet::new();
    for worker in opened.workers {
        workers.spawn(worker.run());
    }
    let ran = {
        let mut supervised = pin!(supervise(workers, &mut helpers, || inbox.stop()));
        tokio::select! {
            biased;
            ran = &mut supervised => ran,
            gone = opened.directory.run() => {
                inbox.stop();
                let _ = supervised.await;
                Err(gone.into())
            }
        }
    };
    helpers.shutdown().await;
    // Syncs all appended records. The store has only entries that are in the log.
    let wal = Arc::into_inner(opened.wal).expect("the workers have ended");
    // If the WAL had stopped accepting records, it had failed earlier, and the shutdown returns the cause.
    let synced = wal.shutdown().await;
    // Report a lost file first, since it is the likely cause of any other error.
    let closed = match opened.directory.lost_file().await {
        Some(lost) => Err(lost.into()),
        None => synced.map_err(ServeError::from),
    };
    let is_intact = closed.is_ok();
    let last_writes = async {
        if is_intact {
            opened.directory.renew_if_written().await;
        }
        opened.lock.release().await;
    };
    if let Err(error) = closed.and(ran) {
        let _ = timeout(bounds::LAST_WRITES_TIMEOUT, last_writes).await;
        return Err(error);
    }
    last_writes.await;
    Ok(())
}

/// Waits until all workers have ended, and returns the first error. Calls `stop` when a worker ends or a
/// helper panics, because some requests would otherwise never be answered.
async fn supervise(
    mut workers: JoinSet<Result<(), ServeError>>,
    helpers: &mut JoinSet<()>,
    stop: impl Fn(),
) -> Result<(), ServeError> {
    let mut ran = Ok(());
    loop {
        let ended = tokio::select! {
            biased;
            ended = workers.join_next() => ended,
            () = panicked(helpers) => Some(Ok(Err(ServeError::Panicked))),
        };
        let Some(ended) = ended else { return ran };
        stop();
        ran = ran.and(ended.unwrap_or(Err(ServeError::Panicked)));
    }
}

/// Waits until one of the tasks panics. Others may end.
pub async fn panicked(tasks: &mut JoinSet<()>) {
    while let Some(ended) = tasks.join_next().await {
        if ended.is_err() {
            return;
        }
    }
    pending().await
}

pub(super) fn open(
    config: ServerConfig,
    inbox: &Inbox,
    events: Vec<UnboundedReceiver<Event>>,
    context: WorkerContext,
) -> Result<OpenedNode, ServeError> {
    let WorkerContext {
        peer_connections,
        layout,
        metrics,
        snapshots,
        disk_space,
        health,
    } = context;
    let count = inbox.workers();
    let mut outputs = Vec::new();
    let (driver, wal, origin) = Driver::start(&config.data, config.driver(), &mut outputs)?;
    let lock = DirLock::new(config.data.clone(), wal.share_lock());
    driver.stores().hold(lock.share());
    let links = (inbox.clone(), peer_connections.clone(), layout.clone());
    health.bootstrap.open(&config, lock.writer(), origin, links);
    let synced_file = Arc::new(SyncedFile::create(&config.data, wal.synced_through()));
    let directory = DirectoryWatch::begin(config.data.clone(), lock.writer());
    let directory = Arc::new(directory.with_synced_file(Arc::clone(&synced_file)));
    let incarnation = Incarnation(platform::rng().random());
    let usage = Arc::new(WalUsage::new(count, config.checkpoint_bytes, wal.bytes()));
    let mut recorder = match &config.record {
        Some(record) => Recorder::start(record, &config.driver(), &driver)?,
        None => {
            // An event log cannot say that a replica has halted, so a node that records exits instead.
            driver.stores().damage().allow_halts();
            Recorder::default()
        }
    };
    // Arm the timers that recovery asked for. Record them before the recorder is split among the workers.
    let now = Instant::now();
    let started = (now, platform::unix_time());
    let mut timers: Vec<Timers> = (0..count).map(|_| Timers::new(config.timing, started)).collect();
    for output in outputs {
        let Output::Arm { partition, timer } = output else {
            unreachable!("recovery only arms timers");
        };
        timers[inbox.worker_index(partition)].arm(partition, timer, Pace::Normal, now);
        recorder.armed(partition, timer);
    }
    recorder.effects_executed();

    let notify = {
        let (inbox, metrics) = (inbox.clone(), Arc::clone(&metrics));
        let directory = Arc::clone(&directory);
        move |result| {
            if let GroupResult::Synced { through, took, .. } = &result {
                synced_file.note(*through);
                directory.note_write();
                metrics.synced(*took);
            }
            inbox.push_wal_result(result);
        }
    };
    let wal = Arc::new(WalHandle::start(wal, count, notify)?);
    health.register_stopwatches(wal.stopwatch(), driver.stores().stopwatch());
    health.slow_reads.get_or_init(|| driver.stores().slow_reads());
    health
        .scrub
        .of_store
        .get_or_init(|| Arc::clone(driver.stores().damage()));
    let staging = driver.stores().staging().clone();
    let (active_transfers, watchers) = (Arc::<ActiveTransfers>::default(), Arc::<Watchers>::default());
    let rates = Arc::<MoveRateLimits>::default();
    let (scans, scan_pages) = unbounded_channel();
    let drivers = driver.split(count, |partition| inbox.worker_index(partition));
    let parts = drivers
        .into_iter()
        .zip(events)
        .zip(recorder.split(count))
        .zip(timers);
    let worker = |(index, (((driver, events), recorder), timers))| Worker {
        index,
        requests: Requests::new(index, count),
        snapshots: snapshots.clone(),
        active_transfers: Arc::clone(&active_transfers),
        scans: Scans::new(index, scans.clone()),
        rebuild: RebuildState::new(&driver, incarnation),
        driver,
        wal: Arc::clone(&wal),
        events,
        peer_connections: peer_connections.clone(),
        moves: Moves::new(layout.clone(), HeldAppends::new(Arc::clone(&rates))),
        repeated_acks: RepeatedAcks::new(config.timing.heartbeat),
        timers: PacedTimers::new(timers),
        alarm: Box::pin(sleep_until(now)),
        log_spans: LogSpans::default(),
        leaders: Leaders::new(Arc::clone(&health.leaders), Arc::clone(&watchers), index == 0),
        lags: Default::default(),
        pauses: Default::default(),
        silent: Vec::new(),
        balance: LeaderBalancer::new(config.balance_after),
        compaction: CompactionProgress::new(Arc::clone(&usage)),
        disk_space: Arc::clone(&disk_space),
        health: Arc::clone(&health),
        node_condition: health.condition(),
        ttl_keys_max: config.ttl_keys_max as usize,
        backpressure: Backpressure::new(metrics.bounds.clone()),
        stopping: None,
        outputs: Vec::new(),
        recorder,
        metrics: Arc::clone(&metrics),
    };
    Ok(OpenedNode {
        workers: parts.enumerate().map(worker).collect(),
        wal,
        lock,
        directory,
        staging,
        active_transfers,
        rates,
        scan_pages,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;
    use std::time::Duration;
    use tokio::sync::Notify;
    use tokio::time::timeout;

    #[tokio::test(start_paused = true)]
    async fn a_helper_that_panics_ends_the_workers() {
        let (mut workers, mut helpers) = (JoinSet::new(), JoinSet::new());
        let stop = Arc::new(Notify::new());
        let stopped = Arc::clone(&stop);
        workers.spawn(async move {
            stopped.notified().await;
            Ok(())
        });
        helpers.spawn(async {});
        helpers.spawn(async { panic!("as this test wants it") });
        let supervised = supervise(workers, &mut helpers, || stop.notify_one());
        let ran = timeout(Duration::from_secs(1), supervised).await;
        assert_matches!(ran, Ok(Err(ServeError::Panicked)));
    }
}
