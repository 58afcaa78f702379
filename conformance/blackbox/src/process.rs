//! The program under test, as a process. Whatever it does, the suite waits for a bounded time and keeps a bounded amount.

use anyhow::Context;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::ioctl_fionbio;
use rustix::process::{Pid, Signal, kill_process};
use std::collections::VecDeque;
use std::ffi::OsString;
use std::fs;
use std::io::{Read, Write};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

/// The most that a node may print on stdout in one case: 16 MiB.
const PRINTED_BYTES_MAX: usize = 16 << 20;

/// How much of stderr is kept. Go and Java name the cause of a crash first, and Python names it last.
const STDERR_HEAD_BYTES: usize = 2048;
const STDERR_TAIL_BYTES: usize = 4096;

/// How long a process has to exit by itself.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);

/// A node's program.
#[derive(Clone)]
pub struct Program {
    /// The program's name and its arguments.
    pub command: Vec<OsString>,
    /// How long one answer may take.
    pub timeout: Duration,
}

/// Why an input has no answer.
#[derive(Debug, thiserror::Error)]
pub enum Broken {
    #[error(
        "has not answered within {0:?}. End each answer with a newline and flush stdout, or raise --timeout"
    )]
    Hangs(Duration),
    #[error("has exited without an answer ({0}). It must answer each line until stdin ends")]
    Exits(ExitStatus),
    #[error("has closed stdout without an answer")]
    Closes,
    #[error("floods stdout, with more than {} MiB", PRINTED_BYTES_MAX >> 20)]
    Floods,
    #[error(
        "has printed a line that is no answer: {0}. Print one answer for each input, as in specs/your-code/your-node.md, and log to stderr"
    )]
    Garbles(String),
}

/// A running process of the program. Dropping this value kills the process.
pub struct Process {
    child: Child,
    pub timeout: Duration,
    /// The bytes for stdin that the pipe has not taken yet.
    unwritten: VecDeque<u8>,
    /// The bytes from stdout that `receive` has not returned yet.
    unread: Vec<u8>,
    printed_bytes: usize,
    /// The last bytes that the process has written to stderr in the current test case.
    stderr_tail: Vec<u8>,
    /// The beginning and the length of what the process has written to stderr since its last input.
    stderr_head: Vec<u8>,
    stderr_bytes: usize,
}

impl Program {
    pub(crate) fn start(&self) -> anyhow::Result<Process> {
        let (name, arguments) = self.command.split_first().context("the command is empty")?;
        let mut command = Command::new(name);
        command
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let cannot = || {
            format!("cannot start {name:?}; after `--` come the program and its arguments, each as one word")
        };
        let process = Process {
            child: command.spawn().with_context(cannot)?,
            timeout: self.timeout,
            unwritten: VecDeque::new(),
            unread: Vec::new(),
            printed_bytes: 0,
            stderr_tail: Vec::new(),
            stderr_head: Vec::new(),
            stderr_bytes: 0,
        };
        for pipe in process.pipes(true) {
            ioctl_fionbio(pipe, true)?;
        }
        Ok(process)
    }
}

impl Process {
    pub fn begin_case(&mut self) {
        self.printed_bytes = 0;
        self.stderr_tail.clear();
    }

    /// Resets the count of printed bytes, so that the next answer may be as long as a whole case's output.
    pub fn begin_answer(&mut self) {
        self.printed_bytes = self.unread.len();
    }

    /// Writes a line, and reads one.
    pub fn ask(&mut self, line: &str) -> Result<Vec<u8>, Broken> {
        self.send(line);
        self.receive()
    }

    /// Queues a line for stdin. `receive` writes it while waiting for answers, so many lines can be sent
    /// ahead without blocking on a pipe.
    pub fn send(&mut self, line: &str) {
        self.stderr_head.clear();
        self.stderr_bytes = 0;
        self.unwritten.extend(line.as_bytes());
        self.unwritten.push_back(b'\n');
    }

