//! Commands that wait for copies of what the connection has written.

use super::followers::{ANSWER_TIME, wait_for_connected};
use super::{AnswerFuture, Command, Run};
use crate::answer::Answer;
use crate::commands::state::Connection;
use crate::commands::user::User;
use crate::failure::Failure;
use katakv_client::client::{AckLevel, Error, Partition};
use katakv_core::{Bytes, Sound, decimal};
use katakv_policy::connection::{ConnectionRules, FOLLOWERS, Observation};
use std::time::Duration;
use tokio::task::JoinSet;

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

/// How much longer `WAIT` waits for copies once the server has begun to stop.
const STOP_TIME: Duration = Duration::from_millis(200);
/// How long `WAIT 0` waits for the leaders to count the copies. It waits for no copy, and so for no election either.
const COUNT_TIME: Duration = Duration::from_secs(1);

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
    let timeout = if wanted == 0 {
        timeout.min(COUNT_TIME)
    } else {
        timeout
    };
    // The client may have gone. So this connection may have to make room, like one without requests.
    connection.place.progress();
    let _blocked = super::info::Member::of(&connection.gateway.statistics.waiting);
    let awaited = |partition| Sound.awaited(&connection.positions(partition), &user.in_partition(partition));
    if Partition::all().all(|partition| awaited(partition).is_empty()) {
        return Ok(wait_for_connected(connection, wanted, timeout).await);
    }
    let (mut waiting, mut followers) = (JoinSet::new(), FOLLOWERS);
    for partition in Partition::all() {
        if let Some(known) = Sound.known_followers(&connection.positions(partition), wanted) {
            followers = followers.min(known);
            continue;
        }
        for at in awaited(partition) {
            let client = connection.client.with_timeout(timeout).checking_positions();
            let closing = connection.gateway.closing.clone();
            waiting.spawn(async move {
                let reached = tokio::select! {
                    biased;
                    reached = client.await_level(partition, at, level) => reached,
                    () = closing.begun() => {
                        let client = client.with_timeout(timeout.min(STOP_TIME));
                        Box::pin(client.await_level(partition, at, level)).await
                    }
                };
                (partition, reached)
            });
        }
    }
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
        let committed = Observation::AwaitedCommitted(followers);
        Partition::all().for_each(|partition| connection.observe(user, partition, committed));
    }
    Ok(followers)
}
