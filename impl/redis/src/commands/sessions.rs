//! What Redis has no words for: sessions, lost writes, levels.

use super::{AnswerFuture, Command, Run, capitals, unknown_subcommand};
use crate::answer::Answer;
use crate::connection::Connection;
use crate::failure::Failure;
use katakv_client::client::{AckLevel, EntryId, Partition, Session};
use katakv_core::{Bytes, Fate};
use std::str::FromStr;

pub(super) const COMMANDS: &[Command] = &[Command {
    name: "KATAKV",
    syntax: "TOKEN | SESSION token | CONFIRM | FATE partition entry | LEVEL [leader | quorum | all]",
    summary: "TOKEN: what this connection has seen. SESSION: goes on from such a token, of any connection. \
              CONFIRM: waits until the writes of the session are decided, and returns the lost ones. FATE: what \
              became of a write. LEVEL: when writes are acknowledged",
    arity: -2,
    run: Run::Cluster(run),
    ..Command::BASE
}];

fn run<'a>(connection: &'a mut Connection, words: &'a [Bytes]) -> AnswerFuture<'a> {
    Box::pin(async move {
        match (capitals(&words[1]).as_str(), &words[2..]) {
            ("TOKEN", []) => Ok(Answer::text(connection.session.to_string())),
            ("SESSION", [token]) => {
                let token: Session = parse(token)?;
                connection.session.merge(&token).map_err(Failure::error)?;
                Ok(Answer::OK)
            }
            ("CONFIRM", []) => confirm(connection).await,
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
                let wanted = String::from_utf8_lossy(wanted).to_ascii_lowercase();
                let mut levels = [AckLevel::Leader, AckLevel::Quorum, AckLevel::All].into_iter();
                let level = levels.find(|level| level.to_string() == wanted);
                connection.level = level.ok_or_else(|| Failure::error("a level is leader, quorum or all"))?;
                Ok(Answer::OK)
            }
            _ => Err(unknown_subcommand(words)),
        }
    })
}

/// Each lost range is reported once, as with the error LOST.
async fn confirm(connection: &mut Connection) -> Result<Answer, Failure> {
    let lost = connection.client.confirm(&mut connection.session).await?;
    let reported = lost.iter().map(|(partition, range)| {
        connection.forget(*partition, range);
        Answer::text(format!("{partition} {range}"))
    });
    Ok(Answer::List(reported.collect()))
}

fn parse<T: FromStr<Err: std::fmt::Display>>(word: &Bytes) -> Result<T, Failure> {
    String::from_utf8_lossy(word).parse().map_err(Failure::error)
}
