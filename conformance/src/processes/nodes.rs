//! Three nodes, each in a process of its own, with directories that survive a kill.

use super::node::NodeProcess;
use super::node_ids;
use anyhow::{Context, ensure};
use katakv_client::client::{Client, ClientOptions};
use katakv_core::{NodeId, REPLICAS};
use katakv_node::driver::Driver;
use katakv_server::local_nodes::LocalNodes;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Three nodes that record what they do. Dropping this kills them.
pub struct Processes {
    pub nodes: LocalNodes<REPLICAS>,
    checkpoint_bytes: u64,
}

impl Processes {
    /// Starts three nodes below `data_dir`, on free ports.
    pub fn start(data_dir: &Path, checkpoint_bytes: u64) -> anyhow::Result<Processes> {
        crate::machine::raise_open_file_limit();
        let mut processes = Processes {
            nodes: LocalNodes::new(data_dir).context("no free port on loopback")?,
            checkpoint_bytes,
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
            addresses: self.nodes.addresses,
            data: self.nodes.data(id),
            record: self.event_log_dir(),
            checkpoint_bytes: self.checkpoint_bytes,
        }
    }

    /// The directory of the event logs.
    pub fn event_log_dir(&self) -> PathBuf {
        self.nodes.dir.join("record")
    }

    pub fn client(&self, options: ClientOptions) -> Client {
        Client::with_nodes(self.nodes.addresses, options)
    }

    /// Starts a stopped node with its existing data directory.
    pub fn restart(&mut self, id: NodeId) -> anyhow::Result<()> {
        let program = std::env::current_exe().context("this program's own file is gone")?;
        let mut command = Command::new(program);
        command.args(["node", &serde_json::to_string(&self.node(id))?]);
        self.nodes.spawn(id, command).context("cannot start a node")
    }

    /// Stops all nodes cleanly.
    pub fn stop(&mut self) -> anyhow::Result<()> {
        node_ids().for_each(|id| self.nodes.process(id).ask_to_stop());
        node_ids().try_for_each(|id| self.stop_one(id))
    }

    /// Stops a node cleanly.
    pub fn stop_one(&mut self, id: NodeId) -> anyhow::Result<()> {
        let status = self.nodes.process(id).stop().context("cannot wait for a node")?;
        ensure!(status.success(), "{id} did not stop cleanly: {status}");
        Ok(())
    }

    /// Deletes the data of a stopped node, and prepares the node for a rebuild.
    pub fn rebuild(&self, id: NodeId) -> anyhow::Result<()> {
        let config = self.node(id).config();
        fs::remove_dir_all(&config.data).context("cannot remove a node's disk")?;
        // Every start adds an event log, so no rebuild had this id before.
        let rebuild_id = fs::read_dir(self.event_log_dir())?.count() as u64;
        Driver::rebuild(&config.data, config.driver(), rebuild_id).context("cannot rebuild a node")?;
        Ok(())
    }
}
