//! The processes of a local cluster.

use super::POLL_INTERVAL;
use super::layout::Layout;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_server::child::Child;
use std::ffi::{OsStr, OsString};
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long the nodes go on serving while the router finishes its requests. With [`STOP_TIMEOUT`] that is
/// less than the ten seconds in which this process has to stop.
const ROUTER_HEAD_START: Duration = Duration::from_secs(4);

/// How long the children may take to stop by themselves.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// The children that are running. They are killed when this is dropped.
#[derive(Debug)]
pub(crate) struct Children(Vec<ChildProcess>);

#[derive(Debug)]
struct ChildProcess {
    name: String,
    address: SocketAddr,
    log: PathBuf,
    process: Child,
}

fn start_error(name: &str, error: io::Error) -> CliError {
    CliError::failed(format!("cannot start {name}: {error}"))
}

const ROUTER: &str = "router";

/// The flag with which a child stops when this process does.
const EXIT_WITH_PARENT_FLAG: &str = "--exit-with-parent";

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
        children.add(layout, ROUTER.to_owned(), layout.router, vec!["router".into()])?;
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
        let process = std::env::current_exe().and_then(|program| {
            let mut command = Command::new(program);
            command.args(args).arg(EXIT_WITH_PARENT_FLAG);
            Child::start(command, &log)
        });
        let process = process.map_err(|error| start_error(&name, error))?;
        self.0.push(ChildProcess {
            name,
            address,
            log,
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
        child.process.kill();
        while_down()?;
        child
            .process
            .restart()
            .map_err(|error| start_error(&child.name, error))
    }

    /// The highest peak memory use among the children, each since its start.
    pub(crate) fn memory_peak_mib(&self) -> Result<u64, CliError> {
        let higher = |peak: u64, child: &ChildProcess| Some(child.process.memory_peak_mib()?.max(peak));
        let peak = self.0.iter().try_fold(0, higher);
        peak.ok_or_else(|| CliError::failed("a node has ended during the run"))
    }

    /// A line about each child: its name, address and process id.
    pub(crate) fn summary_lines(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|child| {
            let address = child.address.to_string();
            let pid = child.process.pid();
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
                    if let Some(status) = child.process.ended() {
                        let why = child.process.last_words();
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
        self.0.clear();
    }

    /// Stops the router and then the nodes, and kills those that take too long.
    pub(crate) async fn stop(&mut self) {
        if let Some(router) = self.0.iter_mut().find(|child| child.name == ROUTER) {
            router.process.ask_to_stop();
            let deadline = Instant::now() + ROUTER_HEAD_START;
            while router.process.ended().is_none() && Instant::now() < deadline {
                sleep(POLL_INTERVAL / 10).await;
            }
        }
        self.0.iter_mut().for_each(|child| child.process.ask_to_stop());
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
            let Some(status) = child.process.ended() else {
                return true;
            };
            let args = child.process.command().get_args();
            let args: Vec<&OsStr> = args.filter(|arg| *arg != EXIT_WITH_PARENT_FLAG).collect();
            let first = if status.code() == Some(Code::Damaged as i32) {
                "its data is damaged: run the `katakv rebuild` at the end of that log, then\n  "
            } else { "" };
            report(format!(
                "{} (pid {}) ended: {status}. Its log is {}\n  {first}start it again in another shell: katakv {}",
                child.name,
                child.process.pid(),
                child.log.display(),
                args.join(OsStr::new(" ")).display()
            ));
            false
        });
        self.0.is_empty()
    }
}
