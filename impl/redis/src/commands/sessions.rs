//! The command `KATAKV`, for what Redis lacks: sessions, lost writes and levels.

use super::{Access, AnswerFuture, Command, Run, unknown_subcommand, uppercase};
use crate::answer::Answer;
use crate::commands::state::Connection;
use crate::commands::user::User;
use crate::failure::Failure;
use crate::settings::{Reads, level_named};
use katakv_client::client::{EntryId, Error, Partition, Session};
use katakv_core::{Bytes, Fate};
use katakv_policy::connection::Observation;
use std::str::FromStr;

pub(super) const COMMANDS: &[Command] = &[Command {
    name: "KATAKV",
    syntax: "WITH token command [argument ...] | TOKEN | SESSION token | CONFIRM | FATE partition entry | LEVEL [leader | quorum | all] | READS [leader | session] | PIPELINES [ordered | split]",
    summary: "WITH: executes a command in the session of a token, and returns its reply and the new token. \
              TOKEN: what this connection has seen. SESSION: goes on from such a token, of any connection. \
              CONFIRM: waits until the writes of the session are decided, and returns the lost ones. FATE: what \
              became of a write. LEVEL: when writes are acknowledged. READS: whether a read includes the writes of everybody, or those of this session. \
              PIPELINES: whether a pipeline keeps its order across partitions",
    arity: -2,
    run: Run::Cluster(run),
    ..Command::BASE
}];

/// The token and the inner command, if these words are `KATAKV WITH`. The connection executes that form itself.
pub(crate) fn split_token(words: &[Bytes]) -> Option<(&Bytes, &[Bytes])> {
    let [name, with, token, inner @ ..] = words else {
        return None;
    };
    let is_with = name.eq_ignore_ascii_case(b"KATAKV") && with.eq_ignore_ascii_case(b"WITH");
    (is_with && !inner.is_empty()).then_some((token, inner))
}

/// Whether a command only controls the connection's transaction, as `MULTI` does. `KATAKV WITH` runs such a
/// command without checking the client's token, and returns that token unchanged. If a bad token made `MULTI`
/// fail, the commands after it in a pipeline would run outside of their transaction.
pub(crate) fn ignores_token(command: &Command) -> bool {
    matches!(command.name, "MULTI" | "DISCARD" | "UNWATCH")
}

/// Whether a command can run in the session of a token. The others are about the connection or the server.
pub(crate) fn takes_token(command: &Command, words: &[Bytes]) -> bool {
    match command.name {
        "KATAKV" => matches!(uppercase(&words[1]).as_str(), "TOKEN" | "SESSION" | "CONFIRM"),
        "EXEC" => true,
        _ => matches!(command.access, Access::Reads | Access::Writes),
    }
}

fn run<'a>(connection: &'a mut Connection, user: &'a User, words: &'a [Bytes]) -> AnswerFuture<'a> {
    Box::pin(async move {
        match (uppercase(&words[1]).as_str(), &words[2..]) {
            ("TOKEN", []) => Ok(Answer::text(user.session().to_string())),
            // As for `KATAKV WITH`, an empty token has seen nothing.
            ("SESSION", [token]) if token.is_empty() => Ok(Answer::OK),
            ("SESSION", [token]) => merge(connection, user, &parse(token)?).await,
            ("CONFIRM", []) | ("FATE", [_, _]) if is_too_late(connection, user) => Err(Failure::not_begun()),
            ("CONFIRM", []) => confirm(connection, user).await,
            ("FATE", [partition, entry]) => {
                let (partition, at): (Partition, EntryId) = (parse(partition)?, parse(entry)?);
                let report = connection.client.fate(partition, at).await?;
                Ok(Answer::Status(match report.fate {
                    Fate::Committed => "committed",
                    Fate::Truncated => "truncated",
                    Fate::Unknown => "unknown",
                }))
            }
            ("LEVEL", []) => Ok(Answer::text(connection.level.to_string())),
            ("LEVEL", [wanted]) => {
                connection.level = level_named(&String::from_utf8_lossy(wanted)).map_err(Failure::error)?;
                Ok(Answer::OK)
            }
            ("READS", []) => Ok(Answer::text(format!("{:?}", connection.reads).to_lowercase())),
            ("READS", [wanted]) => {
                connection.reads = match uppercase(wanted).as_str() {
                    "LEADER" => Reads::Leader,
                    "SESSION" => Reads::Session,
                    _ => return Err(Failure::error("reads are of the leader or of the session")),
                };
                Ok(Answer::OK)
            }
            ("PIPELINES", []) => Ok(Answer::text(if connection.splits_pipelines {
                "split"
            } else {
                "ordered"
            })),
            ("PIPELINES", [wanted]) => {
                connection.splits_pipelines = match uppercase(wanted).as_str() {
                    "ORDERED" => false,
                    "SPLIT" => true,
                    _ => return Err(Failure::error("pipelines are ordered or split")),
                };
                Ok(Answer::OK)
            }
            _ => Err(unknown_subcommand(words)),
        }
    })
}

/// Whether a request about the session's positions must not begin, because of a timeout in this pipeline.
fn is_too_late(connection: &Connection, user: &User) -> bool {
    connection.has_session_timed_out(user.token())
        || connection.is_unavailable(Access::Reads, user.session().positions())
}

/// Merges `other` into the user's session. After a timeout in the pipeline, only a merge that asks no replica
/// may begin.
async fn merge(connection: &Connection, user: &User, other: &Session) -> Result<Answer, Failure> {
    if is_too_late(connection, user) && user.session().merge(other).is_err() {
        return Err(Failure::not_begun());
    }
    let mut session = user.session();
    let lost = connection.client_of(user).merge(&mut session, other).await?;
    Partition::all().for_each(|partition| user.adopt_session(partition, &session));
    let report = |(partition, range)| connection.failure_for(user, Error::Lost { partition, range });
    Failure::combine(lost.into_iter().map(report).collect()).map_or(Ok(Answer::OK), Err)
}

/// Waits until the fate of the session's writes is decided, and lists the lost ranges. Each range is reported
/// once, as with the error `LOST`.
async fn confirm(connection: &Connection, user: &User) -> Result<Answer, Failure> {
    let mut session = user.session();
    let lost = connection.client_of(user).confirm(&mut session).await?;
    Partition::all().for_each(|partition| user.adopt_session(partition, &session));
    let reported = lost.into_iter().map(|(partition, range)| {
        connection.observe(user, partition, Observation::Lost(range));
        Answer::text(format!("{partition} {range}"))
    });
    Ok(Answer::List(reported.collect()))
}

fn parse<T: FromStr<Err: std::fmt::Display>>(word: &Bytes) -> Result<T, Failure> {
    String::from_utf8_lossy(word).parse().map_err(Failure::error)
}
