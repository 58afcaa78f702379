//! Commands that wait for copies of what the connection has written.

use super::{AnswerFuture, Command, Run};
use crate::answer::Answer;
use crate::commands::state::Connection;
use crate::commands::user::User;
use crate::failure::Failure;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use katakv_client::client::{AckLevel, Cluster, EntryId, Error, Partition, any_key_in};
use katakv_common::wire::PartitionStatus;
use katakv_core::{Bytes, LostRange, REPLICAS, Sound, decimal};
use katakv_serving::connection::{ConnectionRules, Observation};
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "WAIT",
        syntax: "replicas milliseconds",
        summary: "waits until the last writes of this connection are on the disks of so many followers; returns \
                  how many have them. Without writes it counts the connected followers",
        arity: 3,
        run: Run::Cluster(|connection, user, words| {
            Box::pin(async move {
                Ok(Answer::Integer(
                    wait(connection, user, &words[1], &words[2]).await?.into(),
                ))
            })
        }),
        ..Command::BASE
    },
    Command {
        name: "WAITAOF",
        syntax: "leader replicas milliseconds",
        summary: "the same; returns how many leaders (1) and followers have them",
        arity: 4,
        run: Run::Cluster(wait_for_logs),
        ..Command::BASE
    },
];

const FOLLOWERS: u8 = REPLICAS as u8 - 1;

/// In less time no leader could say how many copies there are.
const ANSWER_TIME: Duration = Duration::from_millis(20);
/// How often a `WAIT` without writes asks the nodes again, and how often if its client may have gone.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const ABANDONED_POLL_INTERVAL: Duration = Duration::from_secs(1);

fn wait_for_logs<'a>(connection: &'a mut Connection, user: &'a User, words: &'a [Bytes]) -> AnswerFuture<'a> {
    Box::pin(async move {
        // Every write is on its leader's disk when it is acknowledged.
        if !matches!(decimal(&words[1]), Some(0 | 1)) {
            return Err(Failure::error("value is out of range, must be between 0 and 1"));
        }
        let followers = wait(connection, user, &words[2], &words[3]).await?;
        Ok(Answer::List([1, followers.into()].map(Answer::Integer).into()))
    })
}

/// Waits for so many followers, and returns how many have every write.
async fn wait(
    connection: &Connection,
    user: &User,
    followers: &Bytes,
    milliseconds: &Bytes,
) -> Result<u8, Failure> {
    let number = |word| decimal(word).and_then(|number| u64::try_from(number).ok());
    let wanted = number(followers)
        .ok_or_else(Failure::not_an_integer)?
        .min(FOLLOWERS.into()) as u8;
    let level = match wanted {
        0 => AckLevel::Leader,
        1 => AckLevel::Quorum,
        _ => AckLevel::All,
    };
    // 0 is for ever in Redis. Here it ends when an idle connection would.
    let timeout = match number(milliseconds).ok_or_else(Failure::not_an_integer)? {
        0 => connection.gateway.capacity.idle_timeout,
        ms => Duration::from_millis(ms)
            .min(connection.gateway.capacity.idle_timeout)
            .max(ANSWER_TIME),
    };
    // The client may have gone. So this connection may have to make room, like one without requests.
    connection.place.progress();
    let _blocked = super::info::Member::of(&connection.gateway.statistics.waiting);
    let mut waiting = JoinSet::new();
    for partition in Partition::all() {
        for at in Sound.awaited(&connection.positions(partition), &user.in_partition(partition)) {
            let (client, gateway) = (
                connection.client.with_timeout(timeout),
                connection.gateway.clone(),
            );
            waiting.spawn(async move {
                let reached = tokio::select! {
                    biased;
                    reached = client.await_level(partition, at, level) => reached,
                    lost = lost_with_cluster(&gateway.cluster, partition, at) => Err(lost),
                };
                (partition, reached)
            });
        }
    }
    if waiting.is_empty() {
        return Ok(wait_for_connected(connection, wanted, timeout).await);
    }
    let mut followers = FOLLOWERS;
    while let Some(joined) = waiting.join_next().await {
        let (partition, reached) = joined.expect("it does not panic");
        let copies = match reached {
            Ok(written) => Ok(written.copies),
            Err(Error::NotYet { copies, .. }) => Ok(copies),
            // Only its leader could say more.
            Err(Error::Unavailable { .. }) => Ok(1),
            Err(Error::Lost { range, .. }) => {
                connection.observe(user, partition, Observation::AwaitedLost(range));
                Err(range)
            }
            Err(error) => return Err(error.into()),
        };
        let counted = Sound
            .followers(copies)
            .map_err(|range| Error::Lost { partition, range })?;
        followers = followers.min(counted);
    }
    if (1..=followers).contains(&wanted) {
        Partition::all()
            .for_each(|partition| connection.observe(user, partition, Observation::AwaitedCommitted));
    }
    Ok(followers)
}

/// Returns only if the write `at` was made in an earlier cluster with the same id. Replicas would wait for it for ever.
async fn lost_with_cluster(cluster: &Cluster, partition: Partition, at: EntryId) -> Error {
    cluster.refute(partition, at, any_key_in).await;
    let range = LostRange {
        epoch: at.epoch,
        first: at.index,
        last: at.index,
    };
    Error::Lost { partition, range }
}

/// Waits until each partition's leader has so many followers, and returns the lowest number. Without writes, Redis also
/// counts the replicas that are connected.
async fn wait_for_connected(connection: &Connection, wanted: u8, timeout: Duration) -> u8 {
    let (gateway, end, mut followers) = (&connection.gateway, Instant::now() + timeout, 0);
    loop {
        let (counted, is_complete) = count_connected(&gateway.cluster, wanted, end).await;
        // A round that the timeout has cut short does not show that a follower has gone.
        followers = if is_complete {
            counted
        } else {
            followers.max(counted)
        };
        if followers >= wanted {
            return followers;
        }
        let interval = match connection.may_have_left.load(Ordering::Relaxed) {
            true => ABANDONED_POLL_INTERVAL,
            false => POLL_INTERVAL,
        };
        let stops = timeout_at(end.min(Instant::now() + interval), gateway.closing.begun()).await;
        if stops.is_ok() || Instant::now() >= end {
            return followers;
        }
    }
}

/// Asks each node once. Returns the lowest number of followers of any partition, and whether no answer is outstanding.
async fn count_connected(cluster: &Cluster, wanted: u8, mut end: Instant) -> (u8, bool) {
    let mut asked = FuturesUnordered::from_iter(cluster.nodes().into_iter().map(|node| cluster.status(node)));
    let (mut replicas, mut followers) = (Vec::new(), 0);
    while let Ok(Some(status)) = timeout_at(end, asked.next()).await {
        replicas.extend(status.into_iter().flat_map(|status| status.partitions));
        let counts = Partition::all().map(|partition| followers_of(partition, &replicas));
        followers = counts.fold(FOLLOWERS, u8::min);
        if followers >= wanted {
            // A silent node must not hold up the answer.
            end = end.min(Instant::now() + ANSWER_TIME);
        }
    }
    (followers, asked.is_empty())
}

/// How many of the `replicas` follow a leader of `partition` that is among them.
fn followers_of(partition: Partition, replicas: &[PartitionStatus]) -> u8 {
    let own = || replicas.iter().filter(|replica| replica.partition == partition);
    let follows = |replica: &&PartitionStatus| {
        !replica.serving
            && replica.leader.is_some()
            && own().any(|leader| leader.serving && leader.epoch == replica.epoch)
    };
    own().filter(follows).count() as u8
}
