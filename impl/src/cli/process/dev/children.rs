//! The processes of a local cluster.
//!
//! Each child has a pipe from this process as its stdin, and stops when the pipe is closed. This process
//! closes it to stop the child; the system closes it when this process dies. Each child has a process group
//! of its own, so the terminal's Ctrl-C does not reach it: this process stops the children.

use super::POLL_INTERVAL;
use super::layout::Layout;
use crate::cli::exit::CliError;
use crate::cli::print;
use std::ffi::{OsStr, OsString};
use std::fs::{self, OpenOptions};
use std::io;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long the children may take to stop by themselves.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// The children that are running. They are killed when this is dropped.
#[derive(Debug)]
pub(crate) struct Children(Vec<ChildProcess>);

impl Drop for Children {
    fn drop(&mut self) {
        self.kill();
    }
}

#[derive(Debug)]
struct ChildProcess {
    name: String,
    address: SocketAddr,
    log: PathBuf,
    args: Vec<OsString>,
    process: Child,
}

impl ChildProcess {
    fn kill(&mut self) {
        // An error means that it has just ended.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn spawn(name: &str, args: &[OsString], log: &Path) -> Result<Child, CliError> {
    let start = || -> io::Result<Child> {
        let output = OpenOptions::new().create(true).append(true).open(log)?;
        Command::new(std::env::current_exe()?)
            .args(args)
            .arg("--exit-with-parent")
            .stdin(Stdio::piped())
            .stdout(output.try_clone()?)
            .stderr(output)
            .process_group(0)
            .spawn()
    };
    start().map_err(|error| CliError::failed(format!("cannot start {name}: {error}")))
}

impl Children {
    /// Starts the nodes, with `node_args`, and the router. If one of them cannot be started, the others stop.
    pub(crate) fn start(layout: &Layout, node_args: &[OsString]) -> Result<Children, CliError> {
        let mut children = Children(Vec::new());
        for (id, address) in layout.nodes.iter().enumerate() {
            let (id, data) = (id.to_string(), layout.node_data(id));
            let mut args = vec!["serve".into(), "--id".into(), (&id).into()];
            args.extend(["--data".into(), data.into()]);
            args.extend_from_slice(node_args);
            children.add(layout, format!("node{id}"), *address, args)?;
        }
        children.add(layout, "router".to_owned(), layout.router, vec!["router".into()])?;
        Ok(children)
    }

    fn add(
        &mut self,
        layout: &Layout,
        name: String,
        address: SocketAddr,
        mut args: Vec<OsString>,
    ) -> Result<(), CliError> {
        args.extend(["--config".into(), layout.file().into()]);
        if let Some(credentials) = layout.credentials(&name) {
            args.extend(["--credentials".into(), credentials.into()]);
        }
        let log = layout.data.join("logs").join(format!("{name}.log"));
        let process = spawn(&name, &args, &log)?;
        self.0.push(ChildProcess {
            name,
            address,
            log,
            args,
            process,
        });
        Ok(())
    }

    /// Kills a node, calls `while_down`, and starts the node again.
    pub(crate) fn restart(
        &mut self,
        node: usize,
        while_down: impl FnOnce() -> Result<(), CliError>,
    ) -> Result<(), CliError> {
        let child = &mut self.0[node];
        child.kill();
        while_down()?;
        child.process = spawn(&child.name, &child.args, &child.log)?;
        Ok(())
    }

    /// The most memory that one of them has taken since it started.
    pub(crate) fn memory_peak_mib(&self) -> Result<u64, CliError> {
        let peak_kib = |child: &ChildProcess| -> Option<u64> {
            let status = fs::read_to_string(format!("/proc/{}/status", child.process.id())).ok()?;
            let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
            line.split_whitespace().next()?.parse().ok()
        };
        let peak = self
            .0
            .iter()
            .try_fold(0, |peak, child| Some(peak_kib(child)?.max(peak)));
        let peak = peak.ok_or_else(|| CliError::failed("a node has ended during the run"))?;
        Ok(peak >> 10)
    }

    /// A line about each child: its name, address and process id.
    pub(crate) fn lines(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|child| {
            let (address, pid) = (child.address.to_string(), child.process.id());
            format!("  {:<7} {address:<16} pid {pid}", child.name)
        })
    }

    /// Reports each child that ends. Returns when all have ended.
    pub(crate) async fn watch(&mut self) {
        while !self.have_ended(print::note) {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits for `work`, unless a child ends before. The error has the last line of that child's log.
    pub(crate) async fn unless_one_ends<T>(&mut self, work: impl Future<Output = T>) -> Result<T, CliError> {
        let ended = async {
            loop {
                for child in &mut self.0 {
                    if let Ok(Some(status)) = child.process.try_wait() {
                        let log = fs::read_to_string(&child.log).unwrap_or_default();
                        let why = log.lines().last().unwrap_or("its log is empty");
                        return CliError::failed(format!("{} has ended ({status}): {why}", child.name));
                    }
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            done = work => Ok(done),
            error = ended => Err(error),
        }
    }

    /// Kills all children, as `kill -9` does.
    pub(crate) fn kill(&mut self) {
        self.0.drain(..).for_each(|mut child| child.kill());
    }

    /// Stops all children, and kills those that take too long.
    pub(crate) async fn stop(&mut self) {
        self.0
            .iter_mut()
            .for_each(|child| drop(child.process.stdin.take()));
        let deadline = Instant::now() + STOP_TIMEOUT;
        while !self.have_ended(drop) && Instant::now() < deadline {
            sleep(POLL_INTERVAL / 10).await;
        }
        for child in &self.0 {
            print::note(format_args!("{} does not stop; killing it", child.name));
        }
        self.kill();
    }

    /// Removes the children that have ended, and calls `report` with a message about each. True if none is
    /// left.
    fn have_ended(&mut self, report: impl Fn(String)) -> bool {
        self.0.retain_mut(|child| {
            let Ok(Some(status)) = child.process.try_wait() else {
                return true;
            };
            report(format!(
                "{} (pid {}) ended: {status}. Its log is {}\n  start it again in another shell: katakv {}",
                child.name,
                child.process.id(),
                child.log.display(),
                child.args.join(OsStr::new(" ")).display()
            ));
            false
        });
        self.0.is_empty()
    }
}
