//! Failovers of three real processes. One failover: write, `kill -9` the leader, write again, read that write
//! from a follower, restart the old leader and read from it, too.

use super::{HANG_TIMEOUT, Processes, node_ids, runtime};
use anyhow::{Context, ensure};
use katakv_client::client::{Client, ClientOptions, Error, ReadPreference, WriteResponse};
use katakv_core::{AckLevel, NodeId, Partition};
use katakv_server::server::CHECKPOINT_BYTES;
use katakv_validate::{Report, validate};
use katakv_wire::session::Session;
use std::path::Path;
use std::time::Instant;

const KEY: &str = "failover";

/// Kills the leader `kills` times and calls `on_step` with each step. Returns for each kill how many
/// milliseconds passed until the next write was acknowledged, and the validation of what the nodes have
/// recorded.
pub fn run(
    data_dir: &Path,
    kills: usize,
    mut on_step: impl FnMut(&str),
) -> anyhow::Result<(Vec<u64>, Report)> {
    let runtime = runtime()?;
    let mut processes = Processes::start(data_dir, CHECKPOINT_BYTES)?;
    let unavailable_ms = runtime.block_on(async {
        let mut session = Session::default();
        let mut unavailable_ms = Vec::new();
        for round in 0..kills {
            unavailable_ms.push(fail_over(&mut processes, &mut session, round, &mut on_step).await?);
        }
        anyhow::Ok(unavailable_ms)
    })?;
    processes.stop()?;
    let report = validate(&processes.event_log_dir()).context("the recording is not valid")?;
    Ok((unavailable_ms, report))
}

async fn fail_over(
    processes: &mut Processes,
    session: &mut Session,
    round: usize,
    on_step: &mut impl FnMut(&str),
) -> anyhow::Result<u64> {
    let partition = Partition::of_key(KEY.as_bytes());
    let client = processes.client(ClientOptions::default());
    let before = write(&client, session, KEY, &format!("before {round}")).await?;
    let old_leader = before.node;
    on_step(&format!(
        "{old_leader} leads {partition} and acknowledged {} at quorum",
        before.at
    ));

    processes.nodes.kill(old_leader);
    let killed = Instant::now();
    let value = format!("after {round}");
    let after = write(&client, session, KEY, &value).await?;
    let unavailable_ms = killed.elapsed().as_millis() as u64;
    ensure!(
        after.at.epoch > before.at.epoch,
        "{} follows {} in the same epoch",
        after.at,
        before.at
    );
    on_step(&format!(
        "kill -9 {old_leader}: {} acknowledged {} after {unavailable_ms} ms",
        after.node, after.at
    ));

    let follower = node_ids().rfind(|id| ![old_leader, after.node].contains(id));
    let follower = follower.context("three nodes without two")?;
    read_from(processes, session, follower, &value).await?;
    on_step(&format!(
        "{follower}, a follower, returned that write to the session"
    ));

    processes.restart(old_leader)?;
    read_from(processes, session, old_leader, &value).await?;
    on_step(&format!("{old_leader} restarted, and returned it, too"));
    Ok(unavailable_ms)
}

/// Writes `value`, and retries until the write is acknowledged, even after an unknown outcome.
pub async fn write(
    client: &Client,
    session: &mut Session,
    key: &str,
    value: &str,
) -> anyhow::Result<WriteResponse> {
    let started = Instant::now();
    loop {
        match client.put(session, key, value, AckLevel::Quorum).await {
            Ok(written) => return Ok(written),
            Err(Error::OutcomeUnknown { .. } | Error::Unavailable { .. })
                if started.elapsed() < HANG_TIMEOUT => {}
            Err(error) => return Err(error).context("no write was acknowledged"),
        }
    }
}

/// Repeats a session read until `node` itself answers it, since the node may have to start and catch up
/// first.
async fn read_from(
    processes: &Processes,
    session: &mut Session,
    node: NodeId,
    value: &str,
) -> anyhow::Result<()> {
    let client = processes.client(ClientOptions {
        prefer: ReadPreference::Node(node),
        catch_up_timeout: HANG_TIMEOUT / 3,
        ..ClientOptions::default()
    });
    let started = Instant::now();
    loop {
        let read = client.get(session, KEY).await;
        if let Ok(got) = &read {
            let found = got.value.as_deref();
            ensure!(
                found == Some(value.as_bytes()),
                "a read at {}: expected {value}, got {}",
                got.node,
                got.value
                    .as_ref()
                    .map_or("no value".to_owned(), ToString::to_string)
            );
            if got.node == node {
                return Ok(());
            }
        }
        ensure!(
            started.elapsed() < HANG_TIMEOUT,
            "{node} does not answer the session: {}",
            read.map_or_else(
                |error| error.to_string(),
                |got| format!("{} answers in its place", got.node)
            )
        );
    }
}
