//! Outages whose fault stays. They check the guarantees of `specs/running/health.md` by what clients see
//! during the fault:
//!
//! 1. With one faulty replica, reads and quorum writes succeed again in time.
//! 2. If that replica can still vote and log, they do so again after a second fault.
//! 3. When all faults have ended, every replica serves again, without an operator.
//!
//! The guaranteed time begins when a request first meets the fault. For a hanging flush, that is when the
//! memtable is full, or after 10 s. For slow syncs of the leader, it is after seven of them. A split vote
//! adds one election timeout, and the restart of a needed replica adds three. Raising `timing.heartbeat_ms`
//! adds 24 heartbeats.

use super::inject::{BULK_BYTES, UNTIL_HEALED};
use super::probe::{Pending, RECOVERY_MAX, finish};
use super::{Injector, Load, Outage, Work};
use crate::cluster::Cluster;
use crate::cluster::process::{self, Target};
use crate::operations::convergence::get;
use crate::plan::{Fault, FaultKind, Settings};
use crate::workload::{encode, read_lines};
use anyhow::{Context, anyhow, ensure};
use katakv_client::client::Session;
use katakv_core::{AckLevel, EntryId, NodeId, Op, Reply, RequestBody, Transaction};
use katakv_machines::{STEP, TcpStream};
use katakv_server::server::Reads;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncWriteExt, BufReader};

/// The fixed part of the guaranteed time. One and a half times the longest election timeout is added to it.
const GUARANTEED_TIME_BASE: Duration = Duration::from_secs(3);
/// A request counts as served only within this time. A client may first wait for a node that does not answer.
const REQUEST_LATENCY_MAX: Duration = Duration::from_millis(1500);
/// For how long all requests must be served in a row.
const STEADY_SERVICE_TIME: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(100);
/// Within this time, probes and metrics must show a fault that clients have met.
const SHOWN_WITHIN: Duration = Duration::from_secs(5);
/// How many of a slow voter's syncs an election and a transfer may wait for. The next constant says the same
/// for one request.
const SYNCS_PER_FAILOVER: u32 = 8;
const SYNCS_PER_REQUEST: u32 = 4;

/// What the probe asks for. A node may notice a fault by one kind of request and not by the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Requests {
    Reads,
    Writes,
    Both,
}

impl Requests {
    fn name(self) -> &'static str {
        match self {
            Requests::Reads => "reads",
            Requests::Writes => "writes",
            Requests::Both => "reads or writes",
        }
    }
}

/// From when on requests must be served, and how long each may take.
#[derive(Clone, Copy)]
struct Guarantee {
    from: Duration,
    prompt: Duration,
}

impl Guarantee {
    /// The guarantee for a fault that begins now. `sync` is how long each sync of the majority takes.
    fn from_now(cluster: &Cluster<'_>, sync: Duration) -> Guarantee {
        let election = cluster.plan.settings.timing().election_max * 3 / 2;
        Guarantee {
            from: cluster.now + election + GUARANTEED_TIME_BASE + SYNCS_PER_FAILOVER * sync,
            prompt: REQUEST_LATENCY_MAX + SYNCS_PER_REQUEST * sync,
        }
    }
}

impl Outage {
    pub(super) fn can_last(self) -> bool {
        // Any other work needs a fault of a second node.
        let suits_work = matches!(
            self.work,
            Work::Flush
                | Work::Checkpoint
                | Work::Rotation
                | Work::CatchUp
                | Work::SnapshotTransfer
                | Work::Idleness
        );
        // The web applications would not connect again.
        let loses_clients = (self.kind, self.load) == (FaultKind::DeadConnections, Load::Cookies);
        let is_checked = self.kind.is_masked() || self.kind == FaultKind::ReadErrors;
        is_checked && suits_work && !self.load.follows_trace() && !loses_clients
    }

