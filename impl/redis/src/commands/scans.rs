//! Commands that go through all keys, page by page. Other clients may write at the same time.

use super::pattern::{literal_prefix, matches};
use super::{Access, AnswerFuture, Command, Keys, Run, capitals};
use crate::answer::Answer;
use crate::commands::keyspace::{Call, Combine};
use crate::connection::Connection;
use crate::failure::Failure;
use katakv_client::client::{Cursor, Partition, any_key_in};
use katakv_core::limits::{KEY_BYTES_MAX, SCAN_KEYS_MAX};
use katakv_core::{Bytes, decimal};

/// How many keys SCAN looks at, as in Redis.
const COUNT: u32 = 10;

const FLUSH: Command = Command {
    name: "FLUSHDB",
    syntax: "[ASYNC | SYNC]",
    summary: "removes all keys, page by page. Keys that others write at the same time may stay",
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
        run: Run::Cluster(|connection, words| Box::pin(scan(connection, words))),
        ..Command::BASE
    },
    Command {
        name: "KEYS",
        syntax: "pattern",
        summary: "all keys that match a pattern, in one answer",
        arity: 2,
        access: Access::Reads,
        run: Run::Cluster(list),
        ..Command::BASE
    },
    Command {
        name: "DBSIZE",
        summary: "how many keys there are. It reads all of them",
        access: Access::Reads,
        run: Run::Cluster(count),
        ..Command::BASE
    },
    FLUSH,
    Command {
        name: "FLUSHALL",
        summary: "the same",
        ..FLUSH
    },
];

async fn scan(connection: &mut Connection, words: &[Bytes]) -> Result<Answer, Failure> {
    let (mut pattern, mut count, mut has_type) = (Bytes::from("*"), COUNT, true);
    let (options, []) = words[2..].as_chunks::<2>() else {
        return Err(Failure::syntax());
    };
    for [option, value] in options {
        match capitals(option).as_str() {
            "MATCH" => pattern = value.clone(),
            "COUNT" => {
                let wanted = decimal(value).ok_or_else(Failure::not_an_integer)?;
                let wanted = u32::try_from(wanted.min(SCAN_KEYS_MAX.into())).ok();
                count = wanted.filter(|wanted| *wanted > 0).ok_or_else(Failure::syntax)?;
            }
            "TYPE" => has_type = capitals(value) == "STRING",
            _ => return Err(Failure::syntax()),
        }
    }
    let gateway = connection.gateway.clone();
    let cursor = match String::from_utf8_lossy(&words[1]).parse::<u64>().ok() {
        Some(0) => None,
        number => {
            let cursor = number.and_then(|number| gateway.cursors.get(number));
            let invalid = || Failure::error("invalid cursor. Begin again with 0");
            Some(cursor.ok_or_else(invalid)?)
        }
    };
    check_pattern(&pattern)?;
    let (keys, next) = page(connection, literal_prefix(&pattern), cursor, count).await?;
    let keys = if has_type {
        matching(&pattern, keys).await
    } else {
        Vec::new()
    };
    let next = next.map_or(0, |next| gateway.cursors.keep(next));
    Ok(Answer::List(vec![
        Answer::text(next.to_string()),
        Answer::List(keys.into_iter().map(Answer::Bytes).collect()),
    ]))
}

/// A longer pattern would take long for each key.
pub(super) fn check_pattern(pattern: &Bytes) -> Result<(), Failure> {
    match pattern.len() <= KEY_BYTES_MAX {
        true => Ok(()),
        false => Err(Failure::error("a pattern has at most 1 KiB, as a key")),
    }
}

/// The keys that match. Others work in between: this process may be a node.
async fn matching(pattern: &[u8], keys: impl Iterator<Item = Bytes>) -> Vec<Bytes> {
    let mut found = Vec::new();
    for key in keys {
        if matches(pattern, &key) {
            found.push(key);
        }
        tokio::task::yield_now().await;
    }
    found
}

/// The keys of a page, and where the next one begins.
async fn page(
    connection: &mut Connection,
    prefix: &[u8],
    cursor: Option<Cursor>,
    count: u32,
) -> Result<(impl ExactSizeIterator<Item = Bytes> + use<>, Option<Cursor>), Failure> {
    let (client, session) = (connection.client.clone(), &mut connection.session);
    let page = client.scan(session, prefix, cursor.as_ref(), count).await;
    let page = page.map_err(|error| connection.failed(error))?;
    Ok((page.items.into_iter().map(|(key, _)| key), page.next))
}

fn list<'a>(connection: &'a mut Connection, words: &'a [Bytes]) -> AnswerFuture<'a> {
    Box::pin(async move {
        let pattern = &words[1];
        check_pattern(pattern)?;
        let (mut cursor, mut found) = (None, Vec::new());
        loop {
            let (keys, next) = page(connection, literal_prefix(pattern), cursor, SCAN_KEYS_MAX).await?;
            let matching = matching(pattern, keys).await;
            connection.take_reply_memory(matching.iter().map(|key| key.len() + size_of::<Answer>()).sum())?;
            found.extend(matching.into_iter().map(Answer::Bytes));
            cursor = next;
            if cursor.is_none() {
                return Ok(Answer::List(found));
            }
        }
    })
}

fn count<'a>(connection: &'a mut Connection, _: &'a [Bytes]) -> AnswerFuture<'a> {
    Box::pin(async move {
        let (mut cursor, mut count) = (None, 0);
        loop {
            let (keys, next) = page(connection, b"", cursor, SCAN_KEYS_MAX).await?;
            count += keys.len() as i64;
            cursor = next;
            if cursor.is_none() {
                return Ok(Answer::Integer(count));
            }
        }
    })
}

fn remove_all<'a>(connection: &'a mut Connection, words: &'a [Bytes]) -> AnswerFuture<'a> {
    /// It does not look at the keys first, so it has no conditions.
    const REMOVE: &Command = &Command {
        keys: Keys::ALL,
        ..FLUSH
    };
    Box::pin(async move {
        match &words[1..] {
            [] => {}
            [option] if ["ASYNC", "SYNC"].contains(&capitals(option).as_str()) => {}
            _ => return Err(Failure::syntax()),
        }
        // Pages come from any replica. After this, the session has seen everything that was acknowledged before.
        for key in Partition::all().map(any_key_in) {
            let seen = connection
                .client
                .get_linearizable(&mut connection.session, key)
                .await;
            seen.map_err(|error| connection.failed(error))?;
        }
        let mut cursor = None;
        loop {
            let (keys, next) = page(connection, b"", cursor, SCAN_KEYS_MAX).await?;
            let call = Call {
                command: REMOVE,
                run: |view, words| {
                    words[1..].iter().for_each(|key| view.delete(key));
                    Ok(Answer::OK)
                },
                words: std::iter::once(FLUSH.name.into()).chain(keys).collect(),
            };
            if let Answer::Failed(failure) = connection.execute_split(call, Combine::Ok).await? {
                return Err(failure);
            }
            cursor = next;
            if cursor.is_none() {
                return Ok(Answer::OK);
            }
        }
    })
}
