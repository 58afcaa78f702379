//! Tests of three nodes in this process, on real sockets. No test depends on the clock: timeouts only end
//! tests that hang.

mod backup;
mod client;
mod closing;
mod compaction;
mod connections;
mod dir_lock;
mod disk;
mod failover;
mod http;
mod isolated_leader;
mod requests;
mod rolling_restart;
mod security;
mod snapshots;
mod strangers;
mod ttl;
mod upgrade;
mod workers;

use super::{ServeError, ServerConfig, serve_on};
use client::{Client, closed, connect, delete, framed, protocol, put, read, value, write, written};
use katakv_core::{AckLevel, EntryId, NodeId, Partition, Reply};
use katakv_node::driver::{Driver, bootstrap_file};
use katakv_platform::loopback::unused_addresses;
use katakv_policy::bootstrap::Origin;
use katakv_wire::options::ClientOptions;
use katakv_wire::wire::ClusterId;
use std::io::Sink;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::time::Duration;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tracing::subscriber::{DefaultGuard, NoSubscriber};

const CLUSTER: ClusterId = ClusterId(0xc0ffee);

/// The partition of tests that need only one.
const P: Partition = Partition(3);

/// Longer than any test. A timer with this time never fires.
const NEVER: Duration = Duration::from_secs(3600);

/// Options for a real client whose timeout plays no part in the test, even on a busy machine.
fn client_options() -> ClientOptions {
    ClientOptions {
        timeout: Duration::from_secs(50),
        ..ClientOptions::default()
    }
}

/// Fails a test that hangs.
async fn guarded<T>(future: impl Future<Output = T>) -> T {
    timeout(Duration::from_secs(60), future)
        .await
        .expect("no test takes this long")
}

/// Until this is dropped, a task on this thread panics when it logs something in `module`.
pub(crate) fn panicking_log(module: &str) -> (tracing::Dispatch, DefaultGuard) {
    // With only one subscriber, a thread without it could decide that nobody wants these events.
    let second = tracing::Dispatch::new(NoSubscriber::default());
    let log = tracing_subscriber::fmt()
        .with_env_filter(module)
        .with_writer(|| -> Sink { panic!("as this test wants it") });
    (second, tracing::subscriber::set_default(log.finish()))
}

struct RunningNode {
    stop: oneshot::Sender<()>,
    ended: JoinHandle<Result<(), ServeError>>,
}

/// Three nodes, some of them running.
struct Cluster {
    data_dir: TempDir,
    addrs: [SocketAddr; 3],
    nodes: [Option<RunningNode>; 3],
    /// Changes the configuration of the nodes that start from now on.
    configure: fn(&mut ServerConfig),
}

impl Cluster {
    async fn start() -> Cluster {
        Cluster::start_with(|_| {}).await
    }

    /// A cluster as 0.1.0 has bootstrapped it. That bootstrap has no id, so a test can speak as one of its
    /// peers.
    async fn start_former() -> Cluster {
        Cluster::start_with(found_as_first_release).await
    }

    async fn start_with(configure: fn(&mut ServerConfig)) -> Cluster {
        let listeners = [bind().await, bind().await, bind().await];
        let mut cluster = Cluster {
            data_dir: tempfile::tempdir().unwrap(),
            addrs: listeners
                .each_ref()
                .map(|listener| listener.local_addr().unwrap()),
            nodes: [None, None, None],
            configure,
        };
        for (index, listener) in listeners.into_iter().enumerate() {
            cluster.start_on(index, listener);
        }
        cluster
    }

    fn start_on(&mut self, index: usize, listener: TcpListener) {
        let data = self.data_dir.path().join(index.to_string());
        let mut config = ServerConfig::new(CLUSTER, NodeId(index as u8), self.addrs, data);
        // One, two and three workers: the tests must not depend on it.
        config.workers = NonZeroUsize::new(index + 1).unwrap();
        (self.configure)(&mut config);
        let (stop, stopped) = oneshot::channel();
        let ended = tokio::spawn(serve_on(config, listener, async {
            let _ = stopped.await;
        }));
        self.nodes[index] = Some(RunningNode { stop, ended });
    }

