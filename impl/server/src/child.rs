//! Runs a server in a child process. `katakv dev`, the benchmark, the conformance suite and the tests all
//! start the members of a cluster this way.
//!
//! A child has a pipe from its parent as stdin, and stops when that pipe is closed, if it [watches the
//! pipe](parent_gone). The parent closes it to stop the child; the system closes it however the parent dies.
//! A child has a process group of its own, so the terminal's Ctrl-C does not reach it: the parent stops it.

#![allow(missing_docs, reason = "for the other crates of the store alone")]

use rustix::process::{Pid, Signal, kill_process_group};
use std::fs::{self, File};
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{self, Command, ExitStatus, Stdio};
use std::time::Duration;

/// How long a process may take to stop after its parent has ended.
const ORPHAN_TIMEOUT: Duration = Duration::from_secs(10);

/// A child process. Dropping this value kills the process.
#[derive(Debug)]
pub struct Child {
    command: Command,
    log: Option<PathBuf>,
    process: process::Child,
}

impl Child {
    /// Starts a child whose output is added to the file `log`.
    pub fn start(mut command: Command, log: &Path) -> io::Result<Child> {
        let output = File::options().create(true).append(true).open(log)?;
        command.stdout(output.try_clone()?).stderr(output);
        let mut child = Child::spawn(command)?;
        child.log = Some(log.to_owned());
        Ok(child)
    }

    /// Starts a child whose output goes where `command` says.
    pub fn spawn(mut command: Command) -> io::Result<Child> {
        let process = command.stdin(Stdio::piped()).process_group(0).spawn()?;
        Ok(Child {
            command,
            log: None,
            process,
        })
    }

    /// Kills the process if it is running, and starts it again with the same command.
    pub fn restart(&mut self) -> io::Result<()> {
        self.kill();
        self.process = self.command.spawn()?;
        Ok(())
    }

    pub fn pid(&self) -> u32 {
        self.process.id()
    }

    pub fn command(&self) -> &Command {
        &self.command
    }

    /// Returns the exit status, if the process has ended.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.process.try_wait().ok().flatten()
    }

    /// Returns the last line of the process's log, which says why the process has ended.
    pub fn last_words(&self) -> String {
        let log = self.log.as_ref().and_then(|log| fs::read_to_string(log).ok());
        let line = log.as_deref().and_then(|log| log.lines().last());
        line.unwrap_or("its log is empty").to_owned()
    }

    /// Returns the peak resident memory of the process since it started, in MiB.
    pub fn memory_peak_mib(&self) -> Option<u64> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.pid())).ok()?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
        Some(line.split_whitespace().next()?.parse::<u64>().ok()? >> 10)
    }

    /// Suspends the process with `SIGSTOP` until it is resumed. The process does not notice the signal.
    pub fn pause(&mut self) {
        self.signal(Signal::STOP);
    }

    pub fn resume(&mut self) {
        self.signal(Signal::CONT);
    }

    /// Asks the process to stop cleanly, and does not wait.
    pub fn ask_to_stop(&mut self) {
        self.resume();
        self.process.stdin = None;
    }

    /// Asks the process to stop cleanly, and waits until it has ended.
    pub fn stop(&mut self) -> io::Result<ExitStatus> {
        self.ask_to_stop();
        self.process.wait()
    }

    /// Kills the process and everything that it has forked, as `kill -9` does.
    pub fn kill(&mut self) {
        self.signal(Signal::KILL);
        // Nothing can be done about an error.
        let _ = self.process.wait();
    }

    fn signal(&mut self, signal: Signal) {
        // Once the process has been reaped, its id may belong to another process.
        if self.ended().is_none() {
            // An error means that the process has just ended.
            let _ = kill_process_group(Pid::from_child(&self.process), signal);
        }
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Returns a future, for use in a child, that resolves when the parent has asked the child to stop or has
/// ended. If the child does not end soon after that, a thread makes it exit, because no parent may be left to
/// kill it.
pub fn parent_gone() -> impl Future<Output = ()> {
    let (ended, gone) = tokio::sync::oneshot::channel::<()>();
    // Use a thread, not a task: a read of stdin cannot be cancelled, and the runtime would wait for it when
    // it shuts down.
    std::thread::spawn(move || {
        // A read error counts as the end of the pipe.
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        drop(ended);
        std::thread::sleep(ORPHAN_TIMEOUT);
        process::exit(1);
    });
    async { drop(gone.await) }
}
