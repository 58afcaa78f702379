//! Three nodes, each in a process of its own, with directories that survive a kill.

use super::node::NodeProcess;
use super::node_ids;
use anyhow::{Context, ensure};
use katakv_client::client::{Client, ClientOptions};
use katakv_core::{NodeId, REPLICAS};
use katakv_node::driver::Driver;
use katakv_platform::loopback::unused_addresses;
use katakv_server::child::Child;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Three nodes that record what they do. Dropping this kills them.
pub struct Processes {
    data_dir: PathBuf,
    addresses: [SocketAddr; REPLICAS],
    checkpoint_bytes: u64,
    children: [Option<Child>; REPLICAS],
}

impl Processes {
    /// Starts three nodes below `data_dir`, on free ports.
    pub fn start(data_dir: &Path, checkpoint_bytes: u64) -> anyhow::Result<Processes> {
        crate::machine::allow_open_files();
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
        let mut command = Command::new(program);
        command.args(["node", &serde_json::to_string(&self.node(id))?]);
        *self.child(id) = Some(Child::start(command, &self.log(id)).context("cannot start a node")?);
        Ok(())
    }

    fn child(&mut self, id: NodeId) -> &mut Option<Child> {
        &mut self.children[usize::from(id.0)]
    }

    /// Stops all nodes cleanly.
    pub fn stop(&mut self) -> anyhow::Result<()> {
        node_ids().try_for_each(|id| self.ask_to_stop(id))?;
        node_ids().try_for_each(|id| self.stop_one(id))
    }

    /// Stops a node cleanly.
    pub fn stop_one(&mut self, id: NodeId) -> anyhow::Result<()> {
        if let Some(mut child) = self.child(id).take() {
            let status = child.stop().context("cannot wait for a node")?;
            ensure!(status.success(), "{id} did not stop cleanly: {status}");
        }
        Ok(())
    }

    /// Asks a node to stop cleanly, and does not wait for it.
    pub fn ask_to_stop(&mut self, id: NodeId) -> anyhow::Result<()> {
        self.if_running(id, Child::ask_to_stop)
    }

    /// `kill -9`.
    pub fn kill(&mut self, id: NodeId) -> anyhow::Result<()> {
        *self.child(id) = None;
        Ok(())
    }

    /// `kill -STOP`: the process does nothing until it is resumed, and does not notice.
    pub fn pause(&mut self, id: NodeId) -> anyhow::Result<()> {
        self.if_running(id, Child::pause)
    }

    /// `kill -CONT`, if it is paused.
    pub fn resume(&mut self, id: NodeId) -> anyhow::Result<()> {
        self.if_running(id, Child::resume)
    }

    fn if_running(&mut self, id: NodeId, act: fn(&mut Child)) -> anyhow::Result<()> {
        self.child(id).iter_mut().for_each(act);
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