    /// Reads a line.
    pub fn receive(&mut self) -> Result<Vec<u8>, Broken> {
        let started = Instant::now();
        let mut searched = 0;
        loop {
            // Ignore errors: the pipe may be full or closed, and then the process's output and exit status
            // say more than the error does.
            if let (Some(stdin), (unwritten @ [_, ..], _)) =
                (&mut self.child.stdin, self.unwritten.as_slices())
                && let Ok(count) = stdin.write(unwritten)
            {
                self.unwritten.drain(..count);
            }
            if self.printed_bytes > PRINTED_BYTES_MAX {
                return Err(Broken::Floods);
            }
            if let Some(end) = self.unread[searched..].iter().position(|byte| *byte == b'\n') {
                let rest = self.unread.split_off(searched + end + 1);
                return Ok(std::mem::replace(&mut self.unread, rest));
            }
            searched = self.unread.len();
            if self.child.stdout.is_none() {
                return Err(self.exit_status().map_or(Broken::Closes, Broken::Exits));
            }
            let Some(left) = self.timeout.checked_sub(started.elapsed()) else {
                // The process may have exited, while a child of it keeps the pipe open.
                let status = self.child.try_wait().ok().flatten();
                return Err(status.map_or(Broken::Hangs(self.timeout), Broken::Exits));
            };
            // Ignore errors, since the loop polls again.
            let _ = poll(
                &mut self.pipes(!self.unwritten.is_empty()),
                Timespec::try_from(left).ok().as_ref(),
            );
            self.printed_bytes += read_available(&mut self.child.stdout, &mut self.unread);
            self.read_stderr();
        }
    }

    /// Returns the tail of stderr in the current test case. If the output since the last input does not fit
    /// into the tail, the head of that output is prepended.
    pub fn stderr(&mut self) -> String {
        self.read_stderr();
        let before_tail = self.stderr_bytes.saturating_sub(STDERR_TAIL_BYTES);
        let head = &self.stderr_head[..before_tail.min(STDERR_HEAD_BYTES)];
        let gap = match before_tail - head.len() {
            0 => String::new(),
            omitted => format!("\n[{omitted} bytes omitted]\n"),
        };
        String::from_utf8_lossy(&[head, gap.as_bytes(), &self.stderr_tail].concat()).into_owned()
    }

    /// The end of what the process has written to stderr since its last input.
    pub fn recent_stderr(&mut self) -> String {
        self.read_stderr();
        let first = self.stderr_tail.len().saturating_sub(self.stderr_bytes);
        String::from_utf8_lossy(&self.stderr_tail[first..]).into_owned()
    }

    /// Closes stdin, so that the process can exit cleanly and write its coverage or profile.
    pub fn finish(mut self) {
        self.child.stdin = None;
        self.exit_status();
    }

    fn pipes(&self, with_stdin: bool) -> Vec<PollFd<'_>> {
        let Child {
            stdin,
            stdout,
            stderr,
            ..
        } = &self.child;
        let pipes = [
            stdin
                .as_ref()
                .filter(|_| with_stdin)
                .map(|pipe| PollFd::new(pipe, PollFlags::OUT)),
            stdout.as_ref().map(|pipe| PollFd::new(pipe, PollFlags::IN)),
            stderr.as_ref().map(|pipe| PollFd::new(pipe, PollFlags::IN)),
        ];
        pipes.into_iter().flatten().collect()
    }

    fn read_stderr(&mut self) {
        let mut new = Vec::new();
        self.stderr_bytes += read_available(&mut self.child.stderr, &mut new);
        self.stderr_head.extend(&new);
        self.stderr_head.truncate(STDERR_HEAD_BYTES);
        self.stderr_tail.extend(&new);
        let excess = self.stderr_tail.len().saturating_sub(STDERR_TAIL_BYTES);
        self.stderr_tail.drain(..excess);
    }

    fn exit_status(&mut self) -> Option<ExitStatus> {
        (0..EXIT_TIMEOUT.as_millis()).find_map(|_| {
            self.read_stderr();
            std::thread::sleep(Duration::from_millis(1));
            self.child.try_wait().ok()?
        })
    }
}

/// Appends the available bytes of `pipe` to `into`, and returns their number. Closes a pipe that has ended.
fn read_available(pipe: &mut Option<impl Read>, into: &mut Vec<u8>) -> usize {
    /// The capacity of a pipe.
    const BYTES_MAX: u64 = 65_536;
    let before = into.len();
    pipe.take_if(|pipe| matches!(pipe.take(BYTES_MAX).read_to_end(into), Ok(0)));
    into.len() - before
}

impl Drop for Process {
    fn drop(&mut self) {
        // The id of a process that was waited for may belong to another one by now.
        if let Ok(None) = self.child.try_wait() {
            kill_tree(Pid::from_child(&self.child));
            let _ = self.child.wait();
        }
    }
}

/// Kills a process and its descendants, since the command may be a script that starts the node. A separate
/// process group is not used, because Ctrl-C would not reach it.
fn kill_tree(pid: Pid) {
    let threads = fs::read_dir(format!("/proc/{}/task", pid.as_raw_nonzero()));
    let threads = threads.into_iter().flatten().flatten();
    let children: String = threads
        .flat_map(|thread| fs::read_to_string(thread.path().join("children")))
        .collect();
    let _ = kill_process(pid, Signal::KILL);
    let children = children.split_whitespace();
    children
        .filter_map(|child| Pid::from_raw(child.parse().ok()?))
        .for_each(kill_tree);
}
