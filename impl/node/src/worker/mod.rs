//! A partition worker: one task that runs the replicas of some partitions. `Worker::run` is its loop.
//!
//! In each iteration the worker takes all events that have queued up. The requests of a partition become one
//! batch, its records one submission to the WAL, and the messages to a peer one write. So the busier the
//! node, the more operations share a step, a sync and a system call.
//!
//! # The way of a PUT
//! 1. `events.rs` gives the request to `requests.rs`, which puts it into the batch of its partition (`batches.rs`).
//! 2. The driver's `step` appends the entry to the replica's log. `effects.rs` sends the record to the WAL,
//!    and the entry to the followers.
//! 3. The WAL reports the sync, and the followers acknowledge: both are events of later iterations. When
//!    there are enough, `step` returns the reply, and `effects.rs` sends it to the client.
//!
//! # Where things are
//! `start.rs` starts the workers. `timers.rs` are the replicas' timers, `ttl.rs` expires keys, and
//! `deferred.rs` keeps requests that have to wait. `compaction.rs` keeps the log short. `leaders.rs` reports
//! elections, `transfer_leadership.rs` lets another node lead, and `balance.rs` decides when it should.
//! `retention.rs` keeps entries for followers that are away.
//! `lag.rs` knows which replicas are far behind. `stretch.rs` lengthens timeouts on slow disks and links.
//! `failover.rs` keeps long election timeouts from adding up.
//! `rebuild.rs` holds back replicas that may not go on. `condition.rs` keeps the data of a faulty replica
//! from leaving. `moves.rs` changes the members of partitions, and `held_appends.rs` keeps to the rate limit
//! of that. `wrong_copies.rs` corrects damaged copies of the layout. `scans.rs` reads the pages of scans, and
//! `spans.rs` names the requests that a record belongs to. `repeated_acks.rs` drops acknowledgements that say
//! nothing new, `idle.rs` slows down the heartbeats of idle partitions, and `backpressure.rs` slows down
//! clients that the node cannot keep up with.

mod backpressure;
mod balance;
pub(crate) mod batches;
mod compaction;
mod condition;
pub(crate) mod deferred;
mod effects;
mod events;
mod failover;
mod held_appends;
mod idle;
mod lag;
mod leaders;
mod moves;
mod rebuild;
mod repeated_acks;
mod requests;
mod retention;
mod scans;
mod spans;
mod start;
mod stretch;
#[cfg(test)]
mod tests;
mod timers;
mod transfer_leadership;
mod ttl;
mod wrong_copies;

pub use start::{WorkerContext, panicked, run};

use super::bounds;
use super::disk_space::DiskSpace;
use super::driver::{Driver, HandleError, Output};
use super::error::ServeError;
use super::event_log::Recorder;
use super::health::Health;
use super::inbox::Event;
use super::metrics::Metrics;
use super::peers::Peers;
use super::snapshots::{ActiveTransfers, SnapshotChannels};
use backpressure::Backpressure;
use balance::LeaderBalancer;
use compaction::CompactionProgress;
use idle::PacedTimers;
use katakv_core::{Input, PARTITIONS, Partition, Request, Role};
use katakv_policy::replica::Condition;
use katakv_storage::wal::WalHandle;
use leaders::Leaders;
use repeated_acks::RepeatedAcks;
use spans::LogSpans;
use std::future::ready;
use std::ops::ControlFlow;
use std::pin::Pin;
use std::sync::Arc;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::oneshot;
use tokio::time::{Instant, Sleep};