    /// Whether the nodes write event logs. A node that does so exits where another node would halt a replica.
    pub(crate) fn writes_event_logs(self, seed: u32) -> bool {
        self.timeouts.is_none() || !self.kind.fails_reads() && seed.is_multiple_of(2)
    }

    /// The settings of the servers, if the outage lasts.
    pub(super) fn settings(self, seed: u32) -> Option<Settings> {
        let mut settings = Settings {
            timeouts: self.timeouts?,
            records: self.writes_event_logs(seed),
            ..Settings::shipped()
        };
        // As on a large disk, the scrub of an idle cluster comes too late to help.
        if self.work == Work::Idleness && self.kind != FaultKind::DamagedTable {
            settings.scrub.interval_ms = u32::MAX;
        }
        settings.redis.split_transactions = true;
        // The random Redis clients demand one order of all commands.
        if self.load != Load::Pipelines {
            settings.redis.reads = Reads::Session;
            settings.redis.split_pipelines = true;
        }
        Some(settings)
    }
}

impl Injector {
    /// Begins the fault of `round`, and waits until clients are served in spite of it.
    pub fn inject_lasting(&mut self, cluster: &mut Cluster<'_>, round: u32) -> anyhow::Result<()> {
        self.pass_leadership_around(cluster)?;
        self.inject(cluster, round)?;
        let fault = last_fault(cluster);
        let mut guarantee = Guarantee::from_now(cluster, Duration::ZERO);
        if !fault.kind.is_masked() {
            guarantee.from += fault.ends - fault.begins;
        }
        let first = if round == 0 {
            Requests::Reads
        } else {
            Requests::Writes
        };
        self.await_service(cluster, first, guarantee)?;
        // The other kind of request may be the first to meet the fault.
        if fault.kind.is_lasting_disk_fault() {
            guarantee = Guarantee::from_now(cluster, Duration::ZERO);
        }
        self.await_service(cluster, Requests::Both, guarantee)?;
        self.await_report(cluster, &fault)
    }

    /// If the faulty replica can still vote and log, makes the majority depend on it. Depending on the round,
    /// the leader dies, the other follower dies, or the leader gets the same fault.
    pub fn add_second_fault(&mut self, cluster: &mut Cluster<'_>, round: u32) -> anyhow::Result<()> {
        use FaultKind::{CrawlingSyncs, DamagedTable, FullDisk, Kill, SlowDisk, UnreadableTable, WrongClock};
        let first = last_fault(cluster);
        if !matches!(
            first.kind,
            CrawlingSyncs | DamagedTable | FullDisk | SlowDisk | UnreadableTable | WrongClock
        ) {
            return Ok(());
        }
        let leader = finish(cluster, self.probe.write(0, AckLevel::Quorum))?;
        let mut healthy = Vec::from_iter(self.replicas.into_iter().filter(|node| *node != first.machine));
        healthy.sort_by_key(|node| *node != leader);
        let kind = if round == 2 { first.kind } else { Kill };
        cluster.add_fault(Fault {
            severity: first.severity,
            ..self.fault(kind, healthy[round as usize % 2], UNTIL_HEALED)
        });
        let sync = if first.kind == SlowDisk {
            first.latency_max()
        } else {
            first.sync_latency()
        };
        // A leader refuses writes if its only follower is short of space.
        let requests = if first.kind == FullDisk {
            Requests::Reads
        } else {
            Requests::Both
        };
        self.await_service(cluster, requests, Guarantee::from_now(cluster, sync))
            .context("after the second fault")
    }

