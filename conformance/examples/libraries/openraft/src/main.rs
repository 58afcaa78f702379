//! An adapter that lets the conformance suite test the unmodified crate `openraft`, using `../kits/tokio`.

mod network;
mod state;
mod store;

use futures_util::future::{BoxFuture, FutureExt, Shared};
use kit::{Command, Node, Position, Start, parse};
use network::Network;
use openraft::async_runtime::WatchReceiver;
use openraft::type_config::alias::LogIdOf;
use openraft::{Config, EmptyNode, Raft, ReadPolicy, SnapshotPolicy, StepDownPolicy};
use openraft_rt::deterministic_rng::DeterministicRng;
use serde::Deserialize;
use serde_json::{Value, json};
use state::Store;
use std::collections::BTreeSet;

type SeededRuntime = DeterministicRng<openraft::TokioRuntime>;
openraft::declare_raft_types!(pub Types: R = (), Node = EmptyNode, AsyncRuntime = SeededRuntime);

#[derive(Clone, Copy, Default, Deserialize)]
#[serde(default)]
struct Limits {
    batch: u64,
    trailing: u64,
    pre_vote: bool,
    save_committed: bool,
    timeout_factor: u32,
    /// Serves reads under a leader lease instead of ReadIndex. Such reads can be stale here, because each
    /// replica's clock runs at its own speed.
    lease_reads: bool,
    /// A deliberate mistake: reports appended entries as flushed before their sync.
    early_flush: bool,
}

struct Replica {
    raft: Raft<Types, Store>,
    store: Store,
    /// Completes once the state machine has caught up with the cluster's commit index after a start. Reads
    /// wait for this future, as openraft's documentation advises, because a restart may lose the commit
    /// index.
    recovered: Shared<BoxFuture<'static, ()>>,
}

fn config(limits: Limits) -> Config {
    let tick = Replica::TICK.as_millis() as u64;
    let config = Config {
        heartbeat_interval: 2 * tick,
        election_timeout_min: 4 * tick,
        election_timeout_max: 6 * tick,
        install_snapshot_timeout: 4 * tick,
        removed_leader_step_down: StepDownPolicy::After(3 * tick),
        backoff: Some(format!("{tick}ms {tick}ms {tick}ms ...{tick}ms")),
        snapshot_policy: SnapshotPolicy::Never,
        max_payload_entries: limits.batch.max(1),
        max_in_snapshot_log_to_keep: limits.trailing,
        enable_pre_vote: Some(limits.pre_vote),
        ..Config::default()
    };
    config.validate().expect("the timeouts fit each other")
}

fn position(id: LogIdOf<Types>) -> Position {
    Position::new(id.leader_id.term, id.index)
}

impl Node for Replica {
    fn offers() -> Value {
        json!({
            "replicas": [3, 4, 5],
            "membership": true,
            "actions": ["compact", "transfer"],
            "limits": {
                "batch": [300, 1, 2],
                "trailing": [0, 2],
                "save_committed": [true, false],
                "timeout_factor": [1, 8],
                "lease_reads": [false],
                "early_flush": [false],
            },
        })
    }

    async fn start(start: Start) -> Replica {
        let limits: Limits = parse(&start.limits);
        let store = Store::recover(limits, start.records.iter().map(parse));
        let network = Network {
            timeout_factor: limits.timeout_factor,
        };
        let config = config(limits).into();
        let raft = Raft::new(start.id, config, network, store.clone(), store.clone());
        let raft = SeededRuntime::scope(start.seed, raft).await;
        let raft = raft.expect("the library recovers");
        if start.records.is_empty() && !start.joins {
            let mut members = start.peers;
            members.insert(start.id);
            let raft = raft.clone();
            tokio::spawn(async move { raft.initialize(members).await.expect("the disk is empty") });
        }
        let recovering = raft.clone();
        let recovery = tokio::spawn(async move { recovering.wait_for_recovery(None).await });
        let recovered = recovery.map(drop).boxed().shared();
        Replica {
            raft,
            store,
            recovered,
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
        self.recovered.clone().await;
        let policy = if self.store.limits.lease_reads {
            ReadPolicy::LeaseRead
        } else {
            ReadPolicy::ReadIndex
        };
        self.raft.ensure_linearizable(policy).await.ok()?;
        let state = self.store.state();
        let at = state.applied.last_log_id.map(position).unwrap_or_default();
        Some((state.values.get(&key).cloned(), at))
    }

    /// The suite expects no reply to a command, so refusals are ignored.
    async fn command(&self, command: Command) {
        let voters: BTreeSet<u64> = self.raft.voter_ids().collect();
        match command {
            Command::Members { members } => {
                for &added in members.difference(&voters) {
                    _ = self.raft.add_learner(added, EmptyNode {}, false).await;
                }
                _ = self.raft.change_membership(members, false).await;
            }
            Command::Action { name } if name == "compact" => _ = self.raft.trigger().snapshot().await,
            Command::Action { name } if name == "transfer" => {
                if let Some(&next) = voters.range(self.raft.node_id() + 1..).chain(&voters).next() {
                    _ = self.raft.trigger().transfer_leader(next).await;
                }
            }
            _ => {}
        }
    }

    /// Returns the replica's epoch if it leads. By default openraft allows several leaders in one term,
    /// ordered by node id, so the epoch combines the term and the id.
    fn leads(&self) -> Option<u64> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        metrics.running_state.expect("the library has no fatal error");
        let epoch = 10 * metrics.current_term + metrics.id;
        metrics.state.is_leader().then_some(epoch)
    }

    fn members(&self) -> Option<BTreeSet<u64>> {
        Some(self.raft.voter_ids().collect())
    }
}

fn main() -> std::io::Result<()> {
    kit::run::<Replica>()
}
