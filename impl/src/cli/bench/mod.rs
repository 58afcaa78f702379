//! `bench`: measures a cluster under load, and other stores beside it. `restart.rs` measures how long a start
//! takes, and `pairs.rs` the cost of many key-value pairs. `local.rs` starts the nodes.

mod args;
mod local;
mod pairs;
mod restart;

pub(crate) use args::Args;

use super::exit::{CliError, Code};
use super::print;
use super::process::shutdown;
use crate::bench::systems::{KataKv, ReadKind};
use crate::bench::{Report, StoreClient, Workload, Write, charts, measure, preload_keys, ratios};
use args::OtherStore;
use katakv_client::client::Client;
use katakv_wire::session::Session;
use local::{LocalCluster, TemporaryDir};
use std::path::Path;
use std::time::{Duration, Instant};

/// How long the servers may take to start.
const START_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) async fn run(args: Args) -> Result<Code, CliError> {
    let stop = shutdown::requested(false)?;
    // The future owns the servers that it starts: they stop when it is dropped.
    tokio::select! {
        ended = run_until_end(&args) => ended,
        () = stop => Err(CliError::failed("stopped before the end; nothing was measured")),
    }
}

async fn run_until_end(args: &Args) -> Result<Code, CliError> {
    if args.reads == 0 && matches!(args.read, ReadKind::Stale | ReadKind::Scan) {
        return Err(CliError::usage(
            "--read has no effect without reads. Add `--reads 100`",
        ));
    }
    if !args.restart.is_empty() {
        return restart::run(args).await;
    }
    if let Some(pairs) = args.pairs {
        return pairs::run(args, pairs).await;
    }
    let mut rounds = Vec::new();
    for round in 1..=args.rounds {
        if args.rounds > 1 {
            print::note(format_args!("round {round} of {}", args.rounds));
        }
        rounds.push(run_all(args).await?);
    }
    let reports = rounds.concat();
    match args.json {
        true => print::result(serde_json::to_string_pretty(&reports).map_err(CliError::failed)?)?,
        false => print::result(Report::table(&reports).trim_end())?,
    };
    if !args.json && !args.against.is_empty() {
        print::result(format!("\n{}", ratios::table(&rounds).trim_end()))?;
    }
    if args.charts {
        print::result(charts::render(&reports))?;
    }
    let failures = reports.iter().filter_map(|report| {
        let failure = report.failure.as_ref()?;
        Some(format!(
            "{}, {} clients: {failure}",
            report.system, report.clients
        ))
    });
    let failures: Vec<String> = failures.collect();
    match failures.is_empty() {
        true => Ok(Code::Ok),
        false => Err(CliError::failed(format!(
            "operations failed: {}",
            failures.join("; ")
        ))),
    }
}

async fn run_all(args: &Args) -> Result<Vec<Report>, CliError> {
    if !args.local && args.against.is_empty() {
        // Make one write first, to fail at once on wrong options or a cluster that takes no writes. Later,
        // errors are taken to mean that the servers are not ready yet.
        let client = args.target.client(None)?;
        client
            .put(&mut Session::default(), "bench/ready", "yes", args.level.into())
            .await?;
        return bench_katakv(args, &args.workloads(), || args.target.client(None)).await;
    }
    let mut reports = Vec::new();
    let mut workloads = args.workloads();
    for nodes in &args.nodes {
        reports.extend(bench_local(args, *nodes, &workloads).await?);
        workloads.truncate(1);
    }
    for store in &args.against {
        let dir = TemporaryDir::create(&args.data)?;
        reports.extend(bench_other(args, *store, dir.path()).await?);
    }
    Ok(reports)
}

/// Measures nodes that are started for the run.
async fn bench_local(args: &Args, nodes: u8, workloads: &[Workload]) -> Result<Vec<Report>, CliError> {
    let mut cluster = LocalCluster::start(args, nodes).await?;
    let reports = bench_katakv(args, workloads, || Ok(cluster.layout.client())).await;
    cluster.children.stop().await;
    let with_nodes = |report| Report {
        nodes: Some(nodes),
        ..report
    };
    Ok(reports?.into_iter().map(with_nodes).collect())
}

