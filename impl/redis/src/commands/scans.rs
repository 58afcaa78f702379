//! Commands that go through all keys, page by page. Other clients may write at the same time.

use super::pattern::{literal_prefix, matches};
use super::{Access, AnswerFuture, Command, Keys, Run, uppercase};
use crate::answer::Answer;
use crate::commands::keyspace::{Call, Combine};
use crate::commands::state::Connection;
use crate::commands::user::User;
use crate::cursors::Position;
use crate::failure::{Code, Failure};
use crate::settings::Reads;
use katakv_client::client::{Cursor, EntryId, Partition};
use katakv_core::limits::{KEY_BYTES_MAX, SCAN_KEYS_MAX};
use katakv_core::{Bytes, decimal};
use katakv_policy::connection::Observation;
use std::collections::VecDeque;

/// How many keys `SCAN` looks at by default, as in Redis.
const DEFAULT_SCAN_COUNT: u32 = 10;

const FLUSH: Command = Command {
    name: "FLUSHDB",
    syntax: "[ASYNC | SYNC]",
    summary: "removes all keys of this server's slots, page by page. Keys that others write at the same time may stay",
    arity: -1,
    access: Access::Writes,
    run: Run::Cluster(remove_all),
    ..Command::BASE
};

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "SCAN",
        syntax: "cursor [MATCH pattern] [COUNT count] [TYPE type]",
        summary: "keys, page by page. What the pattern begins with is looked up, and not searched for",
        arity: -2,
        access: Access::Reads,
        run: Run::Cluster(|connection, user, words| Box::pin(scan(connection, user, words))),
        ..Command::BASE
    },
    Command {
        name: "KEYS",
        syntax: "pattern",
        summary: "all keys that match a pattern, in one answer",
        arity: 2,
        access: Access::Reads,
        run: Run::Cluster(list_keys),
        ..Command::BASE
    },
    Command {
        name: "DBSIZE",
        summary: "how many keys there are. It reads all of them",
        access: Access::Reads,
        run: Run::Cluster(database_size),
        ..Command::BASE
    },
    FLUSH,
    Command {
        name: "FLUSHALL",
        summary: "the same",
        ..FLUSH
    },
];

async fn scan(connection: &mut Connection, user: &User, words: &[Bytes]) -> Result<Answer, Failure> {
    let mut pattern = Bytes::from("*");
    let mut count = DEFAULT_SCAN_COUNT;
    let mut has_type = true;
    let (options, []) = words[2..].as_chunks::<2>() else {
        return Err(Failure::syntax());
    };
    for [option, value] in options {
        match uppercase(option).as_str() {
            "MATCH" => pattern = value.clone(),
            "COUNT" => {
                let wanted = decimal(value).ok_or_else(Failure::not_an_integer)?;
                let wanted = u32::try_from(wanted.min(SCAN_KEYS_MAX.into())).ok();
                count = wanted.filter(|wanted| *wanted > 0).ok_or_else(Failure::syntax)?;
            }
            "TYPE" => has_type = uppercase(value) == "STRING",
            _ => return Err(Failure::syntax()),
        }
    }
    let invalid = || Failure::error("invalid cursor. Begin again with 0");
    let number = String::from_utf8_lossy(&words[1])
        .parse()
        .map_err(|_| invalid())?;
    let mut position = match number {
        0 => Position::beginning(connection.scanned_partitions().await?),
        _ => connection.gateway.cursors.get(number).ok_or_else(invalid)?,
    };
    check_pattern(&pattern)?;
    let keys = read_page(
        connection,
        user,
        literal_prefix(&pattern),
        &mut position,
        count,
        connection.reads,
    )
    .await?;
    connection.add_moved_partitions(&mut position);
    let keys = if has_type {
        filter_by_pattern(&pattern, keys).await
    } else {
        Vec::new()
    };
    Ok(Answer::List(vec![
        Answer::text(connection.gateway.cursors.advance(number, position).to_string()),
        Answer::List(keys.into_iter().map(Answer::Bytes).collect()),
    ]))
}

/// Fails if `pattern` is longer than a key may be. Matching a longer pattern would take long for each key.
pub(super) fn check_pattern(pattern: &Bytes) -> Result<(), Failure> {
    match pattern.len() <= KEY_BYTES_MAX {
        true => Ok(()),
        false => Err(Failure::error("a pattern has at most 1 KiB, as a key")),
    }
}

/// Returns the keys that match `pattern`. Yields to other tasks in between, because this process may be a
/// node.
async fn filter_by_pattern(pattern: &[u8], keys: Vec<Bytes>) -> Vec<Bytes> {
    /// How many byte comparisons run between two yields. They take about a tenth of a millisecond, if each
    /// byte of the pattern is compared with each byte of each key.
    const COMPARISONS_PER_TURN: usize = 64 << 10;
    let mut found = Vec::new();
    let mut comparisons = 0;
    for key in keys {
        comparisons += pattern.len() * key.len();
        if matches(pattern, &key) {
            found.push(key);
        }
        if comparisons >= COMPARISONS_PER_TURN {
            comparisons = 0;
            tokio::task::yield_now().await;
        }
    }
    found
}

