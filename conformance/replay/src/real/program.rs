//! Runs the code of a node, either in this process or in a child process of `katakv lockstep`.

use super::node::NodeError;
use katakv_core::{Bytes, Input, Message, NodeId, Partition, StoreData};
use katakv_model_actors::MemNode;
use katakv_node::lockstep::{Command, Done, Flushed, Lockstep, PROTOCOL, Setup};
use katakv_storage::wal::Lsn;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{self, Child};
use std::time::Duration;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
const LINE_BYTES_MAX: u64 = 16 << 20;

/// How a node runs.
#[derive(Clone)]
pub enum Host {
    Here,
    /// As a child process of the program at this path.
    Process(PathBuf),
    /// In this process, with background work that the harness steps.
    WithBackground {
        segment_bytes: u64,
    },
}

impl Host {
    pub fn binary(&self) -> Option<&Path> {
        match self {
            Host::Process(binary) => Some(binary),
            Host::Here | Host::WithBackground { .. } => None,
        }
    }
}

/// A running node, from one start until it stops. Its methods are those of [`Lockstep`]. Dropping it ends a
/// child process as `kill -9` does.
pub enum Program {
    Here(Box<Lockstep>),
    Process(Process),
}

impl Program {
    pub fn open(binary: Option<&Path>, setup: &Setup) -> Result<(Program, Vec<Done>), NodeError> {
        let Some(binary) = binary else {
            let (node, done) = Lockstep::open(setup)?;
            return Ok((Program::Here(node.into()), done));
        };
        let mut process = Process::start(binary)?;
        let done = process.ask(&Command::Open(setup.clone()))?;
        Ok((Program::Process(process), done))
    }

    pub fn rebuild(binary: Option<&Path>, setup: &Setup, rebuild_id: u64) -> Result<(), NodeError> {
        match binary {
            None => Ok(setup.rebuild(rebuild_id)?),
            Some(binary) => Process::start(binary)?.ask(&Command::Rebuild(setup.clone(), rebuild_id)),
        }
    }

    pub fn recover(binary: Option<&Path>, setup: &Setup) -> Result<Vec<(Lsn, u8, Bytes)>, NodeError> {
        match binary {
            None => Ok(setup.recover()?),
            Some(binary) => Process::start(binary)?.ask(&Command::Recover(setup.clone())),
        }
    }

    pub fn handle(&mut self, partition: Partition, input: Input) -> Result<Vec<Done>, NodeError> {
        match self {
            Program::Here(node) => Ok(node.handle(partition, input)?),
            Program::Process(process) => process.ask(&Command::Handle(partition, input)),
        }
    }

    pub fn refusal(
        &mut self,
        partition: Partition,
        from: NodeId,
        message: Message,
    ) -> Result<Option<String>, NodeError> {
        match self {
            Program::Here(node) => Ok(node.refusal(partition, from, &message)),
            Program::Process(process) => process.ask(&Command::Refusal(partition, from, message)),
        }
    }

    pub fn stage(&mut self, partition: Partition, pages: Vec<Bytes>) -> Result<(u64, StoreData), NodeError> {
        match self {
            Program::Here(node) => Ok(node.stage(partition, &pages)?),
            Program::Process(process) => process.ask(&Command::Stage(partition, pages)),
        }
    }

    pub fn flush(&mut self, partition: Partition) -> Result<Flushed, NodeError> {
        match self {
            Program::Here(node) => Ok(node.flush(partition)?),
            Program::Process(process) => process.ask(&Command::Flush(partition)),
        }
    }

    pub fn state(&mut self, partition: Partition) -> Result<MemNode, NodeError> {
        match self {
            Program::Here(node) => Ok(node.state(partition)?),
            Program::Process(process) => process.ask(&Command::State(partition)),
        }
    }

    pub fn sync(&mut self) -> Result<Lsn, NodeError> {
        match self {
            Program::Here(node) => Ok(node.sync()?),
            Program::Process(process) => process.ask(&Command::Sync),
        }
    }
}

pub struct Process {
    child: Child,
    /// The child's stdin and stdout. This is a socket because a pipe has no timeouts.
    lines: BufReader<UnixStream>,
    pub version: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Answer<T> {
    Ok(T),
    Error(String),
}

#[derive(Deserialize)]
struct Greeting {
    protocol: u32,
    version: String,
}

impl Process {
    pub fn start(binary: &Path) -> Result<Process, NodeError> {
        let mut process = Process::spawn(binary).map_err(process_error)?;
        let Greeting { protocol, version } = process.answer()?;
        if protocol != PROTOCOL {
            return Err(process_error(format!(
                "it has version {protocol} of the protocol, and not {PROTOCOL}"
            )));
        }
        process.version = version;
        Ok(process)
    }

    fn spawn(binary: &Path) -> io::Result<Process> {
        let (ours, theirs) = UnixStream::pair()?;
        ours.set_read_timeout(Some(ANSWER_TIMEOUT))?;
        ours.set_write_timeout(Some(ANSWER_TIMEOUT))?;
        let child = process::Command::new(binary)
            .arg("lockstep")
            .stdin(OwnedFd::from(theirs.try_clone()?))
            .stdout(OwnedFd::from(theirs))
            .spawn()?;
        let lines = BufReader::new(ours);
        let version = String::new();
        Ok(Process {
            child,
            lines,
            version,
        })
    }

    fn ask<T: DeserializeOwned>(&mut self, command: &Command) -> Result<T, NodeError> {
        let line = serde_json::to_string(command).map_err(process_error)? + "\n";
        self.lines
            .get_mut()
            .write_all(line.as_bytes())
            .map_err(explain_socket_error)?;
        self.answer()
    }

    fn answer<T: DeserializeOwned>(&mut self) -> Result<T, NodeError> {
        let mut line = Vec::new();
        match (&mut self.lines)
            .take(LINE_BYTES_MAX)
            .read_until(b'\n', &mut line)
        {
            Ok(0) => return Err(explain_socket_error(io::ErrorKind::BrokenPipe.into())),
            Ok(_) => {}
            Err(error) => return Err(explain_socket_error(error)),
        }
        match serde_json::from_slice(&line) {
            Ok(Answer::Ok(answer)) => Ok(answer),
            Ok(Answer::Error(error)) => Err(process_error(error)),
            Err(error) => Err(process_error(format!("its line is no answer: {error}"))),
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Ignore errors: the child may already have ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Turns an `error` of the socket into an error that says what has happened to the child process.
fn explain_socket_error(error: io::Error) -> NodeError {
    match error.kind() {
        io::ErrorKind::WouldBlock => process_error(format!("it has not answered for {ANSWER_TIMEOUT:?}")),
        io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset => {
            process_error("it has ended without an answer")
        }
        _ => process_error(error),
    }
}

fn process_error(why: impl ToString) -> NodeError {
    NodeError::Process(why.to_string())
}
