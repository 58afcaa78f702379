//! Executes a [`Request`] of the history by calling the real client.

use super::requests::keys;
use crate::history::{Answer, Read, Request};
use katakv_client::client::{Client, EntryId, Error, GetResponse, Session};

pub async fn call(client: &Client, session: &mut Session, request: Request) -> Result<Answer, Error> {
    match request {
        Request::Write { transaction, level } => client
            .transact(session, transaction, level)
            .await
            .map(Answer::Written),
        Request::Get { key, read } => Ok(Answer::Value(match read {
            Read::Session => client.get(session, key).await?,
            Read::Linearizable => client.get_linearizable(session, key).await?,
            Read::Stale => {
                let got = client.get_stale(key).await?;
                GetResponse {
                    value: got.value,
                    version: got.version,
                    expires_ms: None,
                    at: got.at,
                    node: got.node,
                }
            }
        })),
        Request::Scan {
            prefix,
            cursor,
            keys_max,
        } => client
            .scan(session, prefix, cursor.as_ref(), keys_max)
            .await
            .map(Answer::Page),
        Request::AwaitLevel { partition, at, level } => client
            .await_level(partition, at, level)
            .await
            .map(Answer::Written),
        Request::Fate { partition, at } => client
            .fate(partition, at)
            .await
            .map(|report| Answer::Fate(report.fate)),
        Request::Quarantine { node, partition } => {
            let mut entries = Vec::new();
            let mut next = Some(EntryId::ZERO);
            while let Some(from) = next {
                let page = client.quarantine(node, partition, from).await?;
                entries.extend(page.entries.into_iter().map(|entry| entry.id));
                next = page.next;
            }
            Ok(Answer::Quarantine(entries))
        }
        Request::AskLeader { partition, .. } => {
            let key = keys(partition)[0].clone();
            client.get_linearizable(session, key).await.map(Answer::Value)
        }
        Request::Confirm => client.confirm(session).await.map(Answer::Confirmed),
        Request::Merge { token, .. } => {
            let other: Session = token.parse().map_err(invalid)?;
            session.merge(&other).map_err(invalid)?;
            Ok(Answer::Merged)
        }
    }
}

fn invalid(error: impl ToString) -> Error {
    Error::Invalid(error.to_string())
}