    async fn restart(&mut self, index: usize) {
        let listener = TcpListener::bind(self.addrs[index]).await.unwrap();
        self.start_on(index, listener);
    }

    /// Stops all nodes, then starts all of them.
    async fn restart_all(&mut self) {
        for index in 0..3 {
            self.stop(index).await;
        }
        for index in 0..3 {
            self.restart(index).await;
        }
    }

    async fn stop(&mut self, index: usize) {
        let RunningNode { stop, ended } = self.nodes[index].take().unwrap();
        let _ = stop.send(());
        guarded(ended).await.unwrap().unwrap();
    }

    async fn stop_all(mut self) {
        for index in 0..3 {
            if self.nodes[index].is_some() {
                self.stop(index).await;
            }
        }
    }

    async fn client(&self, index: usize) -> Client {
        Client::connect(self.addrs[index]).await
    }

    /// Waits until `partition` has a serving leader that all running nodes know. Returns its index.
    async fn leader(&self, partition: Partition) -> usize {
        let mut clients = Vec::new();
        for index in (0..3).filter(|index| self.nodes[*index].is_some()) {
            clients.push(self.client(index).await);
        }
        guarded(async {
            loop {
                let mut states = Vec::new();
                for client in &mut clients {
                    let status = client.status().await;
                    states.push((status.node, status.partitions[usize::from(partition.0)].clone()));
                }
                let serving = states.iter().find(|(_, state)| state.serving);
                if let Some((leader, _)) = serving
                    && states.iter().all(|(_, state)| state.leader == Some(*leader))
                {
                    return usize::from(leader.0);
                }
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        })
        .await
    }

    /// Writes a key at its leader. The leader may change at any time, so this tries until it succeeds.
    async fn put(&self, key: &str, value: &str, level: AckLevel) -> EntryId {
        loop {
            let leader = self.leader(Partition::of_key(key.as_bytes())).await;
            let reply = self.client(leader).await.put(key, value, level).await;
            if let Reply::Written { at, .. } = reply {
                return at;
            }
        }
    }

    /// Checks that a session that has seen `seen` reads `value` at one node.
    async fn assert_value(&self, index: usize, key: &str, seen: EntryId, value: &str) {
        let mut client = self.client(index).await;
        loop {
            match client.get(key, seen, 10_000).await {
                // A node that has restarted may need longer.
                Reply::Refused(_) => {}
                Reply::Value {
                    value: Some(found), ..
                } => {
                    assert!(*found == *value.as_bytes(), "{key} at {index}");
                    return;
                }
                other => panic!("{key} at {index}: {other:?}"),
            }
        }
    }
}

/// Makes the directory of a node that has none yet, as a program that names no bootstrap would have left it.
fn found_as_first_release(config: &mut ServerConfig) {
    if !config.data.exists() {
        Driver::init(&config.data, config.driver()).unwrap();
        bootstrap_file::write(&config.data, &Origin::unnamed()).unwrap();
    }
}

/// Has a node look for its peers where nobody listens. So its directory keeps the version that it has.
fn isolate(config: &mut ServerConfig) {
    config.nodes.addresses = unused_addresses::<3>().unwrap().map(Into::into).into();
}

/// The keys `key-0`, `key-1`, ... that belong to `partition`.
fn keys_of(partition: Partition) -> impl Iterator<Item = String> {
    let keys = (0..).map(|number| format!("key-{number}"));
    keys.filter(move |key| Partition::of_key(key.as_bytes()) == partition)
}

async fn bind() -> TcpListener {
    let [address] = unused_addresses().unwrap();
    TcpListener::bind(address).await.unwrap()
}