/// Returns the keys of the next page, and advances `position`.
async fn read_page(
    connection: &Connection,
    user: &User,
    prefix: &[u8],
    position: &mut Position,
    count: u32,
    reads: Reads,
) -> Result<Vec<Bytes>, Failure> {
    let Some(partition) = position.partitions.front().copied() else {
        return Ok(Vec::new());
    };
    // A page comes from any replica that has what the session has seen, so advance the session first if
    // necessary. That read also binds a new session to the cluster, which a cursor has to name.
    let is_behind =
        user.partition_state(partition).seen.newest < connection.min_read_position(user, partition, None);
    if reads == Reads::Leader || is_behind || user.history().is_none() {
        connection.get(user, partition, None, reads).await?;
    }
    let after = None;
    let at = EntryId::ZERO;
    let first = user.history().map(|history| Cursor {
        history,
        partition,
        after,
        at,
    });
    let cursor = position.cursor.as_ref().or(first.as_ref());
    let mut session = user.session();
    let page = connection
        .client_of(user)
        .scan(&mut session, prefix, cursor, count)
        .await;
    user.adopt_session(partition, &session);
    let page = page.map_err(|error| connection.failure_for(user, error))?;
    connection.observe(user, partition, Observation::Read(page.at));
    position.cursor = page.next.filter(|next| next.partition == partition);
    if position.cursor.is_none() {
        position.partitions.pop_front();
    }
    Ok(page.items.into_iter().map(|(key, _)| key).collect())
}

fn list_keys<'a>(connection: &'a mut Connection, user: &'a User, words: &'a [Bytes]) -> AnswerFuture<'a> {
    Box::pin(async move {
        let pattern = &words[1];
        check_pattern(pattern)?;
        let found = connection.run_on_own_partitions(async |connection, partitions| {
            keys_matching(connection, user, pattern, partitions).await
        });
        Ok(Answer::List(found.await?))
    })
}

async fn keys_matching(
    connection: &mut Connection,
    user: &User,
    pattern: &Bytes,
    partitions: VecDeque<Partition>,
) -> Result<Vec<Answer>, Failure> {
    let mut position = Position::beginning(partitions);
    let mut found = Vec::new();
    while !position.partitions.is_empty() {
        let prefix = literal_prefix(pattern);
        let keys = read_page(
            connection,
            user,
            prefix,
            &mut position,
            SCAN_KEYS_MAX,
            connection.reads,
        )
        .await?;
        let matching = filter_by_pattern(pattern, keys).await;
        connection.take_reply_memory(matching.iter().map(|key| key.len() + size_of::<Answer>()).sum())?;
        found.extend(matching.into_iter().map(Answer::Bytes));
    }
    Ok(found)
}

fn database_size<'a>(connection: &'a mut Connection, user: &'a User, _: &'a [Bytes]) -> AnswerFuture<'a> {
    Box::pin(async move {
        let counted = connection.run_on_own_partitions(async |connection, partitions| {
            count_keys(connection, user, partitions).await
        });
        Ok(Answer::Integer(counted.await? as i64))
    })
}

/// How many keys these partitions have.
pub(super) async fn count_keys(
    connection: &Connection,
    user: &User,
    partitions: VecDeque<Partition>,
) -> Result<usize, Failure> {
    let mut position = Position::beginning(partitions);
    let mut count = 0;
    while !position.partitions.is_empty() {
        count += read_page(
            connection,
            user,
            b"",
            &mut position,
            SCAN_KEYS_MAX,
            connection.reads,
        )
        .await?
        .len();
    }
    Ok(count)
}

fn remove_all<'a>(connection: &'a mut Connection, user: &'a User, words: &'a [Bytes]) -> AnswerFuture<'a> {
    Box::pin(async move {
        match &words[1..] {
            [] => {}
            [option] if ["ASYNC", "SYNC"].contains(&uppercase(option).as_str()) => {}
            _ => return Err(Failure::syntax()),
        }
        let mut has_begun = false;
        let flushed = connection.run_on_own_partitions(async |connection, partitions| {
            if partitions.is_empty() {
                return Err(Failure::new(
                    Code::ReadOnly,
                    "You can't write against a read only replica.",
                ));
            }
            has_begun = true;
            remove_pages(connection, user, Position::beginning(partitions)).await
        });
        // An error such as `LOST` says that nothing was done, which is true only of the page that has failed.
        flushed.await.map_err(|failure| match has_begun {
            true => failure.followed_by(". The keys of earlier pages may have been removed"),
            false => failure,
        })
    })
}

async fn remove_pages(
    connection: &mut Connection,
    user: &User,
    mut position: Position,
) -> Result<Answer, Failure> {
    /// The removal does not read the keys first, so its transaction has no conditions.
    const REMOVE: &Command = &Command {
        keys: Keys::ALL,
        ..FLUSH
    };
    while !position.partitions.is_empty() {
        let keys = read_page(connection, user, b"", &mut position, SCAN_KEYS_MAX, Reads::Leader).await?;
        let call = Call {
            command: REMOVE,
            run: |view, words| {
                words[1..].iter().for_each(|key| view.delete(key));
                Ok(Answer::OK)
            },
            words: std::iter::once(FLUSH.name.into()).chain(keys).collect(),
            user: user.clone(),
        };
        if let Answer::Failed(failure) = connection.execute_split(call, Combine::Sum).await? {
            return Err(failure);
        }
    }
    Ok(Answer::OK)
}
