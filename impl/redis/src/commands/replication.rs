//! Commands that wait for copies of what the connection has written.

use super::{AnswerFuture, Command, Run};
use crate::answer::Answer;
use crate::commands::state::Connection;
use crate::failure::Failure;
use katakv_client::client::{AckLevel, EntryId, Error, Partition};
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
    for (partition, at) in awaited(connection) {
        let client = connection.client.with_timeout(timeout.max(ANSWER_TIME));
        waiting.spawn(async move { client.await_level(partition, at, level).await });
    }
    let mut copies = REPLICAS as u8;
    while let Some(reached) = waiting.join_next().await {
        copies = copies.min(match reached.expect("it does not panic") {
            Ok(written) => written.copies,
            Err(Error::NotYet { copies, .. }) => copies.max(1),
            // Only its leader could say more.
            Err(Error::Unavailable { .. }) => 1,
            Err(error) => {
                // Only WAIT may forget these. Another command's LOST may have gone to another user.
                if let Error::Lost { partition, range } = &error
                    && let Some(writes) = connection.written_with_tokens.get_mut(partition)
                {
                    writes.retain(|at| !range.contains(*at));
                }
                return Err(connection.failed(error));
            }
        });
    }
    if level != AckLevel::Leader && copies > followers.min(2) as u8 {
        // All are committed, so each partition's last write speaks for the earlier ones from now on.
        for writes in connection.written_with_tokens.values_mut() {
            writes.drain(..writes.len().saturating_sub(1));
        }
    }
    Ok(copies.into())
}

/// The connection's last writes, and the earlier ones that a failover may have truncated.
fn awaited(connection: &Connection) -> Vec<(Partition, EntryId)> {
    let mut all = Vec::new();
    for (&partition, &last) in &connection.written {
        all.extend(connection.session.in_doubt(partition).map(|at| (partition, at)));
        all.push((partition, last));
    }
    for (&partition, writes) in &connection.written_with_tokens {
        all.extend(writes.iter().map(|at| (partition, *at)));
    }
    all
}
