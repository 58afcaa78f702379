//! Measures a cluster with many small key-value pairs: its memory, and the duration of a restart and of a
//! rebuild.

use super::{Args, LocalCluster};
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_client::client::{Client, Error};
use katakv_core::{AckLevel, Op, PARTITIONS, Partition, Transaction};
use katakv_node::disk_space::directory_bytes;
use katakv_node::driver::Driver;
use katakv_server::server::ServerConfig;
use katakv_wire::session::Session;
use serde::Serialize;
use std::mem;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// How many pairs one transaction writes.
const PAIRS_PER_TRANSACTION: usize = 64;

/// How many transactions are in flight.
const WRITERS: usize = 32;
const KEY_BYTES: usize = 12;
const VALUE_BYTES: usize = 100;

/// A store whose size has not changed for this long has finished its compactions.
const COMPACTION_QUIET_PERIOD: Duration = Duration::from_secs(2);

#[derive(Debug, Serialize)]
struct Pairs {
    pairs: u64,
    written_per_second: f64,
    /// The highest memory use of a node while the pairs were written.
    memory_mib: u64,
    /// The time from `kill -9` of all nodes until every replica serves again.
    restart_seconds: f64,
    /// The time from the start of a node without data until it is a voter in all its partitions.
    rebuild_seconds: f64,
    /// The rate of the rebuild, counting the keys and values that the node holds.
    rebuild_mb_per_second: f64,
}

pub(super) async fn run(args: &Args, pairs: u64) -> Result<Code, CliError> {
    let mut cluster = LocalCluster::start_one(args).await?;
    print::note(format_args!("writing {pairs} pairs"));
    let began = Instant::now();
    write(&cluster.layout.client(), pairs, args.level.into()).await?;
    let written_per_second = pairs as f64 / began.elapsed().as_secs_f64();
    let memory_mib = cluster.children.memory_peak_mib()?;
    let restart_seconds = cluster.kill_and_restart().await?.as_secs_f64();
    print::note("waiting for compactions");
    wait_for_compactions(&cluster).await;
    print::note("rebuilding a node");
    let config = cluster.layout.server_config(0);
    let took = rebuild(&mut cluster, &config).await?;
    let partitions = Partition::all()
        .filter(|partition| config.holds(*partition))
        .count();
    cluster.children.stop().await;
    let bytes = pairs as f64 * ((KEY_BYTES + VALUE_BYTES) * partitions) as f64 / f64::from(PARTITIONS);
    let measured = Pairs {
        pairs,
        written_per_second,
        memory_mib,
        restart_seconds,
        rebuild_seconds: took.as_secs_f64(),
        rebuild_mb_per_second: bytes / 1e6 / took.as_secs_f64(),
    };
    print::result(match args.json {
        true => serde_json::to_string_pretty(&measured).map_err(CliError::failed)?,
        false => format!(
            "written               {written_per_second:.0} pairs a second\n\
             memory of a node      {memory_mib} MiB at most\n\
             restart after kill -9 {restart_seconds:.1} s\n\
             rebuild of a node     {:.1} s, {:.0} MB of pairs a second",
            measured.rebuild_seconds, measured.rebuild_mb_per_second
        ),
    })?;
    Ok(Code::Ok)
}

/// Writes random values under different keys, which come in no order.
async fn write(client: &Client, pairs: u64, level: AckLevel) -> Result<(), Error> {
    let mut writers = JoinSet::new();
    for first in 0..WRITERS as u64 {
        let client = client.clone();
        writers.spawn(async move {
            let mut session = Session::default();
            let mut transactions: [Transaction; PARTITIONS as usize] = Default::default();
            for op in (first..pairs).step_by(WRITERS).map(put) {
                let transaction = &mut transactions[usize::from(Partition::of_key(op.key()).0)];
                transaction.ops.push(op);
                if transaction.ops.len() == PAIRS_PER_TRANSACTION {
                    client
                        .transact(&mut session, mem::take(transaction), level)
                        .await?;
                }
            }
            for rest in transactions.into_iter().filter(|rest| !rest.ops.is_empty()) {
                client.transact(&mut session, rest, level).await?;
            }
            Ok(())
        });
    }
    writers.join_all().await.into_iter().collect()
}

fn put(number: u64) -> Op {
    // The factor is odd, so no two numbers get the same key.
    let scattered = number.wrapping_mul(0x9e37_79b9_7f4b) % (1 << (4 * KEY_BYTES));
    let mut value = [0; VALUE_BYTES];
    rand::fill(&mut value[..]);
    Op::Put {
        key: format!("{scattered:0KEY_BYTES$x}").into(),
        value: (&value).into(),
    }
}

/// Waits until the size of the nodes' data stops changing. All nodes share this machine, so the other nodes'
/// compactions would slow down the rebuild.
async fn wait_for_compactions(cluster: &LocalCluster<'_>) {
    let mut before = None;
    loop {
        let bytes = Some(directory_bytes(&cluster.layout.data));
        if mem::replace(&mut before, bytes) == bytes {
            return;
        }
        tokio::time::sleep(COMPACTION_QUIET_PERIOD).await;
    }
}

/// Rebuilds a node from an empty directory, and returns how long it takes to get its data back.
async fn rebuild(cluster: &mut LocalCluster<'_>, config: &ServerConfig) -> Result<Duration, CliError> {
    let lose_data = || {
        Driver::rebuild(&config.data, config.driver(), 1)
            .map(drop)
            .map_err(CliError::failed)
    };
    cluster.children.restart(config.id.0.into(), lose_data)?;
    let began = Instant::now();
    cluster.wait_for_replicas().await?;
    Ok(began.elapsed())
}
