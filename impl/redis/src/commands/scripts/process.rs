//! The child process in which Lua runs. This crate embeds the child's program, so it needs no installed file,
//! and does not depend on which executable the server is a part of. Each command of a script is one exchange,
//! so the child sees only what its script asks for.

use super::bounds::{AbortReason, INTERPRETER_CRASHED, TOO_LONG, TOO_MUCH_MEMORY};
use super::channel::Channel;
use crate::commands::server::REDIS_VERSION;
use rustix::io::Errno;
use std::fmt::Display;
use std::fs::Permissions;
use std::io::{self, ErrorKind, Write};
use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Once;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

const NAME: &str = "katakv-lua";
const START_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the start is retried while the program's file is busy.
const BUSY_RETRY_INTERVAL: Duration = Duration::from_millis(2);
/// The executable that `build.rs` has compiled from the C code in `lua/`.
const PROGRAM: &[u8] = include_bytes!(env!("KATAKV_LUA"));
/// The Lua parts of the program. A part may use those before it.
const LUA_SOURCES: [(&str, &str); 3] = [
    ("values", include_str!("../../../lua/values.lua")),
    ("sandbox", include_str!("../../../lua/sandbox.lua")),
    ("serve", include_str!("../../../lua/serve.lua")),
];

/// Why no interpreter has started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StartFailure {
    /// The system allows no further thread or process.
    Tasks,
    Files,
    Memory,
    Forbidden,
    /// The process has ended or hung before it was ready.
    NotReady,
}

impl StartFailure {
    pub(super) fn from_io_error(error: &io::Error) -> StartFailure {
        match Errno::from_io_error(error) {
            Some(Errno::AGAIN) => StartFailure::Tasks,
            Some(Errno::MFILE | Errno::NFILE) => StartFailure::Files,
            Some(Errno::NOMEM) => StartFailure::Memory,
            _ => StartFailure::Forbidden,
        }
    }

    /// Logs this failure with the `error` that has shown it, and returns the failure.
    pub(super) fn log_cause(self, error: impl Display) -> StartFailure {
        static COUNTS: [AtomicU64; 5] = [const { AtomicU64::new(0) }; 5];
        let advice = match self {
            StartFailure::Tasks => "raise the limit on tasks: `TasksMax`, `pids.max` or `ulimit -u`",
            StartFailure::Files => "raise the limit on open files: `LimitNOFILE` or `ulimit -n`",
            StartFailure::Memory => "give this process more memory",
            StartFailure::Forbidden => "allow this process to execute a memfd, or a file in $TMPDIR",
            StartFailure::NotReady => "see in the system's log what has ended or stopped it",
        };
        if let Some(times) = count_for_log(&COUNTS[self as usize]) {
            tracing::error!(%error, advice, times, "cannot start the interpreter of scripts");
        }
        self
    }
}

/// A running interpreter. Dropping this value ends the process. On Linux, so does the end of the thread that
/// has started it.
pub(super) struct Process {
    pub(super) child: Child,
    pub(super) channel: Channel,
}

impl Process {
    /// Starts an interpreter, and returns when it is ready for a script. The cause of a failure is logged.
    pub(super) fn start() -> Result<Process, StartFailure> {
        let spawned = Process::from_memory().or_else(|first| match StartFailure::from_io_error(&first) {
            StartFailure::Forbidden => Process::from_temporary_file().map_err(|second| {
                StartFailure::from_io_error(&second)
                    .log_cause(format_args!("from memory: {first}; from a file: {second}"))
            }),
            failure => Err(failure.log_cause(first)),
        });
        let mut process = spawned?;
        let is_confined = process.load_lua_sources().map_err(|_| {
            let status = process.kill().map(|status| status.to_string());
            StartFailure::NotReady.log_cause(status.unwrap_or_default())
        })?;
        if !is_confined {
            static ONCE: Once = Once::new();
            ONCE.call_once(|| {
                tracing::warn!("scripts run without a filter of system calls: see SECURITY.md")
            });
        }
        Ok(process)
    }