async fn bench_katakv(
    args: &Args,
    workloads: &[Workload],
    client: impl Fn() -> Result<Client, CliError>,
) -> Result<Vec<Report>, CliError> {
    let level = args.level.into();
    let connect = async |_| match client() {
        Ok(client) => Ok(KataKv::new(client, level, args.read)),
        Err(error) => Err(error.message),
    };
    run_loads(args, workloads, &format!("katakv, level {level}"), 1, connect).await
}

#[cfg(feature = "against")]
async fn bench_other(args: &Args, store: OtherStore, dir: &Path) -> Result<Vec<Report>, CliError> {
    use crate::bench::Servers;
    use crate::bench::systems::{Etcd, Redis};
    match store {
        OtherStore::Etcd => {
            let servers = Servers::etcd(dir).map_err(CliError::failed)?;
            let connect_to_leader = async |_| {
                for member in servers.addresses() {
                    let mut client = Etcd::connect(format!("http://{member}"), args.read).await?;
                    if client.is_leader().await? {
                        return Ok(client);
                    }
                }
                Err("etcd has no leader".to_owned())
            };
            // Of the configurations that were measured, etcd takes the most puts over one connection to its leader.
            let leader = connect_all(1, connect_to_leader).await?.remove(0);
            run_loads(args, &args.workloads(), "etcd", 1, async |_| Ok(leader.clone())).await
        }
        OtherStore::Redis if args.read == ReadKind::Scan => Err(CliError::usage(
            "Redis cannot scan a prefix without reading all keys. Use `--against etcd`",
        )),
        OtherStore::Redis => {
            let servers = Servers::redis(dir).map_err(CliError::failed)?;
            let address = format!("redis://{}", servers.addresses()[0]);
            let alone = async |_| Redis::connect(&address, 0).await;
            let mut reports =
                run_loads(args, &args.workloads(), "redis, log always synced", 1, alone).await?;
            let with_copy = async |_| Redis::connect(&address, 1).await;
            reports.extend(
                run_loads(
                    args,
                    &args.workloads(),
                    "redis, the same, WAIT 1",
                    usize::MAX,
                    with_copy,
                )
                .await?,
            );
            Ok(reports)
        }
    }
}

#[cfg(not(feature = "against"))]
async fn bench_other(_: &Args, _: OtherStore, _: &Path) -> Result<Vec<Report>, CliError> {
    Err(CliError::usage(
        "this build has no clients for other stores: build with `--release -p katakv --features against`",
    ))
}

/// Runs every workload. With `--shared`, only the first `own_connections` clients connect, and the others share
/// their connections.
async fn run_loads<C: StoreClient>(
    args: &Args,
    workloads: &[Workload],
    system: &str,
    own_connections: usize,
    connect: impl AsyncFn(usize) -> Result<C, String>,
) -> Result<Vec<Report>, CliError> {
    let system = format!("{system}{}", args.system_name_suffix());
    let mut reports = Vec::new();
    for load in workloads.iter().copied() {
        let count = match args.shared {
            true => load.clients.min(own_connections),
            false => load.clients,
        };
        let connected = connect_all(count, &connect).await?;
        if load.reads_percent > 0 {
            print::note(format_args!("{system}: writing {} keys", load.keys));
            let filled = preload_keys(load, &connected).await;
            filled.map_err(|error| CliError::failed(format!("cannot write the keys: {error}")))?;
        }
        let clients = connected.iter().cycle().take(load.clients).cloned().collect();
        let seconds = (load.warm_up + load.measured).as_secs();
        print::note(format_args!(
            "{system}: {} clients, {} bytes, {} keys, {seconds} s",
            load.clients, load.value_bytes, load.keys
        ));
        reports.push(Report::of(system.clone(), load, measure(load, clients).await));
    }
    Ok(reports)
}

/// Connects the clients. Waits until the servers have started and take writes.
async fn connect_all<C: StoreClient>(
    count: usize,
    connect: impl AsyncFn(usize) -> Result<C, String>,
) -> Result<Vec<C>, CliError> {
    let started = Instant::now();
    let mut clients = Vec::new();
    while clients.len() < count {
        let client = match connect(clients.len()).await {
            Ok(mut client) => client
                .write(Write::Put, b"bench/ready", b"yes")
                .await
                .map(|()| client),
            Err(error) => Err(error),
        };
        match client {
            Ok(client) => clients.push(client),
            Err(error) if started.elapsed() > START_TIMEOUT => {
                return Err(CliError::failed(format!("the servers take no writes: {error}")));
            }
            Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
        }
    }
    Ok(clients)
}
