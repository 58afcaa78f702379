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
    let writes = awaited(connection);
    // The user of a lost write may be asking again. Only a later write shows that the connection has moved on.
    if connection.written_at_loss.as_ref() == Some(&writes) {
        return Ok(1);
    }
    for write in writes {
        let client = connection.client.with_timeout(timeout.max(ANSWER_TIME));
        waiting.spawn(async move { (client.await_level(write.partition, write.at, level).await, write) });
    }
    let (mut copies, mut is_lost) = (REPLICAS as u8, false);
    while let Some(reached) = waiting.join_next().await {
        let (
            reached,
            Awaited {
                partition,
                at,
                is_own,
            },
        ) = reached.expect("it does not panic");
        let with_tokens = &mut connection.written_with_tokens;
        copies = copies.min(match reached {
            Ok(written) => {
                // A committed write is in every later log. From now on, a later write speaks for it.
                let has_later = with_tokens
                    .keys()
                    .any(|(of, epoch)| *of == partition && *epoch > at.epoch);
                if !is_own && has_later && level != AckLevel::Leader {
                    with_tokens.remove(&(partition, at.epoch));
                }
                written.copies
            }
            Err(Error::NotYet { copies, .. }) => copies,
            // Only its leader could say more.
            Err(Error::Unavailable { .. }) => 1,
            // No follower has that write. The error is for its user, whose token will report it.
            Err(Error::Lost { .. }) if !is_own => {
                with_tokens.remove(&(partition, at.epoch));
                is_lost = true;
                1
            }
            Err(error) => return Err(connection.failed(error)),
        });
    }
    connection.written_at_loss = is_lost.then(|| awaited(connection));
    Ok(copies.into())
}

/// A write that `WAIT` asks about.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Awaited {
    partition: Partition,
    at: EntryId,
    /// Whether it belongs to the connection's session, and not to a token.
    is_own: bool,
}

/// The connection's last writes, and the earlier ones that a failover may have truncated.
fn awaited(connection: &Connection) -> Vec<Awaited> {
    let own = connection.written.iter().flat_map(|(partition, last)| {
        let in_doubt = connection.session.token(*partition).in_doubt;
        in_doubt
            .into_iter()
            .chain([*last])
            .map(|at| (*partition, at, true))
    });
    let with_tokens = connection.written_with_tokens.iter();
    let with_tokens = with_tokens.map(|((partition, _), at)| (*partition, *at, false));
    let all = own.chain(with_tokens);
    all.map(|(partition, at, is_own)| Awaited {
        partition,
        at,
        is_own,
    })
    .collect()
}
