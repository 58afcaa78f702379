//! Moves applied changes into the engine. Usually a background task does that, so that the node does not stop
//! when the engine stalls. Callers that cannot wait for it do the same work themselves.

use super::Shared;
use super::error::StoreError;
use super::memtable::Memtable;
use katakv_platform::{DiskWork, Mechanism, disk_latency};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

/// How long a few changes wait for others. A crash loses none of them: the log has them.
const DELAY_MIN: Duration = Duration::from_secs(1);
const DELAY_MAX: Duration = Duration::from_secs(600);

/// For so many bytes in the engine, they wait one more second. Each flush adds a table, and every few tables are
/// merged with the older ones. So frequent flushes would rewrite a large store again and again.
const BYTES_PER_SECOND_OF_DELAY: u64 = 256 << 10;

impl Shared {
    /// Moves all waiting changes into the engine, where they are durable. After a failure nothing
    /// is retried, because nobody knows what the engine has.
    pub(super) fn flush(&self) -> Result<(), Arc<StoreError>> {
        let _one_at_a_time = self.flushing.lock();
        let _report = ReportPanic(&self.memtable);
        let Some((changes, sync)) = self.memtable.begin_flush()? else {
            return Ok(());
        };
        let flushed = self.engine.commit(&changes);
        drop(changes);
        match flushed {
            Ok(()) => {
                self.memtable.end_flush(sync);
                Ok(())
            }
            Err(error) => Err(self.memtable.fail(error)),
        }
    }
}

/// The background task. It ends when the engine fails.
pub(super) async fn run(shared: Arc<Shared>) {
    loop {
        let engine_bytes = shared.engine.tree.version().bytes();
        shared.memtable.gather(delay(engine_bytes)).await;
        Mechanism::Flush.reached();
        // It includes the wait for a flush of another thread.
        shared.stopwatch.start();
        disk_latency(DiskWork::Tables).await;
        if shared.flush().is_err() {
            return;
        }
        shared.stopwatch.stop();
    }
}

/// How long a few changes wait before they move into an engine of this size.
pub(super) fn delay(engine_bytes: u64) -> Duration {
    Duration::from_secs(engine_bytes / BYTES_PER_SECOND_OF_DELAY).clamp(DELAY_MIN, DELAY_MAX)
}

/// Reports a panic of the engine as a failure, so that the node ends.
pub(super) struct ReportPanic<'a>(pub(super) &'a Memtable);

impl Drop for ReportPanic<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            self.0.fail(StoreError::Panicked);
        }
    }
}
