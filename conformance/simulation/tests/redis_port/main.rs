//! Clients of a router's Redis port, on a simulated cluster with faults.

#![allow(clippy::unwrap_used)]

mod moments;
mod shared_connection;
mod tokens;
mod wait;

use katakv_simulation::SharedConnection;
use katakv_simulation::cluster::{Cluster, process};
use katakv_simulation::data_dir::DataDir;
use katakv_simulation::plan::{Fault, FaultKind, LeftOut, Plan, Seed};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;

const NODES: usize = 3;
const SECOND: Duration = Duration::from_secs(1);

/// A fault of `machine` that lasts for a moment.
fn fault(kind: FaultKind, machine: usize, begins: Duration) -> Fault {
    Fault {
        severity: 1.0,
        ..Fault::new(kind, machine, begins..begins + SECOND / 10)
    }
}

/// Runs a `client` of the router's Redis port. The `faults` are injected before that, and stay.
fn run_against<F: Future<Output = ()> + Send + 'static>(
    nodes: usize,
    faults: &[(FaultKind, usize)],
    client: impl FnOnce(SocketAddr) -> F,
) {
    run_beside(nodes, faults, client, |_| {});
}

/// The same, while `meanwhile` runs the cluster from the moment at which the client starts.
fn run_beside<F: Future<Output = ()> + Send + 'static>(
    nodes: usize,
    faults: &[(FaultKind, usize)],
    client: impl FnOnce(SocketAddr) -> F,
    meanwhile: impl FnOnce(&mut Cluster<'_>),
) {
    let time_max = 600 * SECOND;
    let mut plan = Plan::new(&Seed::new(1), &LeftOut::new());
    let lasting = |&(kind, node)| Fault {
        ends: time_max,
        severity: 0.2,
        ..fault(kind, node, 2 * SECOND)
    };
    plan.faults = faults.iter().map(lasting).collect();
    plan.nodes = nodes;
    plan.timer_factor = 1;
    plan.balance_after = None;
    plan.limits.expired_max = 1;
    plan.ends = Duration::ZERO;
    let record = DataDir::in_memory(None).unwrap();
    let mut cluster = Cluster::new(&plan, record.path());
    cluster.run_until(4 * SECOND, || false).unwrap();
    let client = client(process::redis_address(&cluster.hosts[nodes].machine));
    let has_ended = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&has_ended);
    cluster.run_as_operator(Box::pin(async move {
        client.await;
        flag.store(true, Ordering::Relaxed);
        Ok(())
    }));
    meanwhile(&mut cluster);
    assert!(
        cluster
            .run_until(time_max, || has_ended.load(Ordering::Relaxed))
            .unwrap()
    );
}

/// The replies to `commands`, as one line.
async fn ask(connection: &SharedConnection, commands: &str) -> String {
    connection.send(commands).await.unwrap().join(" ")
}

/// Sends all commands as one pipeline, and compares the beginning of each reply. Returns how long that took.
async fn expect(connection: &SharedConnection, pipeline: &[(String, &str)]) -> Duration {
    let began = Instant::now();
    let replies = Vec::from_iter(pipeline.iter().map(|(command, _)| connection.send(command)));
    for (reply, (command, expected)) in replies.into_iter().zip(pipeline) {
        let reply = reply.await.unwrap().join(" ");
        assert!(reply.starts_with(expected), "{command}: {reply}");
    }
    began.elapsed()
}
