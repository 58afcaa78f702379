//! Moves applied changes into the engine. Usually a background task does that, so that the node does not stop
//! when the engine stalls. Callers that cannot wait for it do the same work themselves.

use super::Shared;
use super::error::StoreError;
use super::memtable::Memtable;
use katakv_platform::{DiskWork, Mechanism, disk_latency};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

/// The bounds on how long a small batch of changes waits for more before it is flushed. A crash loses none of
/// these changes, because the log has them.
const DELAY_MIN: Duration = Duration::from_secs(1);
const DELAY_MAX: Duration = Duration::from_secs(600);

/// The delay of a flush grows by one second for this many bytes in the engine. Each flush adds a table, and
/// every few tables are merged with the older ones. So frequent flushes would rewrite a large store again and
/// again.
const BYTES_PER_SECOND_OF_DELAY: u64 = 256 << 10;

impl Shared {
    /// Moves all waiting changes into the engine, where they are durable. After a failure nothing
    /// is retried, because nobody knows what the engine has.
    pub(super) fn flush(&self) -> Result<(), Arc<StoreError>> {
        let _one_at_a_time = self.flushing.lock();
        let _report = PanicReporter(&self.memtable);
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

/// Runs the flusher's background task, until the engine fails.
pub(super) async fn run(shared: Arc<Shared>) {
    loop {
        let engine_bytes = shared.engine.tree.version().bytes();
        shared
            .memtable
            .wait_for_flush_work(flush_delay(engine_bytes))
            .await;
        Mechanism::Flush.reached();
        // The measured time includes the wait for another thread's flush.
        shared.stopwatch.start();
        disk_latency(DiskWork::Tables).await;
        if shared.flush().is_err() {
            return;
        }
        shared.stopwatch.stop();
    }
}

/// How long a small batch of changes waits before it is flushed into an engine of this size.
pub(super) fn flush_delay(engine_bytes: u64) -> Duration {
    Duration::from_secs(engine_bytes / BYTES_PER_SECOND_OF_DELAY).clamp(DELAY_MIN, DELAY_MAX)
}

/// Reports a panic of the engine as a failure, so that the node ends.
pub(super) struct PanicReporter<'a>(pub(super) &'a Memtable);

impl Drop for PanicReporter<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            self.0.fail(StoreError::Panicked);
        }
    }
}
