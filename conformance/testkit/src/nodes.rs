//! Real node processes, each with its own data directory.

use crate::cli::{Cli, katakv, words};
use katakv::Address;
use katakv::client::{Client, ClientOptions, WriteResponse};
use katakv::placement::{self, Placement};
use katakv::session::Session;
use katakv_core::{AckLevel, NodeId, Partition};
use katakv_server::child::Child;
use katakv_server::local_nodes::LocalNodes;
use katakv_wire::wire::PartitionStatus;
use std::net::{Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

/// Long enough on any machine.
fn long_timeout() -> ClientOptions {
    ClientOptions {
        timeout: Duration::from_secs(60),
        catch_up_timeout: Duration::from_millis(20),
        ..ClientOptions::default()
    }
}

/// A `katakv` process. It is killed when this is dropped.
pub struct Process(pub Child);

impl Process {
    pub fn start(command: &str) -> Process {
        Process::start_logging(command, Stdio::null())
    }

    pub fn start_logging(command: &str, log: impl Into<Stdio>) -> Process {
        Process::spawn(katakv(&words(command)), log.into())
    }

    /// A process that may open only so many files.
    pub fn start_with_files(command: &str, files_max: u32) -> Process {
        let command = katakv(&words(command));
        let script = format!("ulimit -n {files_max} && exec \"$0\" \"$@\"");
        let mut limited = Command::new("sh");
        limited.args(["-c", &script]).arg(command.get_program());
        limited.args(command.get_args()).env_remove("RUST_LOG");
        Process::spawn(limited, Stdio::null())
    }

    fn spawn(mut command: Command, log: Stdio) -> Process {
        command
            .arg("--exit-with-parent")
            .stdout(Stdio::null())
            .stderr(log);
        Process(Child::spawn(command).unwrap())
    }
}

pub fn signal(signal: &str, pid: u32) {
    let sent = Command::new("kill").args([signal, &pid.to_string()]).status();
    assert!(sent.unwrap().success());
}

/// The first of `count` consecutive ports of 127.0.0.1. No other call returns them, in this process or in another one.
pub fn free_ports(count: u16) -> u16 {
    const BLOCK: u16 = 16;
    assert!(count <= BLOCK);
    let is_ours = |&first: &u16| {
        // The UDP port claims the block until the process ends.
        let claim = UdpSocket::bind((Ipv4Addr::LOCALHOST, first)).map(std::mem::forget);
        let is_free = |port| TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_err();
        claim.is_ok() && (first..first + BLOCK).all(is_free)
    };
    // Below those of `unused_addresses`.
    let mut blocks = (8_192..10_000).step_by(BLOCK.into());
    blocks.find(is_ours).expect("some ports are free")
}

/// Nodes of one cluster that run `katakv serve`, and their configuration file.
pub struct Nodes<const N: usize = 3> {
    local: LocalNodes<N>,
    _dir: tempfile::TempDir,
    /// Whether they use TLS.
    is_secure: bool,
}

impl<const N: usize> Deref for Nodes<N> {
    type Target = LocalNodes<N>;

    fn deref(&self) -> &LocalNodes<N> {
        &self.local
    }
}

impl<const N: usize> DerefMut for Nodes<N> {
    fn deref_mut(&mut self) -> &mut LocalNodes<N> {
        &mut self.local
    }
}

impl Nodes<3> {
    pub async fn start() -> Nodes {
        let nodes = Nodes::start_all().await;
        // Some commands ask each node only once, so one must be listening.
        nodes.wait_for(NodeId(0), |_| true).await;
        nodes
    }

    /// Nodes that use TLS.
    pub async fn start_secure() -> Nodes {
        Nodes::start_with(true).await
    }

    /// The nodes other than `node`.
    pub fn others(node: NodeId) -> [NodeId; 2] {
        [1, 2].map(|offset| NodeId((node.0 + offset) % 3))
    }
}

impl<const N: usize> Nodes<N> {
    pub async fn start_all() -> Nodes<N> {
        Nodes::start_with(false).await
    }

    async fn start_with(is_secure: bool) -> Nodes<N> {
        let dir = tempfile::tempdir().unwrap();
        let mut nodes = Nodes {
            local: LocalNodes::new(dir.path()).unwrap(),
            _dir: dir,
            is_secure,
        };
        if is_secure {
            nodes.certs("").await;
        }
        let placement = Nodes::<N>::placement();
        let replicas = |partition| placement.replicas(partition).map(|node| node.0);
        let replicas: Vec<[u8; 3]> = Partition::all().map(replicas).collect();
        let addresses = nodes.addresses.map(|address| address.to_string());
        let text = format!("cluster = \"1\"\nnodes = {addresses:?}\nplacement = {replicas:?}\n");
        std::fs::write(nodes.file(), text).unwrap();
        for node in placement.nodes() {
            Cli::new("").run(&nodes.command("init", node), 0).await;
            nodes.restart(node);
        }
        nodes
    }

    pub fn placement() -> Placement {
        Placement::spread(N).unwrap()
    }

    /// The configuration file.
    pub fn file(&self) -> PathBuf {
        self.dir.join("cluster.toml")
    }

    /// `command` with the options that name the node.
    pub fn command(&self, command: &str, node: NodeId) -> String {
        let (file, data) = (self.file(), self.data(node));
        format!(
            "{command} --config {} --id {} --data {}",
            file.display(),
            node.0,
            data.display()
        )
    }

    /// Starts a node that is not running, with the data that it has.
    pub fn restart(&mut self, node: NodeId) {
        self.restart_with(node, "");
    }

    /// The command of a process of the cluster: with the credentials of `name`, if it uses TLS.
    fn server(&self, command: &str, name: &str) -> Command {
        let mut command = katakv(&words(command));
        if self.is_secure {
            command.arg("--credentials").arg(self.credentials(name));
        }
        command.arg("--exit-with-parent");
        command
    }

    /// The credentials of a node, the router or a client.
    pub fn credentials(&self, name: &str) -> PathBuf {
        self.dir.join("credentials").join(name)
    }

    /// Makes credentials that are missing, or renews some.
    pub async fn certs(&self, options: &str) {
        let dir = self.dir.join("credentials");
        let command = format!("certs {} {options}", dir.display());
        Cli::new("").run(&command, 0).await;
    }

    /// Starts a node again, with more options.
    pub fn restart_with(&mut self, node: NodeId, options: &str) {
        self.kill(node);
        let serve = format!("{} {options}", self.command("serve", node));
        let command = self.server(&serve, &format!("node{}", node.0));
        self.spawn(node, command).unwrap();
    }

    pub fn address(&self, node: NodeId) -> SocketAddr {
        self.addresses[usize::from(node.0)]
    }

    #[track_caller]
    pub fn assert_memory_peak(&self, node: NodeId, mib_max: u64) {
        let mib = self.memory_peak_mib(node).unwrap();
        assert!(mib < mib_max, "{node} has used {mib} MiB");
    }

    pub fn start_router(&self, listen: SocketAddr) -> Child {
        // An election may take long on a busy machine.
        let command = format!(
            "router --config {} --listen {listen} --timeout-ms 60000",
            self.file().display()
        );
        Child::start(self.server(&command, "router"), &self.log("router")).unwrap()
    }

    /// Commands that ask the nodes without a router.
    pub fn cli_with(&self, options: &str) -> Cli {
        Cli::new(&format!("{options} --config {}", self.file().display()))
    }

    /// The same, with a timeout that is long enough on any machine.
    pub fn cli(&self) -> Cli {
        self.cli_with("--timeout-ms 60000")
    }

    /// A client that asks the nodes without a router.
    pub fn client(&self, options: ClientOptions) -> Client {
        Client::with_nodes(self.placed(), options)
    }

    /// Their addresses and placement.
    pub fn placed(&self) -> placement::Nodes {
        placement::Nodes {
            addresses: self.addresses.map(Address::Ip).into(),
            placement: Nodes::<N>::placement(),
        }
    }

    /// Waits until a node votes and acknowledges in every partition.
    pub async fn wait_for_voter(&self, node: NodeId) {
        let counts = |of: &PartitionStatus| of.leader.is_some() && of.counts();
        self.wait_for(node, |partitions| partitions.iter().all(counts))
            .await;
    }

    /// Waits until the status of a node's partitions is as given.
    pub async fn wait_for(&self, node: NodeId, is_as_given: impl Fn(&[PartitionStatus]) -> bool) {
        let client = self.client(long_timeout());
        loop {
            let status = client.status().await.unwrap();
            let own = status.nodes[usize::from(node.0)].as_ref();
            if own.is_some_and(|own| is_as_given(&own.partitions)) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Writes until the write is acknowledged at level `quorum`.
    pub async fn put(&self, key: &str, value: &str) -> WriteResponse {
        put(&self.client(long_timeout()), key, value).await
    }
}

/// Writes until the write is acknowledged at level `quorum`: while nodes come and go, an outcome may be
/// unknown.
pub async fn put(client: &Client, key: &str, value: &str) -> WriteResponse {
    loop {
        let written = client
            .put(&mut Session::default(), key, value, AckLevel::Quorum)
            .await;
        if let Ok(written) = written {
            return written;
        }
    }
}

/// A linearizable read: the value, and the leader that answered.
pub async fn read(client: &Client, key: &str) -> (Option<String>, NodeId) {
    loop {
        if let Ok(got) = client.get_linearizable(&mut Session::default(), key).await {
            return (got.value.map(|value| value.to_string()), got.node);
        }
    }
}
