//! The commands of transactions. A transaction's keys must be in one partition, unless `split_transactions`
//! is set.

use super::{Access, AnswerFuture, Command, Keys, Run};
use crate::answer::Answer;
use crate::commands::keyspace::{Call, one_partition};
use crate::commands::scripts::Allowance;
use crate::commands::state::Connection;
use crate::commands::user::User;
use crate::failure::{Code, Failure};
use crate::settings::Reads;
use katakv_client::client::{Condition, Partition, Stayed};
use katakv_core::limits::TRANSACTION_PARTS_MAX;
use katakv_core::{Absence, Bytes};
use std::collections::BTreeSet;
use std::mem;

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "MULTI",
        summary: "begins a transaction: the commands after it are queued",
        is_never_queued: true,
        run: Run::Connection(begin),
        ..Command::BASE
    },
    Command {
        name: "EXEC",
        summary: "executes the queued commands, all at one moment, unless a watched key has changed",
        // Accept further words, so that such an `EXEC` still ends the transaction, as in Redis.
        arity: -1,
        is_never_queued: true,
        run: Run::Cluster(execute),
        ..Command::BASE
    },
    Command {
        name: "DISCARD",
        summary: "forgets the queued commands",
        is_never_queued: true,
        run: Run::Connection(discard),
        ..Command::BASE
    },
    Command {
        name: "WATCH",
        syntax: "key [key ...]",
        summary: "the next transaction is executed only if these keys do not change until then",
        arity: -2,
        keys: Keys::ALL,
        is_never_queued: true,
        run: Run::Cluster(watch),
        ..Command::READS
    },
    Command {
        name: "UNWATCH",
        summary: "forgets the watched keys",
        run: Run::Connection(|connection, _| {
            connection.unwatch();
            Ok(Answer::OK)
        }),
        ..Command::BASE
    },
];

fn begin(connection: &mut Connection, _: &[Bytes]) -> Result<Answer, Failure> {
    if connection.queue.is_some() {
        return Err(Failure::error("MULTI calls can not be nested"));
    }
    connection.queue = Some(Default::default());
    Ok(Answer::OK)
}

fn discard(connection: &mut Connection, _: &[Bytes]) -> Result<Answer, Failure> {
    let queue = connection.queue.take();
    queue.ok_or_else(|| Failure::error("DISCARD without MULTI"))?;
    connection.unwatch();
    Ok(Answer::OK)
}

fn execute<'a>(connection: &'a mut Connection, user: &'a User, words: &'a [Bytes]) -> AnswerFuture<'a> {
    Box::pin(async move {
        let queue = connection.queue.take();
        let queue = queue.ok_or_else(|| Failure::error("EXEC without MULTI"))?;
        let watched = mem::take(&mut connection.watched);
        let has_missed_watch = mem::take(&mut connection.has_missed_watch) && connection.timeouts.is_some();
        if words.len() > 1 {
            let why = "Transaction discarded because of: wrong number of arguments for 'exec' command";
            return Err(Failure::new(Code::ExecAbort, why));
        }
        if queue.is_invalid {
            let why = "Transaction discarded because of previous errors.";
            return Err(Failure::new(Code::ExecAbort, why));
        }
        let keys = queue.calls.iter().flat_map(Call::keys);
        let keys = Vec::from_iter(keys.chain(watched.iter().map(|watched| &watched.key)));
        // Only now is it known whose transaction this is.
        let positions = keys
            .iter()
            .map(|key| connection.needed_position(user, Partition::of_key(key), Some(key)));
        let writes = queue
            .calls
            .iter()
            .any(|call| call.command.access == Access::Writes);
        let needs_entry = writes || keys.len() > 1 || !watched.is_empty();
        let access = if needs_entry {
            Access::Writes
        } else {
            Access::Reads
        };
        let is_too_late =
            (connection.has_session_timed_out(user.token()) || has_missed_watch) && !keys.is_empty();
        if is_too_late || connection.is_unavailable(access, positions) {
            return Err(Failure::not_begun());
        }
        if let Err(failure) = one_partition(keys.into_iter()) {
            // A transaction with watched keys is never split, because no part could wait for the conditions
            // of another.
            return match (watched.is_empty(), connection.gateway.settings.split_transactions) {
                (true, true) => connection
                    .execute_by_partition(user, &queue.calls)
                    .await
                    .map(Answer::List),
                (true, false) => Err(failure.with_split_advice()),
                (false, _) => Err(failure),
            };
        }
        Ok(connection
            .execute_atomically(user, queue.calls, watched, Allowance::FULL)
            .await)
    })
}

fn watch<'a>(connection: &'a mut Connection, user: &'a User, words: &'a [Bytes]) -> AnswerFuture<'a> {
    Box::pin(async move {
        if connection.queue.is_some() {
            return Err(Failure::error("WATCH inside MULTI is not allowed"));
        }
        let mut all = BTreeSet::from_iter(connection.watched.iter().map(|watched| &watched.key));
        let new = Vec::from_iter(words[1..].iter().filter(|key| all.insert(key)).cloned());
        if all.len() > TRANSACTION_PARTS_MAX {
            return Err(Failure::error(format_args!(
                "at most {TRANSACTION_PARTS_MAX} keys can be watched"
            )));
        }
        let mut conditions = Vec::new();
        for key in new {
            let found = connection
                .get(user, Partition::of_key(&key), Some(&key), Reads::Leader)
                .await?;
            let mut version = found.version;
            if version.is_none() {
                // A leader of 0.9.0 would fail every condition that names an absence.
                let absence = Absence { since: found.at };
                let stayed = connection
                    .client
                    .check_absence(key.clone(), absence, found.node)
                    .await?;
                version = (stayed != Stayed::CannotTell).then(|| absence.id());
            }
            conditions.push(Condition { key, version });
        }
        connection.watched.extend(conditions);
        Ok(Answer::OK)
    })
}
