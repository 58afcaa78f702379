//! Output to the terminal: results to stdout, notes and progress to stderr.
//!
//! `println!` panics when stdout is closed, as in `katakv-model scopes | head -1`. [`say`] ends the process
//! with an error instead, so that a result that nobody has read does not count as a success.

use crate::memory;
use crate::text::grouped;
use std::fmt::Display;
use std::io::{ErrorKind, IsTerminal, Write};
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// How often progress is shown on a terminal, and in a log file.
const TERMINAL_INTERVAL: Duration = Duration::from_millis(200);
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Prints a result.
pub fn say(text: impl Display) {
    if let Err(error) = writeln!(std::io::stdout(), "{text}") {
        // A closed pipe needs no message: its reader, such as `head -1`, wants no more output.
        if error.kind() != ErrorKind::BrokenPipe {
            note(format_args!("cannot print the result: {error}"));
        }
        std::process::exit(1);
    }
}

/// Prints a note. It is lost if stderr is closed.
pub fn note(text: impl Display) {
    let _ = writeln!(std::io::stderr(), "{text}");
}

/// The progress of long work: one line that is overwritten on a terminal, and a line now and then in a log
/// file.
pub struct Progress {
    terminal: bool,
    last: Instant,
}

impl Progress {
    /// Starts to track new work.
    #[allow(clippy::new_without_default)]
    pub fn new() -> Progress {
        Progress {
            terminal: std::io::stderr().is_terminal(),
            last: Instant::now(),
        }
    }

    /// Shows `line`, unless another one was shown a moment ago.
    pub fn show(&mut self, line: impl FnOnce() -> String) {
        let interval = if self.terminal {
            TERMINAL_INTERVAL
        } else {
            LOG_INTERVAL
        };
        if self.last.elapsed() < interval {
            return;
        }
        self.last = Instant::now();
        match self.terminal {
            true => overwrite(&line()),
            false => note(line()),
        }
    }

    /// Removes the progress line. Call this when the work is done.
    pub fn clear(&self) {
        if self.terminal {
            overwrite("");
        }
    }
}

/// Replaces the terminal's current line. Turns wrapping off meanwhile, because only the last part of a
/// wrapped line could be overwritten.
fn overwrite(line: &str) {
    let line = format!("\r\x1b[K\x1b[?7l{line}\x1b[?7h");
    let _ = std::io::stderr().write_all(line.as_bytes());
}

/// The progress of work that several threads do in pieces of about the same size.
pub struct ParallelProgress {
    progress: Mutex<Progress>,
    started: Instant,
    of: usize,
    what: &'static str,
}

impl ParallelProgress {
    /// Starts to track work that has `of` pieces. `what` is their name, in the plural.
    pub fn new(of: usize, what: &'static str) -> ParallelProgress {
        ParallelProgress {
            progress: Mutex::new(Progress::new()),
            started: Instant::now(),
            of,
            what,
        }
    }

    /// Shows that `done` pieces are done.
    pub fn show(&self, done: usize) {
        self.show_with(done, String::new);
    }

    /// Like [`ParallelProgress::show`], with `details` at the end of the line.
    pub fn show_with(&self, done: usize, details: impl FnOnce() -> String) {
        // If another thread is showing its progress, this one does not wait.
        if let Ok(mut progress) = self.progress.try_lock() {
            let summary = || progress_text(done, self.of, self.what, self.started.elapsed());
            progress.show(|| format!("{}, {} MiB{}", summary(), memory::resident_mib(), details()));
        }
    }

    /// Removes the progress line. Call this when the work is done.
    pub fn clear(&self) {
        if let Ok(progress) = self.progress.lock() {
            progress.clear();
        }
    }
}

/// The pieces that are done, the rate, and the time that is left at this rate.
fn progress_text(done: usize, of: usize, what: &str, elapsed: Duration) -> String {
    let summary = format!("{} of {} {what}", grouped(done), grouped(of));
    if done == 0 {
        return summary;
    }
    let rate = done as f64 / elapsed.as_secs_f64().max(1e-3);
    let left = of.saturating_sub(done) as f64 / rate;
    let rate = match rate < 10.0 {
        true => format!("{rate:.1}"),
        false => grouped(rate as usize),
    };
    format!("{summary}, {rate}/s, about {left:.0} s left")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_left_follows_from_the_rate() {
        for (done, of, text) in [
            (0, 1_500, "0 of 1,500 pieces"),
            (500, 1_500, "500 of 1,500 pieces, 50/s, about 20 s left"),
            (5, 79, "5 of 79 pieces, 0.5/s, about 148 s left"),
        ] {
            assert_eq!(progress_text(done, of, "pieces", Duration::from_secs(10)), text);
        }
    }
}
