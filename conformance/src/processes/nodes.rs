//! Three nodes, each in a process of its own, with directories that survive a kill.

use super::node::NodeProcess;
use super::node_ids;
use anyhow::{Context, ensure};
use katakv_client::client::{Client, ClientOptions};
use katakv_core::{NodeId, REPLICAS};
use katakv_node::driver::Driver;
use katakv_platform::loopback::unused_addresses;
use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};

/// Three nodes that record what they do. Dropping this kills them.
pub struct Processes {
    data_dir: PathBuf,
    addresses: [SocketAddr; REPLICAS],
    checkpoint_bytes: u64,
    children: [Option<Node>; REPLICAS],
}

struct Node {
    process: Child,
    /// A node stops when this is closed.
    stdin: Option<ChildStdin>,
    is_paused: bool,
}

impl Processes {
    /// Starts three nodes below `data_dir`, on free ports.
    pub fn start(data_dir: &Path, checkpoint_bytes: u64) -> anyhow::Result<Processes> {
        let addresses = unused_addresses().context("no free port on loopback")?;
        let mut processes = Processes {
            data_dir: data_dir.to_owned(),
            addresses,
            checkpoint_bytes,
            children: [None, None, None],
        };
        fs::create_dir_all(data_dir).context("cannot create a directory")?;
        for id in node_ids() {
            let config = processes.node(id).config();
            Driver::init(&config.data, config.driver()).context("cannot initialize a node")?;
        }
        node_ids().try_for_each(|id| processes.restart(id))?;
        Ok(processes)
    }

    fn node(&self, id: NodeId) -> NodeProcess {
        NodeProcess {
            id,
            addresses: self.addresses,
            data: self.data(id),
            record: self.record(),
            checkpoint_bytes: self.checkpoint_bytes,
        }
    }

    fn data(&self, id: NodeId) -> PathBuf {
        self.data_dir.join(id.to_string())
    }

    /// What a node has logged.
    pub fn log(&self, id: NodeId) -> PathBuf {
        self.data_dir.join(format!("{id}.log"))
    }

    /// The directory of the event logs.
    pub fn record(&self) -> PathBuf {
        self.data_dir.join("record")
    }

    pub fn client(&self, options: ClientOptions) -> Client {
        Client::with_nodes(self.addresses, options)
    }

    /// Starts a node that does not run, with the directory that it had.
    pub fn restart(&mut self, id: NodeId) -> anyhow::Result<()> {
        let program = std::env::current_exe().context("this program's own file is gone")?;
        let log = File::options().create(true).append(true).open(self.log(id));
        let mut command = Command::new(program);
        command.args(["node", &serde_json::to_string(&self.node(id))?]);
        command.stdin(Stdio::piped()).stdout(Stdio::null());
        command.stderr(log.context("cannot create a log file")?);
        let mut process = command.spawn().context("cannot start a node")?;
        self.children[usize::from(id.0)] = Some(Node {
            stdin: process.stdin.take(),
            process,
            is_paused: false,
        });
        Ok(())
    }

    /// Stops all nodes cleanly.
    pub fn stop(&mut self) -> anyhow::Result<()> {
        node_ids().try_for_each(|id| self.ask_to_stop(id))?;
        node_ids().try_for_each(|id| self.stop_one(id))
    }

    /// Stops a node cleanly.
    pub fn stop_one(&mut self, id: NodeId) -> anyhow::Result<()> {
        self.ask_to_stop(id)?;
        if let Some(mut node) = self.children[usize::from(id.0)].take() {
            let status = node.process.wait().context("cannot wait for a node")?;
            ensure!(status.success(), "{id} did not stop cleanly: {status}");
        }
        Ok(())
    }

    /// Asks a node to stop cleanly, and does not wait for it.
    pub fn ask_to_stop(&mut self, id: NodeId) -> anyhow::Result<()> {
        self.resume(id)?;
        if let Some(node) = &mut self.children[usize::from(id.0)] {
            node.stdin = None;
        }
        Ok(())
    }

    /// `kill -9`.
    pub fn kill(&mut self, id: NodeId) -> anyhow::Result<()> {
        if let Some(mut node) = self.children[usize::from(id.0)].take() {
            node.process.kill().context("cannot kill a node")?;
            node.process.wait().context("cannot wait for a node")?;
        }
        Ok(())
    }

    /// `kill -STOP`: the process does nothing until it is resumed, and does not notice.
    pub fn pause(&mut self, id: NodeId) -> anyhow::Result<()> {
        self.signal(id, "STOP", true)
    }

    /// `kill -CONT`, if it is paused.
    pub fn resume(&mut self, id: NodeId) -> anyhow::Result<()> {
        self.signal(id, "CONT", false)
    }

    fn signal(&mut self, id: NodeId, signal: &str, pauses: bool) -> anyhow::Result<()> {
        let Some(node) = &mut self.children[usize::from(id.0)] else {
            return Ok(());
        };
        if node.is_paused == pauses {
            return Ok(());
        }
        // The standard library can send SIGKILL alone.
        let kill = format!("kill -{signal} {}", node.process.id());
        let sent = Command::new("sh").args(["-c", &kill]).status();
        let sent = sent.context("there is no shell")?;
        ensure!(sent.success(), "{id} cannot be sent SIG{signal}");
        node.is_paused = pauses;
        Ok(())
    }

    /// A node that does not run loses its disk, and is rebuilt.
    pub fn rebuild(&self, id: NodeId) -> anyhow::Result<()> {
        let config = self.node(id).config();
        fs::remove_dir_all(&config.data).context("cannot remove a node's disk")?;
        // Every start adds an event log, so no rebuild had this id before.
        let rebuild_id = fs::read_dir(self.record())?.count() as u64;
        Driver::rebuild(&config.data, config.driver(), rebuild_id).context("cannot rebuild a node")?;
        Ok(())
    }
}

impl Drop for Processes {
    fn drop(&mut self) {
        for id in node_ids() {
            // If it fails, nothing can be done about it here.
            let _ = self.kill(id);
        }
    }
}
