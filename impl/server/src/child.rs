//! A server in a process of its own: how `katakv dev`, the benchmark, the conformance suite and the tests all start
//! the members of a cluster.
//!
//! A child has a pipe from its parent as stdin, and one that [watches it](parent_gone) stops when the pipe is closed.
//! The parent closes it to stop the child; the system closes it however the parent dies. A child has a process group
//! of its own, so the terminal's Ctrl-C does not reach it: the parent stops it.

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

/// Dropping it kills it.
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

    /// Kills it if it runs, and starts it as before.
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

    /// How it has ended, if it has.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.process.try_wait().ok().flatten()
    }

    /// The last line of its log, which says why it has ended.
    pub fn last_words(&self) -> String {
        let log = self.log.as_ref().and_then(|log| fs::read_to_string(log).ok());
        let line = log.as_deref().and_then(|log| log.lines().last());
        line.unwrap_or("its log is empty").to_owned()
    }

    /// The most memory that it has taken since it started.
    pub fn memory_peak_mib(&self) -> Option<u64> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.pid())).ok()?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
        Some(line.split_whitespace().next()?.parse::<u64>().ok()? >> 10)
    }

    /// It does nothing until it is resumed, and does not notice.
    pub fn pause(&mut self) {
        self.signal(Signal::STOP);
    }

    pub fn resume(&mut self) {
        self.signal(Signal::CONT);
    }

    /// Asks it to stop cleanly, and does not wait.
    pub fn ask_to_stop(&mut self) {
        self.resume();
        self.process.stdin = None;
    }

    /// Asks it to stop cleanly, and waits.
    pub fn stop(&mut self) -> io::Result<ExitStatus> {
        self.ask_to_stop();
        self.process.wait()
    }

    /// `kill -9`, also of what it has forked.
    pub fn kill(&mut self) {
        self.signal(Signal::KILL);
        // Nothing can be done about an error.
        let _ = self.process.wait();
    }

    fn signal(&mut self, signal: Signal) {
        // Once its end is known, its id may be another's.
        if self.ended().is_none() {
            // An error means that it has just ended.
            let _ = kill_process_group(Pid::from_child(&self.process), signal);
        }
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        self.kill();
    }
}

/// In a child: resolves when its parent has asked it to stop, or has ended. If the process does not end soon after
/// that, it is ended: no parent may be left to kill it.
pub fn parent_gone() -> impl Future<Output = ()> {
    let (ended, gone) = tokio::sync::oneshot::channel::<()>();
    // Not a task: a read of stdin cannot be cancelled, and the runtime would wait for it when it shuts down.
    std::thread::spawn(move || {
        // An error ends it, too.
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        drop(ended);
        std::thread::sleep(ORPHAN_TIMEOUT);
        process::exit(1);
    });
    async { drop(gone.await) }
}