    /// Sends the Lua parts of the program to the process. Returns whether the process is confined to the
    /// system calls of `confine.c`.
    pub(super) fn load_lua_sources(&mut self) -> Result<bool, AbortReason> {
        let version = format!("return '{REDIS_VERSION}'");
        for (name, source) in [("version", version.as_str())].into_iter().chain(LUA_SOURCES) {
            self.channel.put_text(b'S', name.as_bytes());
            self.channel.put_text(b'S', source.as_bytes());
        }
        self.channel.flush()?;
        Ok(self.channel.take()? == (b'b', 1.0))
    }

    #[cfg(target_os = "linux")]
    pub(super) fn from_memory() -> io::Result<Process> {
        use rustix::fs::{MemfdFlags, memfd_create};
        use std::os::fd::AsRawFd;

        // With `vm.memfd_noexec = 1`, Linux executes only a memfd with this flag. Before 6.3, it refuses the
        // flag.
        let memfd = match memfd_create(NAME, MemfdFlags::CLOEXEC | MemfdFlags::EXEC) {
            Err(Errno::INVAL) => memfd_create(NAME, MemfdFlags::CLOEXEC),
            memfd => memfd,
        };
        let mut file = std::fs::File::from(memfd?);
        file.write_all(PROGRAM)?;
        Process::spawn(format!("/proc/self/fd/{}", file.as_raw_fd()).as_ref())
    }

    #[cfg(not(target_os = "linux"))]
    pub(super) fn from_memory() -> io::Result<Process> {
        Err(ErrorKind::Unsupported.into())
    }

    pub(super) fn from_temporary_file() -> io::Result<Process> {
        let mut file = tempfile::Builder::new()
            .prefix(NAME)
            .permissions(Permissions::from_mode(0o700))
            .tempfile()?;
        file.write_all(PROGRAM)?;
        Process::spawn(&file.into_temp_path())
    }

    fn spawn(program: &Path) -> io::Result<Process> {
        Process::spawn_with(program, thread::sleep)
    }

    /// Spawns `program`, and calls `sleep` before each retry while its file is busy.
    pub(super) fn spawn_with(program: &Path, mut sleep: impl FnMut(Duration)) -> io::Result<Process> {
        let (mut channel, [input, output]) = Channel::open(START_TIMEOUT)?;
        let mut command = Command::new(program);
        command
            .arg0(NAME)
            .env_clear()
            // Keep Ctrl-C away from the child: it is for the server, which still finishes its requests.
            .process_group(0)
            .stdin(OwnedFd::from(input))
            .stdout(OwnedFd::from(output))
            .stderr(Stdio::null());
        // If another thread has forked while the program was written, its child has the file open for writing
        // until it executes. Until then, nobody can execute the file.
        let mut waited = Duration::ZERO;
        let child = loop {
            match command.spawn() {
                Err(error) if error.kind() == ErrorKind::ExecutableFileBusy && waited < START_TIMEOUT => {
                    sleep(BUSY_RETRY_INTERVAL);
                    waited += BUSY_RETRY_INTERVAL;
                }
                spawned => break spawned?,
            }
        };
        channel.timer.watch(child.id());
        Ok(Process { child, channel })
    }

    fn kill(&mut self) -> Option<ExitStatus> {
        drop(self.child.kill());
        self.child.wait().ok()
    }

    /// Kills the process, and returns why the script has ended. That is `why`, unless the process has already
    /// exited at one of its limits.
    pub(super) fn end(mut self, why: AbortReason) -> AbortReason {
        let status = self.kill();
        match status.and_then(|status| status.code()) {
            Some(10) => TOO_LONG,
            Some(11) => TOO_MUCH_MEMORY,
            _ => {
                if why == INTERPRETER_CRASHED {
                    note_crash(status);
                }
                why
            }
        }
    }
}

/// Counts an event, and returns the count if it is to be logged: after 1, 2, 4, 8, ... events, so that
/// clients cannot flood the log.
fn count_for_log(count: &AtomicU64) -> Option<u64> {
    Some(count.fetch_add(1, Ordering::Relaxed) + 1).filter(|times| times.is_power_of_two())
}

fn note_crash(status: Option<ExitStatus>) {
    static CRASHES: AtomicU64 = AtomicU64::new(0);
    if let Some(times) = count_for_log(&CRASHES) {
        let status = status.map(|status| status.to_string());
        tracing::warn!(status, times, "the interpreter of a script has crashed");
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}
