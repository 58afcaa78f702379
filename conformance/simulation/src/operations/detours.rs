//! Tests a second fault while requests take a detour: a replica forwards them to a leader that clients cannot
//! reach.

use super::takeovers::BadLink;
use super::world::{OPERATORS, RunResult, SECOND, World};
use crate::plan::FaultKind;
use katakv_client::client::{AckLevel, ClientOptions, Cluster, Error, Session};
use katakv_core::{Bytes, Op, Partition, RequestBody};
use std::ops::RangeInclusive;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// The number of concurrent writers. With this many, some write is always replicated but not yet answered.
const WRITERS: u32 = 8;

/// Clients cannot reach a leader, so another replica forwards their increments. Then the leader dies before it
/// has answered some of them. The increments have no write id, so one that is sent again counts twice.
pub fn a_leader_dies_behind_a_detour(world: &mut World<'_>) -> RunResult {
    let (partition, [other, ..]) = world.any_group()?;
    let leader = world.leaders()?[usize::from(partition.0)].unwrap_or(other);
    let mut keys = (0..).map(|number| Bytes::from(format!("forwarded-{number}").as_str()));
    let key = keys
        .find(|key| Partition::of_key(key) == partition)
        .expect("there are enough keys");

    world.add_to_story(format!("neither the router nor a client reaches {leader}"));
    world.bad_link = Some(BadLink::CutFromClients(world.nodes[&leader].machine));
    let cluster = Cluster::new(world.converged.1.to_nodes(), ClientOptions::default());
    let counted = world.begin(OPERATORS[1], increment_repeatedly(cluster, key.clone()));
    world.with_fault(FaultKind::CutLink, leader, |world| world.wait(3 * SECOND))?;
    world.bad_link = None;
    world.with_node_away(leader, FaultKind::Kill, |world| world.wait(2 * SECOND))?;
    let possible = world.finish(&counted)?;
    world.converge()?;

    let read = world
        .ask_all_nodes(async move |client| client.get_linearizable(&mut Session::default(), key).await)?;
    let value = read
        .map_err(|error| format!("the counter cannot be read: {error}"))?
        .value;
    match value.map_or(Ok(0), |value| value.to_string().parse()) {
        Ok(counter) if possible.contains(&counter) => Ok(()),
        found => Err(format!(
            "the clients were told of {possible:?} increments, but the counter is {found:?}"
        )),
    }
}

/// Increments `key` for four seconds. Returns what the counter can be, according to the replies.
async fn increment_repeatedly(cluster: Cluster, key: Bytes) -> RangeInclusive<usize> {
    let end = Instant::now() + 4 * SECOND;
    let partition = Partition::of_key(&key);
    let body = RequestBody::Write {
        op: Op::Increment { key, by: 1 },
        level: AckLevel::Quorum,
    };
    let mut writers = JoinSet::new();
    for number in 0..WRITERS {
        let cluster = cluster.clone();
        let body = body.clone();
        writers.spawn(async move {
            let mut results = Vec::new();
            while Instant::now() < end {
                results.push(cluster.request(partition, &body, 0).await);
                // Different pauses keep the writers out of step.
                sleep(number * SECOND / 500).await;
            }
            results
        });
    }
    let results = writers.join_all().await.concat();
    let acknowledged = results.iter().flatten().count();
    let unknown = results
        .iter()
        .filter(|result| matches!(result, Err(Error::OutcomeUnknown { .. })));
    acknowledged..=acknowledged + unknown.count()
}
