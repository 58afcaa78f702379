//! How long a cluster needs until every replica serves again, when all nodes were killed.

use super::{Args, LocalCluster};
use crate::bench::systems::KataKv;
use crate::bench::{StoreClient, Write};
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_node::disk_space::directory_bytes;
use serde::Serialize;
use tokio::task::JoinSet;

/// How many writes are in flight, and how large a value is.
const CLIENTS: u64 = 16;
const VALUE_BYTES: usize = 64 << 10;
const VALUES_PER_MIB: u64 = (1 << 20) / VALUE_BYTES as u64;

#[derive(Debug, Serialize)]
struct Restart {
    /// How much was written since the first start.
    written_mib: u32,
    /// The size of the first node's log. `store_mib` is the size of its store.
    log_mib: u64,
    store_mib: u64,
    seconds: f64,
}

pub(super) async fn run(args: &Args) -> Result<Code, CliError> {
    let mut cluster = LocalCluster::start_one(args).await?;
    let mut restarts = Vec::new();
    let mut written_mib = 0;
    let mut totals = args.restart.clone();
    totals.sort_unstable();
    for total_mib in totals {
        print::note(format_args!("writing {total_mib} MiB"));
        let client = KataKv::new(cluster.layout.client(), args.level.into(), args.read);
        write(&client, written_mib, total_mib).await?;
        written_mib = total_mib;
        // Kill the nodes first, so that their files do not change while they are measured.
        cluster.children.kill();
        let mib = |part| directory_bytes(&cluster.layout.node_data(0).join(part)) >> 20;
        let log_mib = mib("wal");
        let store_mib = mib("store");
        restarts.push(Restart {
            written_mib,
            log_mib,
            store_mib,
            seconds: cluster.kill_and_restart().await?.as_secs_f64(),
        });
    }
    cluster.children.stop().await;
    if args.json {
        print::result(serde_json::to_string_pretty(&restarts).map_err(CliError::failed)?)?;
        return Ok(Code::Ok);
    }
    print::result("written MiB  log MiB  store MiB  seconds until every replica serves again")?;
    for of in restarts {
        let written = of.written_mib;
        let log = of.log_mib;
        let store = of.store_mib;
        print::result(format!("{written:>11} {log:>8} {store:>10}  {:.2}", of.seconds))?;
    }
    Ok(Code::Ok)
}

/// Writes the values that bring the total from `from_mib` to `to_mib`, each under its own key.
async fn write(client: &KataKv, from_mib: u32, to_mib: u32) -> Result<(), CliError> {
    let numbers = u64::from(from_mib) * VALUES_PER_MIB..u64::from(to_mib) * VALUES_PER_MIB;
    let mut writing = JoinSet::new();
    for first in 0..CLIENTS {
        let mut client = client.clone();
        let numbers = numbers.clone();
        writing.spawn(async move {
            let mut value = vec![0; VALUE_BYTES];
            for number in numbers.skip(first as usize).step_by(CLIENTS as usize) {
                rand::fill(&mut value[..]);
                client
                    .write(Write::Put, format!("restart/{number}").as_bytes(), &value)
                    .await?;
            }
            Ok::<(), String>(())
        });
    }
    writing
        .join_all()
        .await
        .into_iter()
        .collect::<Result<(), String>>()
        .map_err(CliError::failed)
}
