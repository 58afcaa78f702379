//! The garbage collector: a background task that compacts the engine's tables. It also removes generations that are
//! not needed any more, and gives back the space of keys that were deleted or have expired.

use super::Shared;
use super::error::StoreError;
use super::flusher::PanicReporter;
use katakv_core::Partition;
use katakv_platform::{DiskWork, disk_latency, sizes};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{Instant, sleep, sleep_until};

/// How often to check whether merged tables still have readers.
const READERS_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// The pause after a reclamation, as a multiple of the time that it took. A reclamation rewrites the whole
/// store.
const RECLAIM_PAUSE_FACTOR: u32 = 10;

/// A request to the garbage collector.
#[derive(Clone, Copy, Debug)]
pub(super) enum Garbage {
    Generation(Partition, u64),
    /// Reclaim the space of deleted keys, if the rewrite needs at most `bytes_max` of temporary space.
    DeletedKeys {
        bytes_max: u64,
    },
    /// Keys were removed since the last decision about their space.
    KeysRemoved,
}

impl Shared {
    /// Tells the garbage collector that keys were removed, so there may be space to reclaim.
    pub(super) fn note_removed_keys(&self) {
        if !self.has_removed_keys.swap(true, Ordering::AcqRel) {
            let _ = self.garbage.send(Garbage::KeysRemoved);
        }
    }
}

/// Runs the garbage collector's task, until the engine fails. Garbage that is left is found at the node's
/// next start.
pub(super) async fn run(shared: Arc<Shared>, mut garbage: UnboundedReceiver<Garbage>) {
    let _report = PanicReporter(&shared.memtable);
    let mut reclaim_at = None;
    let mut not_before = Instant::now();
    // The generations whose removal has met a table that it could not read.
    let mut postponed = Vec::new();
    while shared.memtable.failure().is_none() {
        // Sample new tables now, while they are still in the page cache. After an error, the next estimate
        // tries again and reports it.
        let _ = shared.sample_tables();
        let has_readers = shared.engine.tree.remove_unused_files();
        let collected = tokio::select! {
            biased;
            Some(garbage) = garbage.recv() => match garbage {
                Garbage::KeysRemoved => {
                    reclaim_at = Some(not_before.max(Instant::now() + sizes().reclaim_after));
                    Ok(())
                }
                Garbage::Generation(..) => remove(&shared, garbage).await.inspect_err(|_| postponed.push(garbage)),
                Garbage::DeletedKeys { .. } => remove(&shared, garbage).await,
            },
            () = shared.engine.damage.has_reread.notified(), if !postponed.is_empty() => {
                for garbage in postponed.drain(..) {
                    let _ = shared.garbage.send(garbage);
                }
                Ok(())
            }
            () = sleep_until(reclaim_at.unwrap_or(not_before)), if reclaim_at.is_some() => {
                let began = Instant::now();
                let removed = remove(&shared, Garbage::KeysRemoved).await;
                (reclaim_at, not_before) = (None, Instant::now() + began.elapsed() * RECLAIM_PAUSE_FACTOR);
                removed
            }
            () = shared.engine.compaction_due.notified() => compact(&shared),
            () = sleep(READERS_CHECK_INTERVAL), if has_readers => Ok(()),
        };
        if let Err(error) = collected.or_else(|error| shared.engine.tolerate_unreadable_table(error)) {
            shared.memtable.fail(error);
        }
        // Yield, so that a node that shuts down can stop the task here.
        tokio::task::yield_now().await;
    }
}

fn compact(shared: &Shared) -> Result<(), StoreError> {
    if shared.engine.compact()? {
        shared.engine.compaction_due.notify_one();
    }
    Ok(())
}

pub(super) async fn remove(shared: &Shared, garbage: Garbage) -> Result<(), StoreError> {
    // Clear the flag first: keys that are deleted from now on need another request.
    match garbage {
        Garbage::DeletedKeys { .. } => shared.deleted_keys_wait.store(false, Ordering::Release),
        Garbage::KeysRemoved => shared.has_removed_keys.store(false, Ordering::Release),
        Garbage::Generation(..) => {}
    }
    let removals = shared.space.removals.load(Ordering::Relaxed);
    let is_due = match garbage {
        Garbage::KeysRemoved => {
            shared.is_worth_reclaiming()? && shared.may_fit(shared.engine.rewrite_budget_bytes())?
        }
        Garbage::DeletedKeys { bytes_max } => shared.may_fit(bytes_max)?,
        Garbage::Generation(..) => true,
    };
    let slows_scans = matches!(garbage, Garbage::KeysRemoved) && shared.do_removals_slow_scans(removals);
    if !is_due && !slows_scans {
        return Ok(());
    }
    // Flush first, so that the disk has all changes of this generation, and the position that names the next
    // one.
    disk_latency(DiskWork::Tables).await;
    if shared.flush().is_err() {
        // The failure is reported already.
        return Ok(());
    }
    match garbage {
        Garbage::Generation(partition, generation) => {
            let mut next = shared.engine.remove(partition, generation, None)?;
            while let Some(from) = next {
                // Yield, so that a node that shuts down can stop the task here.
                tokio::task::yield_now().await;
                next = shared.engine.remove(partition, generation, Some(from))?;
            }
            shared.note_removed_keys();
            Ok(())
        }
        Garbage::DeletedKeys { bytes_max } => shared.engine.remove_deleted_keys(bytes_max),
        Garbage::KeysRemoved if is_due => shared
            .engine
            .remove_deleted_keys(shared.engine.rewrite_budget_bytes()),
        Garbage::KeysRemoved => shared.engine.find_dead_ranges(),
    }
}
