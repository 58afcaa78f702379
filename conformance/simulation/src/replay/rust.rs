//! A session of the Rust client.

use super::sessions::{Answer, Operation};
use katakv_client::client::{Client, Error, Session};
use katakv_core::{AckLevel, Bytes, EntryId, Partition};

pub(super) struct RustSession {
    client: Client,
    session: Session,
    last_write: Option<(Partition, EntryId)>,
}

impl RustSession {
    pub fn new(client: Client) -> RustSession {
        RustSession {
            client,
            session: Session::default(),
            last_write: None,
        }
    }

    /// Executes the operations one by one. After `LOST` the session goes on without the lost writes, as a
    /// Redis connection does.
    pub async fn execute(&mut self, pipeline: &[Operation]) -> Vec<Answer> {
        let mut answers = Vec::new();
        for operation in pipeline {
            answers.push(match self.call(operation.clone()).await {
                Ok(answer) => answer,
                Err(Error::Lost { partition, range }) => {
                    self.session.forget(partition, &range);
                    Answer::Lost(partition)
                }
                Err(error @ Error::OutcomeUnknown { .. }) => Answer::Unknown(error.to_string()),
                Err(error) => Answer::Failed(error.to_string()),
            });
        }
        answers
    }

    async fn call(&mut self, operation: Operation) -> Result<Answer, Error> {
        let RustSession { client, session, .. } = self;
        match operation {
            Operation::Put {
                key, value, level, ..
            } => {
                let written = client.put(session, key.clone(), value, level).await?;
                self.last_write = Some((Partition::of_key(&key), written.at));
            }
            Operation::Get {
                key,
                is_linearizable,
                form,
            } => {
                return Ok(Answer::Value(match (is_linearizable, form) {
                    (true, 0) => client.get_newest(session, key).await?.value,
                    (true, _) => client.get_linearizable(session, key).await?.value,
                    (false, 1 | 2) => self.scan_for(key).await?,
                    (false, _) => client.get(session, key).await?.value,
                }));
            }
            Operation::Wait => {
                if let Some((partition, at)) = self.last_write {
                    client.await_level(partition, at, AckLevel::Quorum).await?;
                }
            }
            Operation::Merge => {
                // A loss stays in the session, so the next read must report it.
                client.confirm(session).await?;
                client.merge(session, &Session::default()).await?;
            }
            Operation::Resume => {
                let parsed = session.to_string().parse::<Session>();
                *session = parsed.map_err(|error| Error::Invalid(error.to_string()))?;
            }
        }
        Ok(Answer::Done)
    }

    /// Reads `key` by scanning up to its partition. The key must not be a prefix of another key.
    async fn scan_for(&mut self, key: Bytes) -> Result<Option<Bytes>, Error> {
        let mut cursor = None;
        loop {
            let mut page = self
                .client
                .scan(&mut self.session, key.clone(), cursor.as_ref(), 2)
                .await?;
            if page.partition >= Partition::of_key(&key) {
                return Ok(page.items.pop().map(|(_, found)| found.value));
            }
            cursor = page.next;
        }
    }
}