    /// Ends all faults. Every replica must then answer with the latest write, and every node must be ready
    /// and safe to stop.
    pub fn await_full_recovery(&mut self, cluster: &mut Cluster<'_>) -> anyhow::Result<()> {
        self.heal(cluster)?;
        let key = self.probe.key("hot", 0);
        let latest = self.probe.begin({
            let key = key.clone();
            async move |client, _| Ok(client.get_linearizable(&mut Session::default(), key).await?.at)
        });
        let seen: EntryId = finish(cluster, latest)?;
        for node in self.replicas {
            let address = process::http_address(&cluster.hosts[node].machine);
            let is_whole = |cluster: &mut Cluster<'_>| {
                let key = key.clone();
                let reply = finish(cluster, self.probe.ask(node, RequestBody::Read { key, seen }))?;
                ensure!(
                    matches!(reply, Reply::Value { .. }),
                    "a read of {seen} gets “{reply}”"
                );
                let probes = self.probe.begin(async move |_, _| {
                    get(address, "/readyz").await?;
                    get(address, "/stopz").await
                });
                finish(cluster, probes).map(drop)
            };
            retry_within(cluster, RECOVERY_MAX, is_whole)
                .with_context(|| format!("n{node} does not recover"))?;
        }
        Ok(())
    }

    /// Lets each replica lead once, as in a cluster that has been through a rolling restart.
    fn pass_leadership_around(&mut self, cluster: &mut Cluster<'_>) -> anyhow::Result<()> {
        let partition = self.probe.partition;
        for node in self.replicas.into_iter().rev() {
            let client = Target::Nodes(cluster.nodes.clone()).client();
            let transfer =
                async move |_, _| Ok(client.transfer_leadership(partition, NodeId(node as u8)).await?);
            finish(cluster, self.probe.begin(transfer)).context("a whole cluster refuses a transfer")?;
        }
        Ok(())
    }

    /// Sends `requests` again and again, until they have been served for a while. Fails if one is not served although the
    /// guaranteed time has come.
    fn await_service(
        &mut self,
        cluster: &mut Cluster<'_>,
        requests: Requests,
        guarantee: Guarantee,
    ) -> anyhow::Result<()> {
        let mut served_since = None;
        while served_since.is_none_or(|since| cluster.now < since + STEADY_SERVICE_TIME)
            || !is_last_fault_lasting_or_over(cluster)
        {
            let began = cluster.now;
            let is_guaranteed = began >= guarantee.from;
            // Give up a request that still waits at the guaranteed time, so that it cannot delay that time.
            let wait = if is_guaranteed {
                guarantee.prompt
            } else {
                guarantee.prompt.min(guarantee.from - began)
            };
            let mut pending = self.send(cluster, requests);
            cluster.run_until(wait, || !pending.is_empty())?;
            match pending
                .try_recv()
                .unwrap_or_else(|_| Err(anyhow!("no answer within {wait:?}")))
            {
                Ok(()) => served_since = served_since.or(Some(began)),
                Err(error) if is_guaranteed => {
                    return Err(error.context(format!(
                        "a majority can serve, but {} fail at {began:.2?}, and must succeed from {:.2?} on",
                        requests.name(),
                        guarantee.from
                    )));
                }
                Err(_) => served_since = None,
            }
            cluster.run_until(PAUSE, || false)?;
        }
        Ok(())
    }

    /// Begins requests of a Rust client and of a Redis client. They use new keys, so that no cache can answer
    /// them.
    fn send(&mut self, cluster: &Cluster<'_>, requests: Requests) -> Pending<()> {
        let number = (cluster.now.as_millis() / STEP.as_millis()) as u32;
        let [new, unknown, of_redis] = ["new", "unknown", "redis"].map(|name| self.probe.key(name, number));
        let [count, bulk] = ["count", "bulk"].map(|name| self.probe.key(name, 0));
        let ops = vec![
            Op::Increment {
                key: new.clone(),
                by: 1,
            },
            Op::Delete { key: new },
            Op::Increment { key: count, by: 1 },
            // These values fill the memtable of a node whose flush hangs.
            Op::Put {
                key: bulk,
                value: vec![0; BULK_BYTES / 2].into(),
            },
        ];
        let commands: &[_] = match requests {
            Requests::Reads => &[("GET", "$-1")],
            Requests::Writes => &[("DEL", ":0")],
            Requests::Both => &[("GET", "$-1"), ("DEL", ":0")],
        };
        let of_redis = String::from_utf8_lossy(&of_redis).into_owned();
        let router = process::redis_address(&cluster.hosts[cluster.plan.nodes].machine);
        self.probe.begin(async move |client, _| {
            let reads = async {
                if requests != Requests::Writes {
                    let session = &mut Session::default();
                    client.get_linearizable(session, unknown.clone()).await?;
                    client.get(session, unknown).await?;
                }
                Ok(())
            };
            let writes = async {
                if requests != Requests::Reads {
                    let transaction = Transaction {
                        conditions: Vec::new(),
                        ops,
                    };
                    client
                        .transact(&mut Session::default(), transaction, AckLevel::Quorum)
                        .await?;
                }
                Ok(())
            };
            tokio::try_join!(reads, writes, ask_redis(router, &of_redis, commands)).map(drop)
        })
    }

    /// Fails unless the probes and metrics of a node show a fault that keeps it from serving.
    fn await_report(&mut self, cluster: &mut Cluster<'_>, fault: &Fault) -> anyhow::Result<()> {
        if !matches!(
            fault.kind,
            FaultKind::UnreadableTable | FaultKind::CrawlingSyncs | FaultKind::FullDisk
        ) {
            return Ok(());
        }
        let address = process::http_address(&cluster.hosts[fault.machine].machine);
        let is_shown = |cluster: &mut Cluster<'_>| {
            // A slow disk shows only while it is written to.
            drop(self.probe.write(0, AckLevel::Quorum));
            let asked = self.probe.begin(async move |_, _| {
                ensure!(
                    get(address, "/readyz").await.is_err(),
                    "/readyz says that it is ready"
                );
                // A node that has exited has no metrics.
                let metrics = get(address, "/metrics").await.unwrap_or_default();
                ensure!(
                    !metrics.contains("katakv_failure_tolerance 1"),
                    "the metrics tolerate another failure"
                );
                Ok(())
            });
            finish(cluster, asked)
        };
        retry_within(cluster, SHOWN_WITHIN, is_shown)
            .with_context(|| format!("n{} hides its fault", fault.machine))
    }
}

