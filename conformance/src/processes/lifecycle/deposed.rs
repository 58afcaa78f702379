//! Tests a deposed leader. A write that it acknowledged alone may be lost, and every node must then say so. A
//! write that it acknowledges late must not be lost.

use super::{WRITES, join_writers, start_writers, wait_until_caught_up, with_long_timeout};
use crate::processes::failover::write;
use crate::processes::{Processes, node_ids};
use anyhow::{Context, bail, ensure};
use katakv_client::client::{Client, ClientOptions, Error, ReadPreference};
use katakv_core::{AckLevel, EntryId, Fate, NodeId, Partition, REPLICAS};
use katakv_model_process::text::joined;
use katakv_wire::session::Session;
use std::time::Duration;

const KEY: &str = "deposed";

/// Longer than an event takes to get into the event log.
const RECORDING_DELAY: Duration = Duration::from_millis(200);

/// Longer than an election takes.
const ELECTION_DELAY: Duration = Duration::from_secs(1);

/// How often to try a write at a lone leader. A leader that hears no follower steps down, perhaps before it
/// gets the write.
const ATTEMPTS: usize = 20;

/// A leader acknowledges a write while the others are down, and is killed. Then every node must report the
/// write as lost, and the old leader must have it in quarantine. Returns its entry.
pub async fn lone_leader(processes: &mut Processes) -> anyhow::Result<EntryId> {
    let partition = Partition::of_key(KEY.as_bytes());
    let mut session = Session::default();
    let (leader, at) = write_to_lone_leader(processes, &mut session).await?;
    tokio::time::sleep(RECORDING_DELAY).await;
    processes.nodes.kill(leader);
    for node in other_nodes(leader) {
        processes.restart(node)?;
    }
    let client = processes.client(with_long_timeout(ReadPreference::Follower));
    let after = write(&client, &mut Session::default(), KEY, "after").await?;
    ensure!(
        after.at.epoch > at.epoch,
        "a write after the failover: expected a later epoch than {at}, got {}",
        after.at
    );
    processes.restart(leader)?;
    wait_until_caught_up(processes, leader).await?;

    for node in node_ids() {
        let near = processes.client(with_long_timeout(ReadPreference::Node(node)));
        match near.get(&mut session, KEY).await {
            Err(Error::Lost { range, .. }) if range.last >= at.index => {}
            Err(error) => bail!("{at} is lost, but {node} tells its session: {error}"),
            Ok(got) => bail!("{at} is lost, but {node} answers its session as of {}", got.at),
        }
    }
    let fate = client.fate(partition, at).await.context("a fate")?.fate;
    ensure!(fate == Fate::Truncated, "{at} is lost, but its fate is “{fate}”");
    match client.await_level(partition, at, AckLevel::All).await {
        Err(Error::Lost { .. }) => {}
        Err(error) => bail!("{at} is lost, but waiting for its level fails otherwise: {error}"),
        Ok(written) => bail!("{at} is lost, but is said to be on {} disks", written.copies),
    }
    let quarantine = client
        .quarantine(leader, partition, at)
        .await
        .context("the quarantine")?;
    ensure!(
        quarantine.entries.first().is_some_and(|entry| entry.id == at),
        "the quarantine of {leader} does not begin with {at}. It has: {}",
        joined(quarantine.entries.iter().map(|entry| entry.id), ", ")
    );
    Ok(at)
}

/// Pauses a node that leads all partitions while clients write. When it resumes, other nodes lead, and the
/// first messages in its sockets are acknowledgements of those writes. Returns the node.
pub async fn paused_leader(processes: &mut Processes) -> anyhow::Result<NodeId> {
    // Choose the last node. It is validated last, when the others are known to have moved on.
    let leader = NodeId(REPLICAS as u8 - 1);
    let client = processes.client(with_long_timeout(ReadPreference::Follower));
    for partition in Partition::all() {
        // Ignore errors. If a transfer is not possible now, another node stays that partition's leader.
        let _ = client.transfer_leadership(partition, leader).await;
    }
    let writers = start_writers(processes, WRITES);
    tokio::time::sleep(RECORDING_DELAY / 4).await;
    processes.nodes.process(leader).pause();
    tokio::time::sleep(ELECTION_DELAY).await;
    processes.nodes.process(leader).resume();
    join_writers(writers).await?;
    Ok(leader)
}

fn other_nodes(leader: NodeId) -> impl Iterator<Item = NodeId> {
    node_ids().filter(move |node| *node != leader)
}

/// Has a leader acknowledge a write while the other nodes are down, and returns the leader and the entry. The
/// others are stopped cleanly, so that everything they did is recorded. A paused node would find the write in
/// its socket later.
async fn write_to_lone_leader(
    processes: &mut Processes,
    session: &mut Session,
) -> anyhow::Result<(NodeId, EntryId)> {
    let client: Client = processes.client(ClientOptions {
        timeout: Duration::from_secs(1),
        ..ClientOptions::default()
    });
    for _ in 0..ATTEMPTS {
        // This registers the client at the partition, and shows who leads it.
        let leader = write(&client, session, KEY, "before").await?.node;
        for node in other_nodes(leader) {
            processes.stop_one(node)?;
        }
        match client.put(session, KEY, "alone", AckLevel::Leader).await {
            Ok(written) if written.node == leader => return Ok((leader, written.at)),
            _ => {
                for node in other_nodes(leader) {
                    processes.restart(node)?;
                }
            }
        }
    }
    bail!("no leader has acknowledged a write alone in {ATTEMPTS} attempts")
}