struct Worker {
    /// The worker's index among the node's workers.
    index: usize,
    snapshots: SnapshotChannels,
    active_transfers: Arc<ActiveTransfers>,
    requests: requests::Requests,
    scans: scans::Scans,
    driver: Driver,
    wal: Arc<WalHandle>,
    events: UnboundedReceiver<Event>,
    peer_connections: Peers,
    moves: moves::Moves,
    repeated_acks: RepeatedAcks,
    timers: PacedTimers,
    rebuild: rebuild::RebuildState,
    /// Wakes the worker at the next deadline. It stays registered: a new timer for each iteration would wake
    /// the runtime each time.
    alarm: Pin<Box<Sleep>>,
    log_spans: LogSpans,
    leaders: Leaders,
    lags: [lag::Lags; PARTITIONS as usize],
    pauses: [Option<transfer_leadership::LatestTransfer>; PARTITIONS as usize],
    /// The partitions whose leaders send nothing until the rules are asked again.
    silent: Vec<Partition>,
    balance: LeaderBalancer,
    compaction: CompactionProgress,
    disk_space: Arc<DiskSpace>,
    health: Arc<Health>,
    /// What was wrong with the whole node when this iteration began.
    node_condition: Condition,
    /// How many keys of a partition may have a TTL.
    ttl_keys_max: usize,
    backpressure: Backpressure,
    /// Set while the node transfers its leadership; dropped when this worker leads nothing.
    stopping: Option<Arc<oneshot::Sender<()>>>,
    /// What the driver has returned since the last effects were executed.
    outputs: Vec<Output>,
    recorder: Recorder,
    metrics: Arc<Metrics>,
}

impl Worker {
    /// Runs until the node stops or something fails.
    async fn run(mut self) -> Result<(), ServeError> {
        let (index, metrics) = (self.index, Arc::clone(&self.metrics));
        // The buffer is empty between two iterations, and keeps its allocation.
        let mut events = Vec::new();
        self.follow_bootstrap_state()?;
        loop {
            let received = self.wait_for_events(&mut events);
            metrics.progress.wait(index, received).await;
            if self.iterate(events.drain(..))?.is_break() {
                return self.stop();
            }
        }
    }

    /// One iteration. It ends early if the worker has to stop.
    fn iterate(&mut self, events: impl Iterator<Item = Event>) -> Result<ControlFlow<()>, ServeError> {
        self.backpressure.begin_iteration();
        self.node_condition = self.health.condition();
        self.follow_bootstrap_state()?;
        // Messages and synced records are inputs at once, requests join a batch.
        for event in events {
            if let Event::Stop = event {
                return Ok(ControlFlow::Break(()));
            }
            self.handle_event(event)?;
            self.send_large_replies()?;
        }
        self.submit_batches()?;
        self.execute_effects()?;

        // Fire timers after the effects, which restart them: a heartbeat that was received in this iteration
        // must postpone an election, however long it was queued. A request deferred above may be ready now.
        let has_fired = self.fire_timers()?;
        self.retry_deferred()?;
        self.expire_keys()?;
        self.report_ttl_keys();
        self.review_replicas()?;
        self.log_leaving_nodes()?;
        if has_fired {
            self.outrank_wrong_copies()?;
        }
        self.execute_effects()?;
        self.moves.held.send(&self.driver, &self.peer_connections);
        self.publish_groups();
        self.timers.end_idleness(&self.driver);
        self.backpressure.release_applied(&self.driver);

        self.disk_space.check();
        self.health
            .set_store_is_full(backpressure::is_store_full(self.driver.stores()));
        self.compact()?;
        self.leaders.report(&self.driver, &self.metrics, &self.snapshots);
        match self.driver.stores().failure() {
            Some(error) => Err(ServeError::Store(error)),
            None => Ok(ControlFlow::Continue(())),
        }
    }

    /// Waits for an event or a deadline, and adds all events that have queued up to `events`.
    async fn wait_for_events(&mut self, events: &mut Vec<Event>) {
        // A worker without a partition has no timer, but the log cannot be purged without its checkpoints.
        let timer = self.timers.next();
        let timer = timer.unwrap_or_else(|| Instant::now() + bounds::HEALTH_CHECK_INTERVAL);
        let deadlines = [
            self.requests.next_deadline(),
            self.next_clock_check(),
            self.leaders.next_deadline(),
            self.moves.held.next_deadline(),
        ];
        let deadline = deadlines.into_iter().flatten().fold(timer, Instant::min);
        if deadline != self.alarm.deadline() {
            self.alarm.as_mut().reset(deadline);
        }
        // Yield, so that this thread serves the connections first and the next batch is larger.
        tokio::task::yield_now().await;
        let received = tokio::select! {
            biased;
            received = self.events.recv_many(events, bounds::EVENTS_PER_ITERATION_MAX) => Some(received),
            () = ready(()), if self.backpressure.is_behind() => None,
            () = &mut self.alarm => None,
        };
        // Nobody is left who could send a request or a message.
        if received == Some(0) {
            events.push(Event::Stop);
        }
    }

