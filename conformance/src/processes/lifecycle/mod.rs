//! Puts one cluster of three real processes through everything that can happen to it, in a few seconds: all
//! kinds of requests, load, `kill -9`, a lost write, a paused leader, a snapshot, a lost disk and a rolling
//! restart.
//!
//! `requests` sends every request that a client can send. `deposed` has the two cases about a deposed leader.

mod deposed;
mod requests;

use super::failover::write;
use super::{HANG_TIMEOUT, Processes, node_ids, runtime};
use anyhow::{Context, ensure};
use katakv_client::client::{ClientOptions, ReadPreference};
use katakv_core::{Index, NodeId, Partition, REPLICAS};
use katakv_validate::{Report, validate};
use katakv_wire::session::Session;
use katakv_wire::wire::PartitionStatus;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// A checkpoint size so small that logs are compacted all the time. A node that is briefly down then needs a
/// snapshot.
const CHECKPOINT_BYTES: u64 = 48 << 10;
const CLIENTS: usize = 8;
/// How many writes each client makes while one node is down. Together they fill several checkpoints.
const WRITES: usize = 40;
const VALUE_BYTES: usize = 512;

/// Runs the cluster below `data_dir`, and calls `on_step` with each step. Fails if a step hangs, a client
/// gets a wrong answer, or the recording is not valid from the first event to the last.
pub fn run(data_dir: &Path, mut on_step: impl FnMut(&str)) -> anyhow::Result<Report> {
    let runtime = runtime()?;
    let mut processes = Processes::start(data_dir, CHECKPOINT_BYTES)?;
    runtime.block_on(run_steps(&mut processes, &mut on_step))?;
    processes.stop()?;
    let report = validate(&processes.event_log_dir()).context("the recording is not valid")?;
    ensure!(report.skipped == 0, "some events could not be checked:\n{report}");
    ensure!(
        report.rebuilds == 1 && report.snapshots > 0,
        "no rebuild, or no snapshot:\n{report}"
    );
    Ok(report)
}

async fn run_steps(processes: &mut Processes, on_step: &mut impl FnMut(&str)) -> anyhow::Result<()> {
    requests::exercise_all(processes).await?;
    on_step("a client sends every kind of request, in all partitions");

    let leader = run_workload(processes, WRITES).await?;
    on_step(&format!("{CLIENTS} clients write in all partitions"));
    processes.nodes.kill(leader);
    run_workload(processes, WRITES).await?;
    processes.restart(leader)?;
    wait_until_caught_up(processes, leader).await?;
    on_step(&format!("kill -9 {leader}: it restarts and catches up"));

    let at = deposed::lone_leader(processes).await?;
    on_step(&format!(
        "{at} was acknowledged by its leader alone, which is killed: all report it as lost"
    ));

    let paused = deposed::paused_leader(processes).await?;
    on_step(&format!(
        "{paused} leads all partitions and is paused during writes: none of them is lost"
    ));

    let lost = NodeId((leader.0 + 1) % REPLICAS as u8);
    processes.nodes.kill(lost);
    processes.rebuild(lost)?;
    run_workload(processes, WRITES).await?;
    processes.restart(lost)?;
    wait_until_caught_up(processes, lost).await?;
    on_step(&format!("{lost} loses its disk, and is rebuilt from the others"));

    for node in node_ids() {
        processes.stop_one(node)?;
        run_workload(processes, WRITES / 4).await?;
        processes.restart(node)?;
        wait_until_caught_up(processes, node).await?;
    }
    on_step("rolling restart: each node transfers leadership, stops and restarts");
    run_workload(processes, WRITES / 4).await?;
    Ok(())
}

/// Options with time enough for a busy machine.
fn with_long_timeout(prefer: ReadPreference) -> ClientOptions {
    ClientOptions {
        timeout: HANG_TIMEOUT / 3,
        prefer,
        ..ClientOptions::default()
    }
}

/// A key of each partition.
fn keys() -> Vec<String> {
    let key_of = |partition| {
        let mut keys = (0..).map(|number| format!("key {number}"));
        keys.find(|key| Partition::of_key(key.as_bytes()) == partition)
    };
    Partition::all().filter_map(key_of).collect()
}

/// Clients write and read in all partitions. Returns a node that has acknowledged a last write.
pub async fn run_workload(processes: &Processes, writes: usize) -> anyhow::Result<NodeId> {
    join_writers(start_writers(processes, writes)).await
}

type Writers = JoinSet<anyhow::Result<NodeId>>;

fn start_writers(processes: &Processes, writes: usize) -> Writers {
    let mut writers = JoinSet::new();
    for number in 0..CLIENTS {
        let client = processes.client(with_long_timeout(ClientOptions::default().prefer));
        let keys = keys();
        writers.spawn(async move {
            let mut session = Session::default();
            let mut last = None;
            for round in 0..writes {
                // Two clients share each key, so that they see each other's writes.
                let key = &keys[(round + number / 2) % keys.len()];
                let value = format!("{round:VALUE_BYTES$}");
                last = Some(write(&client, &mut session, key, &value).await?.node);
                if round % 3 == 0 {
                    // Ignore errors, since a node may be down. Validating the recording finds any wrong
                    // answer.
                    let _ = client.get(&mut session, key.as_str()).await;
                    let _ = client.get_linearizable(&mut session, key.as_str()).await;
                }
            }
            last.context("each client writes")
        });
    }
    writers
}

async fn join_writers(mut writers: Writers) -> anyhow::Result<NodeId> {
    let mut last = None;
    while let Some(ended) = writers.join_next().await {
        last = Some(ended??);
    }
    last.context("there are clients")
}

/// Waits until a restarted node has everything that the others had committed, and is a voter in each
/// partition. Clients write during that time: without writes, a rebuilt replica may wait long for its promotion.
async fn wait_until_caught_up(processes: &Processes, node: NodeId) -> anyhow::Result<()> {
    let started = Instant::now();
    let client = processes.client(ClientOptions::default());
    let mut wanted: Option<Vec<Index>> = None;
    loop {
        let status = client.status().await.unwrap_or_default();
        let (own, others): (Vec<_>, Vec<_>) = status
            .nodes
            .iter()
            .flatten()
            .partition(|status| status.node == node);
        if wanted.is_none()
            && let [other, _] = others[..]
        {
            wanted = Some(other.partitions.iter().map(|replica| replica.commit).collect());
        }
        if let (Some(wanted), [own]) = (&wanted, &own[..]) {
            let has_all = |(replica, wanted): (&PartitionStatus, &Index)| {
                replica.membership.is_voter() && replica.leader.is_some() && replica.applied.index >= *wanted
            };
            if own.partitions.iter().zip(wanted).all(has_all) {
                return Ok(());
            }
        }
        ensure!(
            started.elapsed() < HANG_TIMEOUT,
            "{node} does not become a voter with all committed entries.\nIts status: {own:?}\nThe commit indexes: {wanted:?}"
        );
        run_workload(processes, keys().len()).await?;
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
