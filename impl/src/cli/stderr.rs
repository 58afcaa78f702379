//! The standard error output of a server. Its reader may stop, or its disk may hang. Then lines are dropped, and the
//! server goes on.

use katakv_platform::Outlet;
use std::io::{self, Write};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// How many bytes may wait for the reader.
const WAITING_BYTES_MAX: usize = 1 << 20;
/// How long an exiting process waits for its last lines to be written.
const LAST_LINES_TIMEOUT: Duration = Duration::from_secs(1);

static OUTLET: OnceLock<Outlet> = OnceLock::new();
static DROPPED_LINES: AtomicU64 = AtomicU64::new(0);

/// Makes writes to [`Stderr`] non-blocking from now on. They still block if the writer thread cannot be
/// started.
pub(super) fn make_nonblocking() {
    // Drop the line if stderr fails, because its disk is full or its reader has exited.
    let write = |line: &[u8]| drop(io::stderr().write_all(line));
    if let Ok(outlet) = Outlet::new("stderr", WAITING_BYTES_MAX, write) {
        OUTLET.get_or_init(|| outlet);
        std::panic::set_hook(Box::new(|panic| {
            let trace = std::backtrace::Backtrace::capture();
            let _ = Stderr.write_all(format!("katakv {panic}\n{trace}\n").as_bytes());
            drain();
        }));
    }
}

/// Gives the last lines some time to be written.
pub(super) fn drain() {
    if let Some(outlet) = OUTLET.get() {
        outlet.drain(LAST_LINES_TIMEOUT);
    }
}

/// A writer for the standard error output. Each call of `write` must pass one whole line.
pub(super) struct Stderr;

impl Write for Stderr {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let Some(outlet) = OUTLET.get() else {
            return io::stderr().write(line);
        };
        let dropped = DROPPED_LINES.swap(0, Ordering::Relaxed);
        let note = match dropped {
            0 => String::new(),
            _ => format!("katakv: {dropped} lines were dropped here, because nobody read them\n"),
        };
        if !outlet.push([note.as_bytes(), line].concat()) {
            DROPPED_LINES.fetch_add(dropped + 1, Ordering::Relaxed);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
