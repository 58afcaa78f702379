//! The adapter in `../openraft`, ported to openraft 0.9. Those releases have known bugs, so they show how
//! well the conformance suite finds bugs.

mod network;
#[path = "../../openraft/src/state.rs"]
mod state;
mod store;

use kit::{Command, Node, Position, Start, parse};
use network::Network;
use openraft::{Config, EmptyNode, LogId, Raft, SnapshotPolicy};
use serde::Deserialize;
use serde_json::{Value, json};
use state::Store;
use std::collections::BTreeSet;

openraft::declare_raft_types!(pub Types: R = (), Node = EmptyNode, SnapshotData = store::Data);

#[derive(Clone, Copy, Default, Deserialize)]
#[serde(default)]
struct Limits {
    batch: u64,
    trailing: u64,
    timeout_factor: u32,
    /// A deliberate mistake: reports appended entries as flushed before their sync.
    early_flush: bool,
}

struct Replica {
    raft: Raft<Types>,
    store: Store,
    id: u64,
}

fn config(limits: Limits, seed: u64) -> Config {
    let tick = Replica::TICK.as_millis() as u64;
    // openraft 0.9 draws election timeouts from `thread_rng`, which cannot be seeded. To keep runs
    // deterministic, derive the timeout from `seed`, and configure a range with only that value.
    let timeout = 3 * tick + seed % (3 * tick);
    let config = Config {
        heartbeat_interval: tick,
        election_timeout_min: timeout,
        election_timeout_max: timeout + 1,
        install_snapshot_timeout: 4 * tick,
        snapshot_policy: SnapshotPolicy::Never,
        max_payload_entries: limits.batch.max(1),
        max_in_snapshot_log_to_keep: limits.trailing,
        ..Config::default()
    };
    config.validate().expect("the timeouts fit each other")
}

fn position(id: LogId<u64>) -> Position {
    Position::new(id.leader_id.term, id.index)
}

impl Node for Replica {
    fn offers() -> Value {
        json!({
            "replicas": [3, 4, 5],
            "membership": true,
            "actions": ["compact", "elect"],
            "limits": {
                "batch": [300, 1, 2],
                "trailing": [0, 2],
                "timeout_factor": [2, 12],
                "early_flush": [false],
            },
        })
    }

    async fn start(start: Start) -> Replica {
        let limits: Limits = parse(&start.limits);
        let store = Store::recover(limits, start.records.iter().map(parse));
        let snapshot = store.state().snapshot.clone();
        if let Some(stored) = snapshot {
            store.state().restore(stored.meta, stored.snapshot);
        }
        let network = Network {
            timeout_factor: limits.timeout_factor,
        };
        let config = config(limits, start.seed).into();
        let raft = Raft::new(start.id, config, network, store.clone(), store.clone());
        let raft = raft.await.expect("the library recovers");
        if start.records.is_empty() && !start.joins {
            let mut members = start.peers;
            members.insert(start.id);
            let raft = raft.clone();
            tokio::spawn(async move { raft.initialize(members).await.expect("the disk is empty") });
        }
        Replica {
            raft,
            store,
            id: start.id,
        }
    }

    async fn serve(&self, _from: u64, kind: &str, body: Value) -> Option<Value> {
        network::serve(&self.raft, kind, &body).await
    }

    async fn put(&self, key: String, value: String) -> Option<Position> {
        let written = self.raft.client_write(format!("{key}={value}")).await.ok()?;
        Some(position(written.log_id))
    }

    async fn get(&self, key: String) -> Option<(Option<String>, Position)> {
        self.raft.ensure_linearizable().await.ok()?;
        let state = self.store.state();
        let at = state.applied.last_log_id.map(position).unwrap_or_default();
        Some((state.values.get(&key).cloned(), at))
    }

    /// The suite expects no reply to a command, so refusals are ignored.
    async fn command(&self, command: Command) {
        let voters: BTreeSet<u64> = self.members().unwrap_or_default();
        match command {
            Command::Members { members } => {
                for &added in members.difference(&voters) {
                    _ = self.raft.add_learner(added, EmptyNode {}, false).await;
                }
                _ = self.raft.change_membership(members, false).await;
            }
            Command::Action { name } if name == "compact" => _ = self.raft.trigger().snapshot().await,
            // openraft 0.9 has no leadership transfer, so the action `elect` triggers an election instead.
            // Only a voter that is not the leader may be told to campaign.
            Command::Action { .. } if self.leads().is_none() && voters.contains(&self.id) => {
                _ = self.raft.trigger().elect().await
            }
            _ => {}
        }
    }

    /// Returns the replica's epoch if it leads. By default openraft allows several leaders in one term,
    /// ordered by node id, so the epoch combines the term and the id.
    fn leads(&self) -> Option<u64> {
        let metrics = self.raft.metrics().borrow().clone();
        metrics.running_state.expect("the library has no fatal error");
        let epoch = 10 * metrics.current_term + metrics.id;
        metrics.state.is_leader().then_some(epoch)
    }

    fn members(&self) -> Option<BTreeSet<u64>> {
        Some(
            self.raft
                .metrics()
                .borrow()
                .membership_config
                .voter_ids()
                .collect(),
        )
    }
}

fn main() -> std::io::Result<()> {
    kit::run::<Replica>()
}
