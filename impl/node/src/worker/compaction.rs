//! Keeps the logs short, so that disk and memory stay bounded however much is written.
//!
//! At fixed intervals of WAL bytes, each worker syncs the store, compacts its replicas' logs up to what the
//! store has, and appends a checkpoint that replaces its earlier records. Idle workers do so too, because a
//! shared WAL segment is purged only when every worker has made a checkpoint after it. A worker also makes a
//! checkpoint when its logs take too much memory, since short records may have entries that take much.
//!
//! While the disk is nearly full, a checkpoint is due every few seconds if entries were applied. After it the
//! store removes what was deleted.
//!
//! The logs keep a few entries for followers that are slightly behind. They also keep what a follower needs
//! that is catching up or is receiving a snapshot, but not for ever. `retention.rs` decides about followers that
//! are away. Entries that are not committed cannot be compacted, so they are in the checkpoint. A replica bounds
//! how many there are, and large checkpoints delay the next ones. The log of a halted replica has no such bound.

use super::Worker;
use super::retention::{Backlog, Retention};
use crate::disk_space::DiskSpace;
use crate::driver::{Compaction, Driver};
use crate::error::ServeError;
use crate::snapshots::ActiveTransfers;
use katakv_core::{Index, Input, PARTITIONS, Partition, Store};
use katakv_platform::Mechanism;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// The logs of all partitions together keep a sixteenth of the bytes between two checkpoints.
const RETAINED_DIVISOR: u64 = 16 * PARTITIONS as u64;

/// Entries usually take less memory than this many times the bytes of their records.
const MEMORY_PER_RECORD_BYTE: u64 = 4;

/// The most that the logs keep for followers that are catching up, in checkpoint intervals. Above this, the
/// followers get another snapshot.
const RETAINED_INTERVALS_MAX: u64 = 4;

/// How often there is a checkpoint while the disk is nearly full.
const LOW_DISK_INTERVAL: Duration = Duration::from_secs(5);

/// What all workers have written to the WAL.
#[derive(Debug)]
pub(super) struct WalUsage {
    /// How many bytes are appended between two checkpoints.
    interval_bytes: u64,
    appended_bytes: AtomicU64,
    /// By worker: the size of its last checkpoint.
    checkpoint_bytes: Vec<AtomicU64>,
    /// What the logs keep for followers that are away. It is at most `interval_bytes`.
    backlog_bytes: Mutex<u64>,
}

impl WalUsage {
    /// Creates the shared counters. `wal_bytes` is the length of the WAL when the node starts.
    pub(super) fn new(workers: usize, interval_bytes: u64, wal_bytes: u64) -> WalUsage {
        WalUsage {
            interval_bytes,
            appended_bytes: AtomicU64::new(wal_bytes),
            checkpoint_bytes: (0..workers).map(|_| AtomicU64::new(0)).collect(),
            backlog_bytes: Mutex::default(),
        }
    }

    /// The size of the last checkpoints of all workers.
    fn checkpoint_bytes(&self) -> u64 {
        let bytes = self.checkpoint_bytes.iter();
        bytes.map(|bytes| bytes.load(Ordering::Relaxed)).sum()
    }

    /// Whether the logs may keep entries for followers that are catching up. `log_bytes` as in [`log_bytes`].
    fn has_room_for_followers(&self, log_bytes: u64) -> bool {
        let kept_bytes = self.checkpoint_bytes().max(log_bytes);
        kept_bytes < self.interval_bytes.saturating_mul(RETAINED_INTERVALS_MAX)
    }
}

/// The checkpoints of one worker.
#[derive(Debug)]
pub(super) struct CompactionProgress {
    usage: Arc<WalUsage>,
    /// How many bytes had been appended when this worker's last checkpoint was due.
    last_due_at: u64,
    /// [`log_bytes`] after the last checkpoint.
    kept_bytes: u64,
    /// When the last checkpoint was due because the disk was nearly full, and how many entries were applied
    /// by then.
    last_on_low_disk: Option<(Instant, u64)>,
    /// The compaction for the next checkpoint, while it waits until the store is synced.
    begun: Option<Compaction>,
    retention: Retention,
    /// This worker's part of [`WalUsage::backlog_bytes`].
    backlog_bytes: u64,
}

impl CompactionProgress {
    pub(super) fn new(usage: Arc<WalUsage>) -> CompactionProgress {
        CompactionProgress {
            usage,
            last_due_at: 0,
            kept_bytes: 0,
            last_on_low_disk: None,
            begun: None,
            retention: Retention::default(),
            backlog_bytes: 0,
        }
    }