fn last_fault(cluster: &Cluster<'_>) -> Fault {
    cluster.plan.faults.last().expect("a fault was injected").clone()
}

/// Whether the latest fault is a lasting one, or is a transient one that has ended.
fn is_last_fault_lasting_or_over(cluster: &Cluster<'_>) -> bool {
    let fault = last_fault(cluster);
    fault.kind.is_masked() || cluster.now >= fault.ends
}

/// Repeats `check` until it succeeds, and returns its last error if it does not within `time`.
fn retry_within(
    cluster: &mut Cluster<'_>,
    time: Duration,
    mut check: impl FnMut(&mut Cluster<'_>) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let deadline = cluster.now + time;
    loop {
        let checked = check(cluster);
        if checked.is_ok() || cluster.now >= deadline {
            return checked;
        }
        cluster.run_until(2 * PAUSE, || false)?;
    }
}

/// Sends a pipeline of commands on `key`, each with the reply that it must get.
async fn ask_redis(server: SocketAddr, key: &str, commands: &[(&str, &str)]) -> anyhow::Result<()> {
    let mut connection = BufReader::new(TcpStream::connect(server).await?);
    let pipeline = Vec::from_iter(
        commands
            .iter()
            .map(|(name, _)| vec![(*name).to_owned(), key.to_owned()]),
    );
    connection.write_all(encode(&pipeline).as_bytes()).await?;
    for (name, expected) in commands {
        let reply = read_lines(&mut connection).await.unwrap_or_default();
        ensure!(reply == [*expected], "Redis's {name} gets “{}”", reply.join(" "));
    }
    Ok(())
}
