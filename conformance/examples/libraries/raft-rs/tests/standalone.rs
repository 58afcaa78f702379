//! Two bugs of raft 0.7.0, through its public API alone. Each `_bug` test fails, and its `_control` passes.

use protobuf::Message as _;
use raft::prelude::*;
use raft::storage::MemStorage;
use std::collections::BTreeMap;

#[test]
fn stale_read_bug() {
    stale_read(true);
}

#[test]
fn stale_read_control() {
    stale_read(false);
}

/// A repeated `MsgReadIndex` is queued again, so an old heartbeat reply confirms the reads queued before it.
fn stale_read(repeats_request: bool) {
    let mut cluster = Cluster::new(false);
    cluster.node(2).read_index(b"early".to_vec());
    let request = cluster.run(|_| false).remove(0);
    cluster.node(1).step(request.clone()).unwrap();
    let delayed_reply = cluster.run(|message| message.from != 3).remove(0);
    assert_eq!(cluster.reads.len(), 1);

    // Node 1 is cut off, and node 2 commits a write.
    cluster.node(2).campaign().unwrap();
    cluster.run(among(&[2, 3]));
    cluster.node(2).propose(vec![], b"write".to_vec()).unwrap();
    cluster.run(among(&[2, 3]));
    let write = cluster.committed_write.unwrap();

    cluster.reads.clear();
    cluster.node(1).read_index(b"late".to_vec());
    if repeats_request {
        cluster.node(1).step(request).unwrap();
    }
    cluster.node(1).step(delayed_reply).unwrap();
    cluster.run(|_| false);
    let stale = cluster.reads.iter().find(|read| read.index < write);
    assert_eq!(stale, None, "BUG: a read misses the write at {write}");
}

#[test]
fn higher_term_bug() {
    higher_term(false);
}

#[test]
fn higher_term_control() {
    higher_term(true);
}

/// A member with a higher term ignores the leader's messages. The leader never learns of that term, since it
/// joined while the member was cut off, and so the member never asks it for a vote.
fn higher_term(check_quorum: bool) {
    // While node 3 is cut off and campaigns, nodes 4 and 5 replace nodes 1 and 2.
    let mut cluster = Cluster::new(check_quorum);
    cluster.tick(&[3]);
    let mut change = |leader, change_type, node_id| {
        cluster.node(1).transfer_leader(leader);
        cluster.tick(&[1, 2, 4, 5]);
        let change = ConfChange {
            change_type,
            node_id,
            ..ConfChange::default()
        };
        cluster.node(leader).propose_conf_change(vec![], change).unwrap();
        cluster.tick(&[1, 2, 4, 5]);
    };
    change(1, ConfChangeType::AddNode, 4);
    change(1, ConfChangeType::AddNode, 5);
    change(4, ConfChangeType::RemoveNode, 2);
    change(4, ConfChangeType::RemoveNode, 1);
    assert_eq!(cluster.node(4).raft.prs().iter().len(), 3);

    // The network heals, and later node 5 fails. Nodes 3 and 4 are a majority.
    cluster.tick(&[3, 4, 5]);
    cluster.tick(&[3, 4]);
    cluster.node(4).propose(vec![], b"write".to_vec()).unwrap();
    cluster.tick(&[3, 4]);
    assert!(
        cluster.committed_write.is_some(),
        "BUG: a majority commits nothing"
    );
}

#[derive(Default)]
struct Cluster {
    nodes: BTreeMap<u64, RawNode<MemStorage>>,
    reads: Vec<ReadState>,
    committed_write: Option<u64>,
}

fn among(ids: &[u64]) -> impl Fn(&Message) -> bool {
    |message| ids.contains(&message.from) && ids.contains(&message.to)
}

impl Cluster {
    /// Five nodes, of which three are members. Node 1 leads.
    fn new(check_quorum: bool) -> Cluster {
        let mut cluster = Cluster::default();
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        for id in 1..=5 {
            let mut config = Config::new(id);
            config.check_quorum = check_quorum;
            // Each node has a fixed election timeout of its own.
            config.min_election_tick = 40 - 3 * id as usize;
            config.max_election_tick = config.min_election_tick + 1;
            let storage = MemStorage::new_with_conf_state(([1, 2, 3], []));
            let node = RawNode::new(&config, storage, &logger).unwrap();
            cluster.nodes.insert(id, node);
        }
        cluster.node(1).campaign().unwrap();
        cluster.run(|_| true);
        cluster
    }

    fn node(&mut self, id: u64) -> &mut RawNode<MemStorage> {
        self.nodes.get_mut(&id).unwrap()
    }

    /// Runs only these nodes, for more than ten election timeouts.
    fn tick(&mut self, ids: &[u64]) {
        for &id in ids.iter().cycle().take(400 * ids.len()) {
            self.node(id).tick();
            self.run(among(ids));
        }
    }

    /// Delivers messages until the cluster is quiet. Returns those that do not arrive.
    fn run(&mut self, arrives: impl Fn(&Message) -> bool) -> Vec<Message> {
        let mut lost = Vec::new();
        while let Some(id) = (1..=5).find(|id| self.nodes[id].has_ready()) {
            for message in self.handle_ready(id) {
                if arrives(&message) {
                    // The library refuses the replies of removed members.
                    _ = self.node(message.to).step(message);
                } else {
                    lost.push(message);
                }
            }
        }
        lost
    }

    fn handle_ready(&mut self, id: u64) -> Vec<Message> {
        let node = self.nodes.get_mut(&id).unwrap();
        let mut ready = node.ready();
        node.store().wl().append(ready.entries()).unwrap();
        self.reads.extend(ready.take_read_states());
        let messages = [ready.take_messages(), ready.take_persisted_messages()].concat();
        for entry in ready.take_committed_entries() {
            if entry.entry_type == EntryType::EntryConfChange {
                let change = ConfChange::parse_from_bytes(&entry.data).unwrap();
                node.apply_conf_change(&change).unwrap();
            } else if !entry.data.is_empty() {
                self.committed_write = Some(entry.index);
            }
        }
        let number = ready.number();
        node.advance_append_async(ready);
        node.on_persist_ready(number);
        node.advance_apply();
        messages
    }
}