    /// Counts `records` as appended to the WAL.
    pub(super) fn appended(&self, records: &[(u8, Vec<u8>)]) {
        let bytes = record_bytes(records);
        self.usage.appended_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// What all workers have appended since this worker's last checkpoint was due.
    fn bytes_since_checkpoint(&self) -> u64 {
        self.usage.appended_bytes.load(Ordering::Relaxed) - self.last_due_at
    }

    /// Whether enough was appended for another checkpoint.
    fn is_due(&self) -> bool {
        self.bytes_since_checkpoint() >= self.usage.interval_bytes.max(2 * self.usage.checkpoint_bytes())
    }

    /// Whether the logs take too much memory. `log_bytes` as in [`log_bytes`].
    fn is_due_for_memory(&self, log_bytes: u64) -> bool {
        log_bytes >= self.usage.interval_bytes.max(2 * self.kept_bytes)
    }

    /// Whether a checkpoint is due on a nearly full disk. `applied` is the number of entries applied so far.
    fn is_due_on_low_disk(&mut self, applied: u64) -> bool {
        let (now, last) = (Instant::now(), &mut self.last_on_low_disk);
        let is_due = last.is_none_or(|(at, before)| before < applied && now - at > LOW_DISK_INTERVAL);
        if is_due {
            *last = Some((now, applied));
        }
        is_due
    }

    /// Whether a checkpoint, which rewrites the logs of halted replicas, frees as much and fits on the disk.
    fn is_worth_rewriting_halted_logs(&self, driver: &Driver, disk_space: &DiskSpace) -> bool {
        let nodes = driver.partitions().map(|partition| driver.node(partition));
        let halted = nodes.filter(|node| node.store().has_halted());
        let halted_bytes: u64 = halted.map(|node| node.log().bytes() as u64).sum();
        let free_bytes = disk_space.disk_usage().free.unwrap_or(u64::MAX);
        2 * halted_bytes <= self.bytes_since_checkpoint().min(free_bytes)
    }

    /// Begins a compaction when a checkpoint is due. Once the store is synced, returns it, and how far each log may be
    /// compacted.
    fn ready(
        &mut self,
        driver: &Driver,
        disk_space: &DiskSpace,
        transfers: &ActiveTransfers,
    ) -> Option<(Compaction, Vec<(Partition, Index)>)> {
        let log_bytes = log_bytes(driver);
        let is_due = self.is_due() || self.is_due_for_memory(log_bytes);
        if self.begun.is_none()
            && (self.disk_needs_room(driver, disk_space) || is_due)
            && self.is_worth_rewriting_halted_logs(driver, disk_space)
        {
            self.begun = Some(driver.begin_compaction());
            self.last_due_at = self.usage.appended_bytes.load(Ordering::Relaxed);
        }
        let retained_bytes =
            usize::try_from(self.usage.interval_bytes / RETAINED_DIVISOR).unwrap_or(usize::MAX);
        let needed = |partition| {
            let needed = lowest_needed(driver.needed_by_followers(partition), transfers.oldest(partition));
            needed.filter(|_| self.usage.has_room_for_followers(log_bytes))
        };
        let mut compactable = driver.compactable(self.begun.as_ref()?, retained_bytes, needed)?;
        let backlogs = compactable
            .iter()
            .filter(|_| !disk_space.is_low())
            .filter_map(|(partition, to)| Backlog::of(driver, *partition, *to, retained_bytes));
        let kept = self.keep(backlogs.collect());
        for (partition, to) in &mut compactable {
            if let Some(backlog) = kept.iter().find(|backlog| backlog.partition == *partition) {
                *to = backlog.after;
            }
        }
        Some((self.begun.take()?, compactable))
    }

    /// The backlogs to keep, in the room that the other workers leave.
    fn keep(&mut self, backlogs: Vec<Backlog>) -> Vec<Backlog> {
        let mut of_all = self.usage.backlog_bytes.lock();
        let of_others = *of_all - self.backlog_bytes;
        let kept = self
            .retention
            .choose_backlogs(backlogs, self.usage.interval_bytes - of_others);
        self.backlog_bytes = kept.iter().map(|backlog| backlog.bytes).sum();
        *of_all = of_others + self.backlog_bytes;
        kept
    }

    /// The records of `worker`'s checkpoint, once its logs are compacted. On `None`, the compaction restarts.
    fn checkpoint(
        &mut self,
        driver: &Driver,
        worker: usize,
        compaction: Compaction,
    ) -> Option<Vec<(u8, Vec<u8>)>> {
        let Some(records) = driver.checkpoint(compaction) else {
            self.begun = Some(driver.begin_compaction());
            return None;
        };
        self.appended(&records);
        self.usage.checkpoint_bytes[worker].store(record_bytes(&records), Ordering::Relaxed);
        self.kept_bytes = log_bytes(driver);
        Some(records)
    }

    /// Whether the disk is nearly full, and entries were applied since this was last true.
    fn disk_needs_room(&mut self, driver: &Driver, disk_space: &DiskSpace) -> bool {
        let applied = driver
            .partitions()
            .map(|partition| driver.node(partition).applied().index.0);
        disk_space.bytes_to_make_room().is_some() && self.is_due_on_low_disk(applied.sum())
    }
}

impl Worker {
    /// Compacts the logs and appends a checkpoint, when it is time for that.
    pub(super) fn compact(&mut self) -> Result<(), ServeError> {
        let padding_bytes = self.wal.take_padding_bytes();
        self.compaction
            .usage
            .appended_bytes
            .fetch_add(padding_bytes, Ordering::Relaxed);
        let ready = self
            .compaction
            .ready(&self.driver, &self.disk_space, &self.active_transfers);
        let Some((compaction, compactable)) = ready else {
            return Ok(());
        };
        Mechanism::Checkpoint.reached();
        for (partition, to) in compactable {
            self.handle(partition, Input::Compact { to })?;
        }
        self.execute_effects()?;
        let Some(records) = self.compaction.checkpoint(&self.driver, self.index, compaction) else {
            return Ok(());
        };
        self.wal.checkpoint(self.index, records)?;
        if let Some(bytes_max) = self.disk_space.bytes_to_make_room() {
            self.driver.stores().remove_deleted_keys(bytes_max);
        }
        Ok(())
    }
}

/// What the logs take in memory, divided by [`MEMORY_PER_RECORD_BYTE`] to compare it with bytes of records.
fn log_bytes(driver: &Driver) -> u64 {
    let bytes = driver
        .partitions()
        .map(|partition| driver.node(partition).log().bytes() as u64);
    bytes.sum::<u64>() / MEMORY_PER_RECORD_BYTE
}

/// The lowest index from which catching-up followers or receivers of snapshots need the log.
fn lowest_needed(followers: Option<Index>, snapshots: Option<Index>) -> Option<Index> {
    followers.into_iter().chain(snapshots).min()
}

fn record_bytes(records: &[(u8, Vec<u8>)]) -> u64 {
    records.iter().map(|(_, record)| record.len() as u64).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn append(progress: &CompactionProgress, bytes: usize) {
        progress.appended(&[(0, vec![0; bytes / 2]), (1, vec![0; bytes.div_ceil(2)])]);
    }

    #[test]
    fn a_checkpoint_is_due_after_each_interval_and_a_large_one_delays_the_next() {
        let usage = Arc::new(WalUsage::new(2, 100, 0));
        let mut progress = CompactionProgress::new(Arc::clone(&usage));
        for (checkpoint_bytes, due_after) in [(0, 100), (40, 100), (90, 180)] {
            usage.checkpoint_bytes[1].store(checkpoint_bytes, Ordering::Relaxed);
            append(&progress, due_after - 1);
            assert!(!progress.is_due());
            append(&progress, 1);
            assert!(progress.is_due());
            progress.last_due_at = usage.appended_bytes.load(Ordering::Relaxed);
        }
        for (checkpoint_bytes, has_room) in [(399, true), (400, false)] {
            usage.checkpoint_bytes[1].store(checkpoint_bytes, Ordering::Relaxed);
            assert_eq!(usage.has_room_for_followers(399), has_room);
            assert!(!usage.has_room_for_followers(400));
        }
    }

    /// A condition takes two bytes in a record, and much more in memory.
    #[test]
    fn a_checkpoint_is_due_when_the_logs_take_much_memory_unless_the_last_one_has_not_helped() {
        let mut progress = CompactionProgress::new(Arc::new(WalUsage::new(1, 100, 0)));
        for (kept_bytes, due_from) in [(0, 100), (30, 100), (80, 160)] {
            progress.kept_bytes = kept_bytes;
            assert!(!progress.is_due_for_memory(due_from - 1) && progress.is_due_for_memory(due_from));
        }
    }

    #[test]
    fn a_follower_that_keeps_up_does_not_hide_one_that_receives_a_snapshot() {
        let [none, early, late] = [None, Some(Index(3)), Some(Index(9))];
        assert_eq!(lowest_needed(late, early), early);
        assert_eq!(lowest_needed(early, late), early);
        assert_eq!(lowest_needed(none, late), late);
        assert_eq!(lowest_needed(late, none), late);
    }

    #[tokio::test(start_paused = true)]
    async fn on_a_nearly_full_disk_a_checkpoint_is_due_now_and_then_if_it_can_help() {
        let mut progress = CompactionProgress::new(Arc::new(WalUsage::new(1, 100, 0)));
        assert!(progress.is_due_on_low_disk(7));
        assert!(!progress.is_due_on_low_disk(8), "it was just now");
        tokio::time::advance(2 * LOW_DISK_INTERVAL).await;
        assert!(!progress.is_due_on_low_disk(7), "nothing was applied since");
        assert!(progress.is_due_on_low_disk(8));
    }

    #[test]
    fn the_workers_together_keep_one_interval_for_followers_that_are_away() {
        let usage = Arc::new(WalUsage::new(2, 100, 0));
        let mut workers = [(); 2].map(|()| CompactionProgress::new(Arc::clone(&usage)));
        for (worker, bytes, kept) in [(0, 60, 1), (1, 41, 0), (1, 40, 1), (0, 61, 0), (1, 100, 1)] {
            let backlog = Backlog {
                partition: Partition(0),
                after: Index(1),
                bytes,
                snapshot_bytes: 1000,
            };
            assert_eq!(workers[worker].keep(vec![backlog]).len(), kept, "{bytes} bytes");
        }
    }

    #[test]
    fn what_earlier_processes_have_written_counts() {
        let usage = WalUsage::new(1, 100, 100);
        assert!(CompactionProgress::new(Arc::new(usage)).is_due());
    }
}