    /// Executes the effects of this iteration, so that the event log ends with a whole one.
    fn stop(mut self) -> Result<(), ServeError> {
        self.execute_effects()?;
        self.recorder.stopped();
        Ok(())
    }

    fn submit_batches(&mut self) -> Result<(), ServeError> {
        // No partition was served, so the order stays.
        if !self.backpressure.may_go_on() {
            return Ok(());
        }
        for partition in self.requests.partitions_in_turn(&self.driver) {
            while let Some(mut batch) = self.next_batch(partition) {
                self.withhold_overdue_keys(partition, &mut batch)?;
                self.requests
                    .resolve_absences(&mut batch, self.driver.node(partition));
                if !batch.is_empty() {
                    let (spans, first) = (self.log_spans.take_batch(partition), self.outputs.len());
                    self.handle(partition, Input::Requests(batch))?;
                    self.begin_log_spans(partition, spans, first);
                }
                self.send_large_replies()?;
            }
            if self.backpressure.is_behind() {
                self.requests.end_turn_at(partition);
                break;
            }
        }
        Ok(())
    }

    /// The partition's next batch. `None` also if the connections first have to send many replies.
    fn next_batch(&mut self, partition: Partition) -> Option<Vec<Request>> {
        if !self.backpressure.may_go_on() {
            return None;
        }
        let linearizable_reads_max = self.linearizable_reads_max(partition);
        let scans_max = self.scans.free_slots(partition);
        self.requests
            .next_batch(partition, linearizable_reads_max, scans_max)
    }

    /// How many more linearizable reads the replica accepts now. The limit is low, because all reads that
    /// wait at the replica are answered in one step. The others stay in their batch until then.
    fn linearizable_reads_max(&self, partition: Partition) -> usize {
        let node = self.driver.node(partition);
        let waiting = match node.role() {
            Role::Leader(leadership) => leadership.reads.waiting.len(),
            _ => 0,
        };
        (node.config().limits.reads_waiting_max as usize).saturating_sub(waiting)
    }

    /// Sends replies before they take much memory.
    fn send_large_replies(&mut self) -> Result<(), ServeError> {
        match self.backpressure.has_large_replies() {
            true => self.execute_effects(),
            false => Ok(()),
        }
    }

    /// Fires the timers that are due. Returns whether there were any.
    fn fire_timers(&mut self) -> Result<bool, ServeError> {
        let (now, mut has_fired) = (Instant::now(), false);
        while let Some((partition, timer)) = self.timers.pop_due(now) {
            self.fire_timer(partition, timer)?;
            self.note_lags_of_followers(partition);
            self.end_overdue_transfer(partition)?;
            has_fired = true;
        }
        self.report_rollback_checks();
        Ok(has_fired)
    }

    /// Submits deferred requests again if they may be answered now, or if their time is up.
    fn retry_deferred(&mut self) -> Result<(), ServeError> {
        match self.requests.retry_deferred(&self.driver) {
            true => self.submit_batches(),
            false => Ok(()),
        }
    }

    /// Gives the driver an input of this node itself, which is never refused.
    fn handle(&mut self, partition: Partition, input: Input) -> Result<(), ServeError> {
        self.step_driver(partition, input).map_err(|error| match error {
            HandleError::Store(error) => ServeError::Store(error),
            error => unreachable!("the driver refuses only messages: {error}"),
        })
    }

    /// Gives the driver an input, and records it.
    fn step_driver(&mut self, partition: Partition, input: Input) -> Result<(), HandleError> {
        let before = self.outputs.len();
        self.recorder.input(partition, &input);
        let handled = self.driver.handle(partition, input, &mut self.outputs);
        match &handled {
            Ok(()) => {
                let outputs = &self.outputs[before..];
                self.backpressure.add_replies(outputs);
                self.scans.note_opened(partition, outputs);
            }
            Err(HandleError::Violation(_) | HandleError::Limit(_)) => self.recorder.refused(),
            // A store error ends the process, so it is not recorded.
            Err(HandleError::Store(_)) => {}
        }
        handled
    }
}
