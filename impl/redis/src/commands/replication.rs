//! Commands that wait for copies of what the connection has written.

use super::{AnswerFuture, Command, Run};
use crate::answer::Answer;
use crate::commands::state::Connection;
use crate::failure::Failure;
use katakv_client::client::{AckLevel, Error};
use katakv_core::{Bytes, REPLICAS, decimal};
use std::time::Duration;
use tokio::task::JoinSet;

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "WAIT",
        syntax: "replicas milliseconds",
        summary: "waits until the last writes of this connection are on the disks of so many followers; returns \
                  how many have them",
        arity: 3,
        run: Run::Cluster(|connection, words| {
            Box::pin(async move {
                let copies = wait(connection, &words[1], &words[2]).await?;
                Ok(Answer::Integer(copies - 1))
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

/// In less time no leader could say how many copies there are.
const ANSWER_TIME: Duration = Duration::from_millis(20);

fn wait_for_logs<'a>(connection: &'a mut Connection, words: &'a [Bytes]) -> AnswerFuture<'a> {
    Box::pin(async move {
        // Every write is on its leader's disk when it is acknowledged.
        if !matches!(decimal(&words[1]), Some(0 | 1)) {
            return Err(Failure::error("value is out of range, must be between 0 and 1"));
        }
        let copies = wait(connection, &words[2], &words[3]).await?;
        Ok(Answer::List(vec![
            Answer::Integer(1),
            Answer::Integer(copies - 1),
        ]))
    })
}

/// Waits for so many followers, and returns on how many disks every write is.
async fn wait(connection: &mut Connection, followers: &Bytes, milliseconds: &Bytes) -> Result<i64, Failure> {
    let wanted = |word| decimal(word).and_then(|number| u64::try_from(number).ok());
    let followers = wanted(followers).ok_or_else(Failure::not_an_integer)?;
    let level = match followers {
        0 => AckLevel::Leader,
        1 => AckLevel::Quorum,
        _ => AckLevel::All,
    };
    // 0 is for ever in Redis. Here it ends when an idle connection would.
    let timeout = match wanted(milliseconds).ok_or_else(Failure::not_an_integer)? {
        0 => connection.gateway.capacity.idle_timeout,
        ms => Duration::from_millis(ms).min(connection.gateway.capacity.idle_timeout),
    };
    // The client may have gone. So this connection may have to make room, like one without requests.
    connection.place.progress();
    let gateway = connection.gateway.clone();
    let _blocked = super::info::Member::of(&gateway.statistics.waiting);
    let mut waiting = JoinSet::new();
    let own = connection.written.clone().into_iter().map(|write| (write, true));
    let with_tokens = connection
        .written_with_tokens
        .clone()
        .into_iter()
        .map(|write| (write, false));
    for ((partition, at), is_own) in own.chain(with_tokens) {
        let client = connection.client.with_timeout(timeout.max(ANSWER_TIME));
        waiting.spawn(async move { (client.await_level(partition, at, level).await, is_own) });
    }
    let mut copies = REPLICAS as u8;
    while let Some(reached) = waiting.join_next().await {
        let (reached, is_own) = reached.expect("it does not panic");
        copies = copies.min(match reached {
            Ok(written) => written.copies,
            Err(Error::NotYet { copies, .. }) => copies,
            // Only its leader could say more.
            Err(Error::Unavailable { .. }) => 1,
            // No follower has that write. The error is for its user, whose token will report it.
            Err(Error::Lost { partition, .. }) if !is_own => {
                connection.written_with_tokens.remove(&partition);
                1
            }
            Err(error) => return Err(connection.failed(error)),
        });
    }
    Ok(copies.into())
}
