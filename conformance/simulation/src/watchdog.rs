//! Ends the process if a seed hangs. Simulated time passes only while all tasks wait, so no simulated timeout
//! can stop a task that spins.

use katakv_model_process::terminal::note;
use katakv_model_search::watchdog::poll_during;
use std::path::Path;
use std::process;
use std::time::Duration;

/// After this many seconds of real time, a seed counts as hanging. The longest seeds take a few seconds.
const SECONDS_MAX: u32 = 600;

/// Runs `work`, which writes event logs to `record`. If `work` hangs, the process prints the `command` that repeats it, and
/// exits with code 1.
pub fn watch<T>(command: &str, record: &Path, work: impl FnOnce() -> T) -> T {
    with_alarm(Duration::from_secs(1), work, || {
        let record = record.display();
        note(format_args!(
            "error: a simulated cluster has not ended after {SECONDS_MAX} s, probably because a task spins. \
             To find the task, run `{command}` in a debugger. The event logs are kept in {record}"
        ));
        process::exit(1)
    })
}

/// Runs `work`, and calls `alarm` on another thread if `work` outlasts [`SECONDS_MAX`] times `second`. The
/// seconds are counted one by one, so that suspending the process sets off no alarm.
fn with_alarm<T>(second: Duration, work: impl FnOnce() -> T, mut alarm: impl FnMut() + Send) -> T {
    let mut seconds_left = 1..SECONDS_MAX;
    poll_during(second, work, || {
        if seconds_left.next().is_none() {
            alarm();
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    #[test]
    fn the_alarm_rings_only_for_work_that_does_not_end() {
        let (ring, rung) = mpsc::channel();
        let waited = with_alarm(Duration::ZERO, || rung.recv(), move || ring.send(()).unwrap());
        assert_eq!(waited, Ok(()));
        assert_eq!(with_alarm(Duration::MAX, || 7, || panic!("a false alarm")), 7);
    }
}
