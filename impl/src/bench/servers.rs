//! Three servers of another store, started on this machine for a run.

use katakv_platform::loopback::unused_addresses;
use katakv_server::child::Child;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

/// Server processes. They are killed when this is dropped.
#[derive(Debug)]
pub struct Servers {
    _processes: Vec<Child>,
    /// The address of each server for clients; the primary's first.
    addresses: [SocketAddr; 3],
}

/// Why the servers do not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The program cannot be run. Install it.
    #[error("cannot run {program}: {source}. On Debian: apt-get install {package}")]
    Program {
        /// The program.
        program: &'static str,
        /// The Debian package that has it.
        package: &'static str,
        /// What the system reported.
        source: io::Error,
    },
    /// A directory or a port cannot be used.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl Servers {
    /// Three members of an etcd cluster, with etcd's defaults.
    ///
    /// # Errors
    /// [`StartError`]
    pub fn etcd(data_dir: &Path) -> Result<Servers, StartError> {
        let addresses = unused_addresses()?;
        let peers = unused_addresses::<3>()?;
        let url = |address: SocketAddr| format!("http://{address}");
        let cluster: Vec<String> = (0..)
            .zip(peers)
            .map(|(member, address)| format!("m{member}={}", url(address)))
            .collect();
        let start = |member: usize| {
            let name = format!("m{member}");
            let mut command = Command::new("etcd");
            command
                .args(["--name", &name, "--data-dir"])
                .arg(data_dir.join(&name))
                .args(["--listen-client-urls", &url(addresses[member])])
                .args(["--advertise-client-urls", &url(addresses[member])])
                .args(["--listen-peer-urls", &url(peers[member])])
                .args(["--initial-advertise-peer-urls", &url(peers[member])])
                .args(["--initial-cluster", &cluster.join(",")]);
            command
        };
        Servers::start(data_dir, "etcd-server", "etcd", addresses, start)
    }

    /// A Redis primary that syncs its log before it answers, and two replicas.
    ///
    /// # Errors
    /// [`StartError`]
    pub fn redis(data_dir: &Path) -> Result<Servers, StartError> {
        let addresses = unused_addresses()?;
        for member in 0..addresses.len() {
            std::fs::create_dir_all(data_dir.join(format!("m{member}")))?;
        }
        let hosts = addresses.map(|address| address.ip().to_string());
        let ports = addresses.map(|address| address.port().to_string());
        let start = |member: usize| {
            let mut command = Command::new("redis-server");
            command
                .args(["--port", &ports[member], "--bind", &hosts[member]])
                .arg("--dir")
                .arg(data_dir.join(format!("m{member}")))
                .args(["--appendonly", "yes", "--appendfsync", "always", "--save", ""]);
            if member > 0 {
                command.args(["--replicaof", &hosts[0], &ports[0]]);
            }
            command
        };
        Servers::start(data_dir, "redis-server", "redis-server", addresses, start)
    }

    /// The address of each server for clients; the primary's first.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    fn start(
        data_dir: &Path,
        package: &'static str,
        program: &'static str,
        addresses: [SocketAddr; 3],
        command: impl Fn(usize) -> Command,
    ) -> Result<Servers, StartError> {
        std::fs::create_dir_all(data_dir)?;
        let start = |member| Child::start(command(member), &data_dir.join(format!("{member}.log")));
        let processes: io::Result<_> = (0..addresses.len()).map(start).collect();
        Ok(Servers {
            _processes: processes.map_err(|source| StartError::Program {
                program,
                package,
                source,
            })?,
            addresses,
        })
    }
}
