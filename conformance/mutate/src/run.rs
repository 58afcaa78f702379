//! Runs a program that may crash or hang.

use anyhow::Context;
use rustix::process::{Pid, Signal, kill_process_group};
use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

/// Runs a command whose output goes to `log`. It fails if it does not end in time. Servers that it has left are killed.
pub fn passes(command: &mut Command, log: &Path, timeout: Duration) -> anyhow::Result<bool> {
    let log = File::create(log)?;
    let mut child = command
        .stdout(log.try_clone()?)
        .stderr(log)
        .process_group(0)
        .spawn()
        .context("the program does not start")?;
    let (started, group) = (Instant::now(), Pid::from_child(&child));
    let mut status = None;
    while status.is_none() && started.elapsed() < timeout {
        std::thread::sleep(Duration::from_millis(20));
        status = child.try_wait()?;
    }
    // It fails if none of them is left.
    let _ = kill_process_group(group, Signal::KILL);
    child.wait()?;
    Ok(status.is_some_and(|status| status.success()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    const HANG_TIMEOUT: Duration = Duration::from_secs(1200);

    #[test]
    fn a_program_that_fails_or_hangs_does_not_pass() {
        let log = tempfile::NamedTempFile::new().unwrap();
        for (script, timeout) in [("exit 1", HANG_TIMEOUT), ("sleep 60", Duration::from_millis(100))] {
            let mut command = Command::new("sh");
            command.args(["-c", script]);
            assert!(!passes(&mut command, log.path(), timeout).unwrap(), "{script}");
        }
    }

    #[test]
    fn a_program_leaves_no_servers_behind() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("log");
        let mut command = Command::new("sh");
        command.args(["-c", "sleep 60 & echo $!"]);
        assert!(passes(&mut command, &log, HANG_TIMEOUT).unwrap());
        let server = fs::read_to_string(&log).unwrap();
        // A killed process may keep its number, but not its command line.
        let command_line = Path::new("/proc").join(server.trim()).join("cmdline");
        let is_running = || fs::read(&command_line).is_ok_and(|line| !line.is_empty());
        let killed = Instant::now();
        while is_running() {
            assert!(killed.elapsed() < Duration::from_secs(30), "{server} still runs");
            std::thread::sleep(Duration::from_millis(1));
        }
    }
}
