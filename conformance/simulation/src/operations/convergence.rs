//! Checks that an undisturbed cluster converges: every node is ready, only members hold data, and every
//! client is served. `status`, the probes and the metrics must agree with what the simulation knows.

use super::links::{put, unused_partitions};
use super::world::{APPLICATIONS, HTTP_PORT, ROUTER, RunResult, SECOND, World};
use crate::cluster::host::SEGMENTS_MAX;
use crate::plan::{Fault, FaultKind, SEGMENT_BYTES};
use crate::workload::read_final_state;
use anyhow::{Context, ensure};
use katakv_client::client::{Client, ClientOptions, ClusterStatus, Error};
use katakv_core::{EntryId, NodeId, Partition};
use katakv_machines::TcpStream;
use katakv_server::ops::status::partitions;
use katakv_wire::placement::Layout;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::JoinSet;
use tokio::time::timeout;

/// How long a cluster may take to converge.
const CONVERGES_WITHIN: Duration = Duration::from_secs(30);

/// The size of the values that fill the logs at the end.
const VALUE_BYTES: u64 = 2 << 10;

impl World<'_> {
    pub fn converge(&mut self) -> RunResult {
        let (end, reads) = (self.now + CONVERGES_WITHIN, *self.old_reads.lock());
        let layout = loop {
            let members = Vec::from_iter(self.members().into_iter().map(|id| (id, self.nodes[&id].address)));
            let router = self.address(ROUTER, HTTP_PORT);
            match self.ask(async move |client| {
                timeout(5 * SECOND, check_converged(client, members, router)).await?
            })? {
                Ok(layout) => break layout,
                Err(why) if self.now > end => return Err(format!("it does not converge: {why:#}")),
                Err(_) => self.wait(SECOND / 4)?,
            }
        };
        self.wait_until("a client of the first day is served", |world| {
            *world.old_reads.lock() > reads
        })?;
        let (since, before) = std::mem::replace(&mut self.converged, (self.now, layout.clone()));
        // Only the partitions to which clients write matter for the clients' guarantees.
        for partition in [0, 1].map(Partition) {
            for left in before
                .members(partition)
                .all()
                .filter(|node| !layout.holds(*node, partition))
            {
                let moved = self.fault(FaultKind::Move, left, since..self.now);
                self.plan.faults.push(Fault {
                    third: partition.0.into(),
                    ..moved
                });
            }
        }
        Ok(())
    }

    /// Fails unless `shows` holds for the cluster's status within `time`. `what` describes that condition.
    pub fn await_status(
        &mut self,
        time: Duration,
        what: &str,
        shows: impl Fn(&ClusterStatus) -> bool,
    ) -> RunResult {
        let end = self.now + time;
        let nodes = self.converged.1.to_nodes();
        while self.now <= end {
            let client = Client::with_nodes(
                nodes.clone(),
                ClientOptions {
                    timeout: SECOND / 10,
                    ..ClientOptions::default()
                },
            );
            if self
                .ask(async move |_| client.status().await)?
                .is_ok_and(|status| shows(&status))
            {
                return Ok(());
            }
            self.wait(time / 40)?;
        }
        Err(format!("it takes more than {time:?} until {what}"))
    }

    /// Writes more than a log may keep, while the workers of all other partitions are idle.
    fn write_to_one_partition(&mut self) -> RunResult {
        let partition = self.one_of(&Vec::from_iter(unused_partitions()));
        let written = self.ask(async move |client| {
            for _ in 0..(SEGMENTS_MAX + 1) * SEGMENT_BYTES / VALUE_BYTES {
                put(&client, partition, VALUE_BYTES as usize).await?;
            }
            Ok::<_, Error>(())
        })?;
        written.map_err(|error| format!("a write fails although all is well: {error}"))?;
        self.wait(SECOND)
    }

    /// Ends the run: restarts the removed nodes that were down, lets the clients end, and reads and checks
    /// everything.
    pub fn end(&mut self) -> RunResult {
        for node in Vec::from_iter(
            self.nodes
                .iter()
                .filter_map(|(id, node)| node.is_retired.then_some(*id)),
        ) {
            self.add_to_story(format!("{node} wakes up"));
            self.start(node);
            self.await_removed_node_exit(node)?;
        }
        // The last reads of the clients have a time limit, which assumes a fast network.
        self.distance = Duration::ZERO;
        self.converge()?;
        self.history.close();
        self.wait_until("the clients end", |world| {
            APPLICATIONS
                .iter()
                .all(|machine| !world.hosts[*machine].is_running())
        })?;
        self.write_to_one_partition()?;
        let history = self.history.clone();
        let layout = self.converged.1.clone();
        let placement = layout.placement();
        self.ask(async move |client| read_final_state(&client, &placement, &history).await)?;
        self.wait_until("every budget is back at zero", |world| {
            world
                .hosts
                .iter()
                .all(|host| host.machine.budgets_in_use().is_empty())
        })?;
        if let Some(nodes) = self.neighbour.clone() {
            let status =
                self.ask(async |_| Client::with_nodes(nodes, ClientOptions::default()).status().await)?;
            let mut replicas = status
                .iter()
                .flat_map(|status| status.nodes.iter().flatten())
                .flat_map(|node| &node.partitions);
            // Each epoch has one barrier, so any further entry is a client's write.
            if let Some(written) = replicas.find(|replica| replica.last.index.0 > replica.epoch.0) {
                return Err(format!(
                    "another cluster has executed writes to {}",
                    written.partition
                ));
            }
        }
        for node in self.members() {
            let problem = self.host(node).check_data().or_else(|| {
                let mut replicas = self.host(node).inspect().ok()?.partitions.into_iter();
                let kept =
                    replicas.find(|of| !layout.holds(node, of.partition) && of.last != EntryId::ZERO)?;
                Some(format!("its disk still has {}", kept.partition))
            });
            problem.map_or(Ok(()), |problem| Err(format!("{node}: {problem}")))?;
        }
        Ok(())
    }
}

