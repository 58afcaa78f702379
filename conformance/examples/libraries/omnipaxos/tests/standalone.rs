//! Two bugs of omnipaxos 0.2.4, through its public API alone. Each `_bug` test fails, and its `_control`
//! passes.

use omnipaxos::storage::{Entry, Snapshot};
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig, util::LogEntry};
use omnipaxos_storage::memory_storage::MemoryStorage;
use serde::{Deserialize, Serialize};

#[test]
fn delta_bug() {
    delta(true);
}

#[test]
fn delta_control() {
    delta(false);
}

/// A follower that has already decided an entry catches up by a delta snapshot, and loses that entry.
fn delta(gets_first_entry: bool) {
    let mut cluster = Cluster::new();
    cluster.node(1).append(Key('a')).unwrap();
    cluster.run(|to| to != 3 || gets_first_entry);
    cluster.node(1).append(Key('b')).unwrap();
    cluster.run(|to| to != 3);

    cluster.node(3).reconnected(1);
    cluster.run(|_| true);
    assert_eq!(cluster.decided(1), "ab");
    assert_eq!(cluster.decided(3), "ab", "BUG: a decided key is lost");
}

#[test]
fn stop_sign_bug() {
    stop_sign(true);
}

#[test]
fn stop_sign_control() {
    stop_sign(false);
}

/// Followers that hold a stop sign, the entry that ends a configuration, are synchronized with the leader
/// again. They then count that entry twice.
fn stop_sign(followers_get_the_sign: bool) {
    let mut cluster = Cluster::new();
    cluster.node(1).append(Key('a')).unwrap();
    cluster.run(|_| true);
    cluster.node(1).reconfigure(configuration(2), None).unwrap();
    cluster.run(|to| to != 1 && followers_get_the_sign);

    cluster.node(2).reconnected(1);
    cluster.node(3).reconnected(1);
    cluster.run(|_| true);
    assert!(cluster.node(3).get_decided_idx() >= 2);
    assert_eq!(cluster.decided(3), "a.", "BUG: decided entries are omitted");
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Key(char);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Keys(String);

impl Entry for Key {
    type Snapshot = Keys;
}

impl Snapshot<Key> for Keys {
    fn create(entries: &[Key]) -> Keys {
        Keys(entries.iter().map(|key| key.0).collect())
    }

    fn merge(&mut self, later: Keys) {
        self.0 += &later.0;
    }

    fn use_snapshots() -> bool {
        true
    }
}

fn configuration(configuration_id: u32) -> ClusterConfig {
    ClusterConfig {
        configuration_id,
        nodes: vec![1, 2, 3],
        flexible_quorum: None,
    }
}

type Node = OmniPaxos<Key, MemoryStorage<Key>>;

struct Cluster([Node; 3]);

impl Cluster {
    /// Node 1 leads.
    fn new() -> Cluster {
        let mut cluster = Cluster([1, 2, 3].map(|pid| {
            let server = ServerConfig {
                pid,
                ..ServerConfig::default()
            };
            let storage = MemoryStorage::default();
            configuration(1).build_for_server(server, storage).unwrap()
        }));
        cluster.node(1).try_become_leader();
        cluster.run(|_| true);
        cluster
    }

    fn node(&mut self, pid: u64) -> &mut Node {
        &mut self.0[pid as usize - 1]
    }

    /// Delivers messages until the cluster is quiet, but only to the nodes that are reachable.
    fn run(&mut self, is_reachable: impl Fn(u64) -> bool) {
        loop {
            let mut messages = Vec::new();
            for node in &mut self.0 {
                node.take_outgoing_messages(&mut messages);
            }
            messages.retain(|message| is_reachable(message.get_receiver()));
            if messages.is_empty() {
                return;
            }
            for message in messages {
                self.node(message.get_receiver()).handle_incoming(message);
            }
        }
    }

    /// The decided keys, and a dot for a stop sign.
    fn decided(&mut self, pid: u64) -> String {
        let entries = self.node(pid).read_decided_suffix(0).unwrap_or_default();
        let texts = entries.into_iter().map(|entry| match entry {
            LogEntry::Decided(key) => key.0.to_string(),
            LogEntry::Snapshotted(prefix) => prefix.snapshot.0,
            LogEntry::StopSign(..) => ".".to_owned(),
            other => panic!("not decided: {other:?}"),
        });
        texts.collect()
    }
}
