//! The progress of a search, and its memory limit.

use katakv_model_actors::Stop;
use katakv_model_process::text::grouped;
use katakv_model_process::{interrupt, memory};
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The time between two progress reports.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The memory in MiB at which a search ends. In a container, a third stays free, because the search's tables
/// grow by doubling.
pub(crate) fn memory_mib_max(stop: &Stop) -> u64 {
    memory_fraction(memory::container_mib(), 2, 3).min(stop.memory_mib_max)
}

/// The fraction `parts / all` of `mib`. Returns `u64::MAX` if `mib` is unknown.
pub(crate) fn memory_fraction(mib: Option<u64>, parts: u64, all: u64) -> u64 {
    mib.map_or(u64::MAX, |mib| mib / all * parts)
}

pub(crate) static HAS_LACKED_MEMORY: AtomicBool = AtomicBool::new(false);

/// Whether a search that uses `mib` MiB must end. If so, records that a search has lacked memory.
pub(crate) fn is_out_of_memory(mib: u64, stop: &Stop) -> bool {
    let is_out = mib > memory_mib_max(stop);
    HAS_LACKED_MEMORY.fetch_or(is_out, Ordering::Relaxed);
    is_out
}

/// The progress of a search.
pub struct Progress {
    /// Unique states so far.
    pub unique: usize,
    /// States so far, repetitions included.
    pub states: usize,
    /// Unique states that are yet to be expanded. Random walks have no queue.
    pub queue: Option<usize>,
    /// The longest path so far.
    pub depth: usize,
    /// Seconds so far.
    pub seconds: f64,
    /// The time limit in seconds.
    pub seconds_max: u64,
    /// Resident memory of the process.
    pub memory_mib: u64,
}

impl Progress {
    /// Says how many states the search has seen, and how many are still queued.
    pub fn extent(&self) -> String {
        let queue = self
            .queue
            .map(|queue| format!(", and {} of them are still queued", grouped(queue)));
        format!(
            "{} states were seen{}",
            grouped(self.unique),
            queue.unwrap_or_default()
        )
    }

    /// Whether the search must end, because of a limit or Ctrl-C.
    pub(crate) fn exceeds(&self, stop: &Stop) -> bool {
        self.unique > stop.states_max
            || self.seconds > stop.seconds_max as f64
            || is_out_of_memory(self.memory_mib, stop)
            || interrupt::requested()
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rate = grouped((self.unique as f64 / self.seconds.max(1e-3)) as usize);
        let states = grouped(self.states);
        let unique = grouped(self.unique);
        write!(f, "{states} states, {unique} unique, {rate}/s, ")?;
        if let Some(queue) = self.queue {
            write!(f, "queue {}, ", grouped(queue))?;
        }
        let left = (self.seconds_max as f64 - self.seconds).max(0.0);
        write!(
            f,
            "depth {}, {} MiB, {:.0} s, at most {left:.0} s more",
            self.depth, self.memory_mib, self.seconds
        )
    }
}

/// The stage of a scope's check, with its progress.
pub enum Stage {
    /// The scope's states are being searched.
    Search(Progress),
    /// All states are known. A second search checks that the replicas can recover from each of them.
    Recoverability {
        /// Unique states so far.
        unique: usize,
        /// Unique states in all.
        of: usize,
        /// Seconds so far.
        seconds: f64,
        /// Resident memory of the process.
        memory_mib: u64,
    },
}

impl fmt::Display for Stage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (unique, of, seconds, memory_mib) = match self {
            Stage::Search(so_far) => return so_far.fmt(f),
            Stage::Recoverability {
                unique,
                of,
                seconds,
                memory_mib,
            } => (*unique, *of, *seconds, memory_mib),
        };
        let rate = unique as f64 / seconds.max(1e-3);
        let left = of.saturating_sub(unique) as f64 / rate.max(1.0);
        write!(
            f,
            "recoverability: {} of {} states, {}/s, {memory_mib} MiB, {seconds:.0} s, about {left:.0} s more",
            grouped(unique),
            grouped(of),
            grouped(rate as usize),
        )
    }
}