/// Checks that the cluster has converged to these `members`, and returns its layout.
async fn check_converged(
    client: Client,
    members: Vec<(NodeId, SocketAddr)>,
    router: SocketAddr,
) -> anyhow::Result<Layout> {
    let layout = client.layout().await?;
    let listed = Vec::from_iter(layout.list().present().map(|(id, address)| (id, address.clone())));
    ensure!(
        listed == Vec::from_iter(members.iter().map(|(id, address)| (*id, (*address).into()))),
        "the list has {listed:?}"
    );
    let status = client.status().await?;
    for of in partitions(&status) {
        let partition = of.partition;
        let group = layout.members(of.partition);
        let holders = Vec::from_iter(
            (0..=u8::MAX)
                .zip(&of.replicas)
                .filter_map(|(id, replica)| replica.map(|_| NodeId(id))),
        );
        ensure!(
            group.moving.is_none() && holders == group.replicas,
            "{partition} is on {group}, and {holders:?} have it"
        );
        ensure!(of.leader.is_some(), "{partition} has no leader");
    }
    for hindered in client.hindrances().await {
        ensure!(
            hindered.waits.is_none() && hindered.stopped.is_none(),
            "{hindered:?}"
        );
    }
    let mut probes = JoinSet::new();
    for (node, address) in members {
        ensure!(!layout.is_leaving(node), "{node} is leaving");
        let held = partitions(&status).filter(|of| layout.holds(node, of.partition));
        let series = held.map(|of| {
            format!(
                "katakv_serving{{partition=\"{}\"}} {}",
                of.partition.0,
                u8::from(of.leader == Some(node))
            )
        });
        let probed = check_http_probes((address.ip(), HTTP_PORT).into(), series.collect());
        probes.spawn(async move { probed.await.context(node) });
    }
    get(router, "/readyz").await.context("the router")?;
    probes
        .join_all()
        .await
        .into_iter()
        .collect::<anyhow::Result<()>>()?;
    Ok(layout)
}

async fn check_http_probes(node: SocketAddr, serving: BTreeSet<String>) -> anyhow::Result<()> {
    let metrics = get(node, "/metrics").await?;
    let found = BTreeSet::from_iter(
        metrics
            .lines()
            .filter(|line| line.starts_with("katakv_serving{"))
            .map(str::to_owned),
    );
    ensure!(
        found == serving,
        "its metrics and `status` differ in {:?}",
        &found ^ &serving
    );
    let error = metrics
        .lines()
        .find_map(|line| line.strip_prefix("katakv_clock_error_seconds "));
    ensure!(
        error.unwrap_or_default().parse::<f64>()?.abs() < 1.0,
        "it takes its right clock for wrong by {error:?} s"
    );
    for path in ["/livez", "/readyz", "/stopz"] {
        get(node, path).await?;
    }
    Ok(())
}

/// Sends an HTTP GET request, and returns the body. Fails unless the status is 200.
pub async fn get(server: SocketAddr, path: &str) -> anyhow::Result<String> {
    let mut stream = TcpStream::connect(server).await?;
    let mut answer = String::new();
    stream
        .write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes())
        .await?;
    stream.read_to_string(&mut answer).await?;
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_default();
    ensure!(head.starts_with("HTTP/1.0 200"), "{path}: {}", body.trim());
    Ok(body.to_owned())
}
