//! Limits for work that cannot be asked to stop, such as parsing a large file.

use crate::progress::{HAS_LACKED_MEMORY, POLL_INTERVAL, is_out_of_memory, memory_fraction, memory_mib_max};
use katakv_model_actors::Stop;
use katakv_model_process::{memory, terminal::note};
use std::sync::OnceLock;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use std::{process, thread};
use web_time::Instant;

static PROCESS_MIB_MAX: OnceLock<u64> = OnceLock::new();
static SEARCH_SECONDS_MAX: OnceLock<u64> = OnceLock::new();
static RELEASE_MEMORY: OnceLock<fn()> = OnceLock::new();

/// Sets the function that makes the allocator return its free memory to the system. Without one, the memory
/// of a search that has reached the limit stays resident, and the next search ends at once.
pub fn release_memory_with(release: fn()) {
    RELEASE_MEMORY.get_or_init(|| release);
}

/// Returns the allocator's free memory to the operating system, if an earlier search has hit the memory
/// limit. Call this before a search, so that the freed memory does not count against its limit.
pub(crate) fn release_memory() {
    if let Some(release) = RELEASE_MEMORY.get().filter(|_| has_lacked_memory()) {
        release();
    }
}

/// Caps the duration `usual` at the user's time limit. A limit of zero counts as one second.
pub(crate) fn cap_at_time_limit(usual: Duration) -> Duration {
    let limit = SEARCH_SECONDS_MAX.get().copied();
    limit.map_or(usual, |seconds| usual.min(Duration::from_secs(seconds.max(1))))
}

/// Sets the memory limit for searches that have no command-line flags of their own, such as the Explorer's.
pub fn limit_process(mib: u64) {
    PROCESS_MIB_MAX.get_or_init(|| mib);
}

/// Sets the time limit for each search that has no command-line flags of its own, such as the Explorer's.
pub fn limit_searches(seconds: u64) {
    SEARCH_SECONDS_MAX.get_or_init(|| seconds);
}

/// Applies the process-wide limits to `stop`. Memory is capped at the value of [`limit_process`], or by
/// default at three quarters of the free memory. The value of [`limit_searches`], if set, replaces the time
/// limit.
pub fn within_free_memory(stop: Stop) -> Stop {
    release_memory();
    let limit = PROCESS_MIB_MAX.get().copied();
    let room = limit.unwrap_or_else(|| memory_fraction(memory::free_mib(), 3, 4));
    Stop {
        memory_mib_max: stop.memory_mib_max.min(room),
        seconds_max: SEARCH_SECONDS_MAX.get().copied().unwrap_or(stop.seconds_max),
        ..stop
    }
}

/// Time and memory limits for a long computation, which must call `check` regularly.
pub struct Deadline {
    stop: Stop,
    started: Instant,
    next_poll: Instant,
}

impl Deadline {
    /// Starts the clock. The process-wide limits apply to `stop`, as in [`within_free_memory`].
    pub fn new(stop: Stop) -> Deadline {
        let started = Instant::now();
        Deadline {
            stop: within_free_memory(stop),
            started,
            next_poll: started,
        }
    }

    /// Fails once [`is_exceeded`] says so. The error names the limits.
    pub fn check(&mut self) -> Result<(), String> {
        if self.is_time_to_poll(Instant::now()) && is_exceeded(&self.stop, self.started) {
            let seconds = self.stop.seconds_max;
            let mib = memory_mib_max(&self.stop);
            return Err(format!(
                "cut off at the time limit of {seconds} s, or the memory limit of {mib} MiB"
            ));
        }
        Ok(())
    }

    /// Returns true at most once per `POLL_INTERVAL`, because measuring memory on every check would be too
    /// slow.
    fn is_time_to_poll(&mut self, now: Instant) -> bool {
        let is_time = now >= self.next_poll;
        if is_time {
            self.next_poll = now + POLL_INTERVAL;
        }
        is_time
    }
}

/// Whether any search of this process has ended for lack of memory.
pub fn has_lacked_memory() -> bool {
    HAS_LACKED_MEMORY.load(Ordering::Relaxed)
}

/// Whether work that began at `started` has used up the time or the memory of `stop`.
pub fn is_exceeded(stop: &Stop, started: Instant) -> bool {
    started.elapsed().as_secs() >= stop.seconds_max || is_out_of_memory(memory::resident_mib(), stop)
}

/// Runs `work`. If it exceeds the time or the memory of `stop`, prints an error that calls the work `what`,
/// and exits the process with `code`.
pub fn within<T>(stop: Stop, what: &str, code: u8, work: impl FnOnce() -> T) -> T {
    let started = Instant::now();
    poll_during(POLL_INTERVAL, work, || {
        if is_exceeded(&stop, started) {
            let seconds = stop.seconds_max;
            let mib = memory_mib_max(&stop);
            note(format_args!(
                "error: {what} needs more than {seconds} s or {mib} MiB. Allow more, or split it"
            ));
            process::exit(code.into());
        }
    })
}

/// Runs `work`. Until it ends, another thread calls `poll` after each `interval`.
pub fn poll_during<T>(interval: Duration, work: impl FnOnce() -> T, mut poll: impl FnMut() + Send) -> T {
    let (working, done) = mpsc::channel::<()>();
    thread::scope(|threads| {
        threads.spawn(move || {
            while done.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                poll();
            }
        });
        let _working = working;
        work()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_model_actors::{Cluster, scopes};

    #[test]
    fn a_search_ends_within_its_share_of_the_memory() {
        let mut tiny = scopes::find("tiny").unwrap();
        tiny.stop.memory_mib_max = u64::MAX;
        assert!(within_free_memory(tiny.stop).memory_mib_max < 1 << 24);
        assert_eq!(
            [Some(120), None].map(|mib| memory_fraction(mib, 2, 3)),
            [80, u64::MAX]
        );
        tiny.stop.memory_mib_max = 1;
        assert!(!is_out_of_memory(1, &tiny.stop) && !has_lacked_memory());
        let search =
            crate::shortest::search(&Cluster::new(tiny, &katakv_core::Correct), usize::MAX, |_| false);
        assert_eq!(
            (search.unique, search.exhausted, has_lacked_memory()),
            (1024, false, true)
        );
    }
}
