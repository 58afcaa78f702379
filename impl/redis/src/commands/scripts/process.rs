//! The child process in which Lua runs. This crate carries its program, so it needs no installed file, and
//! does not depend on which executable the server is a part of.

use super::bounds::{BROKEN, Ended, NO_INTERPRETER, TOO_LONG, TOO_MUCH_MEMORY};
use super::channel::Channel;
use crate::commands::server::REDIS_VERSION;
use std::fs::Permissions;
use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Once;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const NAME: &str = "katakv-lua";
const START_TIMEOUT: Duration = Duration::from_secs(5);
/// What `build.rs` has made of the C in `lua/`.
const PROGRAM: &[u8] = include_bytes!(env!("KATAKV_LUA"));
/// The rest of the program. A part may use those before it.
const PARTS: [(&str, &str); 4] = [
    ("values", include_str!("../../../lua/values.lua")),
    ("cjson", include_str!("../../../lua/cjson.lua")),
    ("sandbox", include_str!("../../../lua/sandbox.lua")),
    ("serve", include_str!("../../../lua/serve.lua")),
];

/// Dropping it ends the process. On Linux, so does the end of the thread that has started it.
pub(super) struct Process {
    pub(super) child: Child,
    pub(super) channel: Channel,
}

impl Process {
    /// Returns when the process is ready for a script.
    pub(super) fn start() -> Result<Process, Ended> {
        let mut process = Process::from_memory()
            .or_else(|_| Process::from_temporary_file())
            .map_err(|error| {
                static ONCE: Once = Once::new();
                let advice = "allow this process to execute a memfd, or a file in $TMPDIR";
                ONCE.call_once(|| tracing::error!(%error, advice, "cannot start the interpreter of scripts"));
                NO_INTERPRETER
            })?;
        if !process.load()? {
            static ONCE: Once = Once::new();
            ONCE.call_once(|| {
                tracing::warn!("scripts run without a filter of system calls: see SECURITY.md")
            });
        }
        Ok(process)
    }

    /// Returns whether the process is confined to the system calls of `confine.c`.
    pub(super) fn load(&mut self) -> Result<bool, Ended> {
        let version = format!("return '{REDIS_VERSION}'");
        for (name, source) in [("version", version.as_str())].into_iter().chain(PARTS) {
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

        let mut file = std::fs::File::from(memfd_create(NAME, MemfdFlags::CLOEXEC)?);
        file.write_all(PROGRAM)?;
        Process::spawn(format!("/proc/self/fd/{}", file.as_raw_fd()).as_ref())
    }

    #[cfg(not(target_os = "linux"))]
    pub(super) fn from_memory() -> io::Result<Process> {
        Err(io::ErrorKind::Unsupported.into())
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
        let (mut channel, [input, output]) = Channel::open(START_TIMEOUT)?;
        let child = Command::new(program)
            .arg0(NAME)
            .env_clear()
            // Ctrl-C is for the server, which still finishes its requests.
            .process_group(0)
            .stdin(OwnedFd::from(input))
            .stdout(OwnedFd::from(output))
            .stderr(Stdio::null())
            .spawn()?;
        channel.timer.watch(child.id());
        Ok(Process { child, channel })
    }

    /// Ends the process. If it has ended by itself at a bound, that is the better reason.
    pub(super) fn end(mut self, why: Ended) -> Ended {
        drop(self.child.kill());
        let status = self.child.wait().ok();
        match status.and_then(|status| status.code()) {
            Some(10) => TOO_LONG,
            Some(11) => TOO_MUCH_MEMORY,
            _ => {
                if why == BROKEN {
                    note_crash(status);
                }
                why
            }
        }
    }
}

/// The log has a line after 1, 2, 4, 8, ... crashes: clients must not fill it.
fn note_crash(status: Option<ExitStatus>) {
    static CRASHES: AtomicU64 = AtomicU64::new(0);
    let times = CRASHES.fetch_add(1, Ordering::Relaxed) + 1;
    if times.is_power_of_two() {
        let status = status.map(|status| status.to_string());
        tracing::warn!(status, times, "the interpreter of a script has crashed");
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
    }
}
