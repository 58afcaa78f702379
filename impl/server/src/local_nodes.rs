//! The node processes of a cluster on loopback, for the conformance suite and the tests.

use crate::child::Child;
use katakv_core::NodeId;
use katakv_platform::loopback::unused_addresses;
use std::fmt::Display;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The address, files and process of each node. Dropping this value kills the processes.
#[derive(Debug)]
pub struct LocalNodes<const N: usize> {
    /// The directory of the nodes' data and logs.
    pub dir: PathBuf,
    /// Where the nodes listen.
    pub addresses: [SocketAddr; N],
    running: [Option<Child>; N],
}

impl<const N: usize> LocalNodes<N> {
    /// Chooses free ports, and starts no node yet.
    pub fn new(dir: &Path) -> io::Result<LocalNodes<N>> {
        Ok(LocalNodes {
            dir: dir.to_owned(),
            addresses: unused_addresses()?,
            running: [const { None }; N],
        })
    }

    /// The data directory of a node.
    pub fn data(&self, node: NodeId) -> PathBuf {
        self.dir.join(node.to_string())
    }

    /// The log of a node, or of another process with this name.
    pub fn log(&self, name: impl Display) -> PathBuf {
        self.dir.join(format!("{name}.log"))
    }

    /// Runs `command` as a node that is not running. Its output is added to its log.
    pub fn spawn(&mut self, node: NodeId, command: Command) -> io::Result<()> {
        self.running[usize::from(node.0)] = Some(Child::start(command, &self.log(node))?);
        Ok(())
    }

    /// The process of a node, to pause or stop it. Panics if the node was killed, or never started.
    pub fn process(&mut self, node: NodeId) -> &mut Child {
        let process = self.running[usize::from(node.0)].as_mut();
        process.expect("the node has a process")
    }

    /// The most memory that a running node has used since it started, in MiB.
    pub fn memory_peak_mib(&self, node: NodeId) -> Option<u64> {
        self.running[usize::from(node.0)].as_ref()?.memory_peak_mib()
    }

    /// Kills a node if it is running, as `kill -9` does.
    pub fn kill(&mut self, node: NodeId) {
        self.running[usize::from(node.0)] = None;
    }
}
