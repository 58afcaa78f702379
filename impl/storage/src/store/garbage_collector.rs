//! The garbage collector: a background task that compacts the engine's tables. It also removes generations that are
//! not needed any more, and deleted keys when the disk is nearly full.

use super::Shared;
use super::error::StoreError;
use super::flusher::ReportPanic;
use katakv_core::Partition;
use katakv_platform::{DiskWork, disk_latency};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::sleep;

/// How often to look whether merged tables are still being read.
const READERS_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// What the task gets.
#[derive(Debug)]
pub(super) enum Garbage {
    Generation(Partition, u64),
    /// Deleted keys, if that takes no more than so many bytes on the way.
    DeletedKeys {
        bytes_max: u64,
    },
}

/// The task. It ends when the engine fails. The next start of the node finds what it has not removed.
pub(super) async fn run(shared: Arc<Shared>, mut garbage: UnboundedReceiver<Garbage>) {
    let _report = ReportPanic(&shared.memtable);
    while shared.memtable.failure().is_none() {
        let has_readers = shared.engine.tree.remove_unused_files();
        let collected = tokio::select! {
            biased;
            Some(garbage) = garbage.recv() => remove(&shared, garbage).await,
            () = shared.engine.compaction_due.notified() => compact(&shared),
            () = sleep(READERS_CHECK_INTERVAL), if has_readers => Ok(()),
        };
        if let Err(error) = collected {
            shared.memtable.fail(error);
        }
        // The node may stop here.
        tokio::task::yield_now().await;
    }
}

fn compact(shared: &Shared) -> Result<(), StoreError> {
    if shared.engine.compact()? {
        shared.engine.compaction_due.notify_one();
    }
    Ok(())
}

async fn remove(shared: &Shared, garbage: Garbage) -> Result<(), StoreError> {
    if let Garbage::DeletedKeys { .. } = garbage {
        // Keys that are deleted from now on need another call.
        shared.deleted_keys_wait.swap(false, Ordering::AcqRel);
    }
    // First the disk gets the position that names the next generation, and all changes of this one.
    disk_latency(DiskWork::Tables).await;
    if shared.flush().is_err() {
        // The failure is reported already.
        return Ok(());
    }
    match garbage {
        Garbage::Generation(partition, generation) => {
            let mut next = shared.engine.remove(partition, generation, None)?;
            while let Some(from) = next {
                // The node may stop here.
                tokio::task::yield_now().await;
                next = shared.engine.remove(partition, generation, Some(from))?;
            }
            Ok(())
        }
        Garbage::DeletedKeys { bytes_max } => shared.engine.remove_deleted_keys(bytes_max),
    }
}
