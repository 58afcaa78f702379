//! Reads of one key, and questions about a write.
//!
//! A session read is answered from a state that includes what the session has seen, or with LOST. A stale
//! read needs no leader, no majority and no session. It adds nothing to a session either: a later session
//! read may be of an older state.

use super::Client;
use super::write::WriteResponse;
use crate::client::routing::answers::includes;
use katakv_common::connection::backoff::Backoff;
use katakv_common::session::Session;
use katakv_common::wire::{Error, Response};
use katakv_core::{AckLevel, Bytes, EntryId, Fate, NodeId, Partition, Payload, Reply, RequestBody};

/// The answer to a read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetResponse {
    /// The key's value; `None` if the key does not exist.
    pub value: Option<Bytes>,
    /// The entry that last changed the key: a condition names it. `None` if the key does not exist.
    pub version: Option<EntryId>,
    /// When the key expires, in milliseconds since the Unix epoch; `None` if it does not.
    pub expires_ms: Option<u64>,
    /// The last entry of the state that was read.
    pub at: EntryId,
    /// The replica that answered.
    pub node: NodeId,
}

/// The answer to a stale read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StaleGetResponse {
    /// The key's value; `None` if the key does not exist.
    pub value: Option<Bytes>,
    /// The entry that last changed the key; `None` if the key does not exist.
    pub version: Option<EntryId>,
    /// The last entry of the state that was read.
    pub at: EntryId,
    /// How many later entries the replica had in its log, committed or not. There may be more that it had not
    /// received.
    pub lag: u64,
    /// The leader that the replica followed. `None`: it may be cut off, and behind by any number.
    pub leader: Option<NodeId>,
    /// The replica that answered.
    pub node: NodeId,
}

/// What became of a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FateReport {
    /// Its fate. `Unknown` if none of the replicas that answered knows.
    pub fate: Fate,
    /// The replica that said so.
    pub node: NodeId,
    /// What a truncated write was to do, if that replica has it in quarantine.
    pub lost: Option<Payload>,
}

impl Client {
    /// Reads `key` from a state that includes everything that the session has seen of its partition.
    pub async fn get(&self, session: &mut Session, key: impl Into<Bytes>) -> Result<GetResponse, Error> {
        let key = key.into();
        let partition = Partition::of_key(&key);
        let body = |seen| RequestBody::Read {
            key: key.clone(),
            seen,
        };
        let response = self.read(session, partition, body).await?;
        value(session, partition, response)
    }

    /// Reads `key` linearizably: includes every write that was acknowledged to any client at level `quorum`
    /// or `all`, whatever the session has seen. Only the leader answers.
    ///
    /// What the session has seen may be lost, or not committed yet. The leader is not asked about that, so a
    /// session read comes first, if the session has seen anything of the partition.
    pub async fn get_linearizable(
        &self,
        session: &mut Session,
        key: impl Into<Bytes>,
    ) -> Result<GetResponse, Error> {
        let key = key.into();
        let partition = Partition::of_key(&key);
        if session.seen(partition) != EntryId::ZERO {
            self.get(session, key.clone()).await?;
        }
        let body = RequestBody::LinearizableRead { key };
        let response = self.request(None, partition, &body).await?;
        session.bind_cluster(response.cluster)?;
        value(session, partition, response)
    }

    /// As [`Client::get_linearizable`], but it asks the leader first. Mostly that answer shows by itself that it includes
    /// what the session has seen: within an epoch there is one log. Only otherwise a session read follows.
    #[doc(hidden)]
    pub async fn get_newest(&self, session: &mut Session, key: Bytes) -> Result<GetResponse, Error> {
        let partition = Partition::of_key(&key);
        let body = RequestBody::LinearizableRead { key: key.clone() };
        let response = self.read_after(session, partition, body).await?;
        let (newest, seen) = (
            value(&mut Session::default(), partition, response)?,
            session.seen(partition),
        );
        let is_included = seen == EntryId::ZERO || seen.epoch == newest.at.epoch && seen <= newest.at;
        if !is_included || session.in_doubt(partition).is_some() {
            // Both states are committed, so the later one includes the other.
            let own = self.get(session, key).await?;
            if own.at > newest.at {
                return Ok(own);
            }
        }
        session.record_read(partition, newest.at);
        Ok(newest)
    }

    /// Reads `key` in whatever state the first replica has that answers, also while there is no leader. The
    /// answer says how old the state is, as far as that replica knows.
    pub async fn get_stale(&self, key: impl Into<Bytes>) -> Result<StaleGetResponse, Error> {
        let key = key.into();
        let partition = Partition::of_key(&key);
        let Response { node, reply, .. } = self
            .request(None, partition, &RequestBody::StaleRead { key })
            .await?;
        let Reply::StaleValue {
            value,
            version,
            at,
            lag,
            leader,
        } = reply
        else {
            return Err(Client::unexpected_reply());
        };
        Ok(StaleGetResponse {
            value,
            version,
            at,
            lag,
            leader,
            node,
        })
    }

    /// Asks what became of the entry `at` of `partition`: after an unknown outcome, or LOST.
    pub async fn fate(&self, partition: Partition, at: EntryId) -> Result<FateReport, Error> {
        let Response { node, reply, .. } = self.request(None, partition, &RequestBody::Fate { at }).await?;
        match reply {
            Reply::Fate { fate, lost, .. } => Ok(FateReport { fate, node, lost }),
            _ => Err(Client::unexpected_reply()),
        }
    }

    /// Waits until the entry `at` of `partition` has reached `level`, for as long as the deadline allows. Any
    /// client may ask: it needs only the write's entry.
    pub async fn await_level(
        &self,
        partition: Partition,
        at: EntryId,
        level: AckLevel,
    ) -> Result<WriteResponse, Error> {
        let backoff = Backoff::new(self.options.timeout);
        let (mut client, mut not_yet) = (self.clone(), None);
        loop {
            let body = RequestBody::AwaitLevel { at, level };
            let response = client.request(None, partition, &body).await;
            // If nobody answers in the time that is left, the last answer still holds.
            let response = response.map_err(|error| match error {
                Error::Unavailable { .. } => not_yet.take().unwrap_or(error),
                error => error,
            });
            let Response { node, reply, .. } = response?;
            let copies = match reply {
                Reply::Written { copies, .. } => {
                    return Ok(WriteResponse {
                        at,
                        copies,
                        node,
                        value: None,
                    });
                }
                Reply::Lost(range) => return Err(Error::Lost { partition, range }),
                Reply::NotYet { copies, .. } => copies,
                _ => return Err(Client::unexpected_reply()),
            };
            let error = Error::NotYet { at, copies, node };
            let Some(left) = backoff.remaining() else {
                return Err(error);
            };
            client = self.with_timeout(left);
            not_yet = Some(error);
        }
    }

    /// Sends the session read that `body` makes of what the session has seen.
    pub(super) async fn read(
        &self,
        session: &mut Session,
        partition: Partition,
        body: impl Fn(EntryId) -> RequestBody,
    ) -> Result<Response, Error> {
        self.resolve_in_doubt(session, partition, &body).await?;
        let seen = session.seen(partition);
        self.read_after(session, partition, body(seen)).await
    }

    /// Finds out whether a position in doubt is committed: see [`katakv_common::session`].
    pub(super) async fn resolve_in_doubt(
        &self,
        session: &mut Session,
        partition: Partition,
        body: impl Fn(EntryId) -> RequestBody,
    ) -> Result<(), Error> {
        if let Some(in_doubt) = session.in_doubt(partition) {
            self.read_after(session, partition, body(in_doubt)).await?;
            session.resolve_in_doubt(partition);
        }
        Ok(())
    }

    async fn read_after(
        &self,
        session: &mut Session,
        partition: Partition,
        body: RequestBody,
    ) -> Result<Response, Error> {
        let response = self.request(None, partition, &body).await?;
        session.bind_cluster(response.cluster)?;
        match response.reply {
            Reply::Lost(range) => Err(Error::Lost { partition, range }),
            _ => Ok(response),
        }
    }
}

/// The value in a response. The session advances to it.
fn value(session: &mut Session, partition: Partition, response: Response) -> Result<GetResponse, Error> {
    let node = response.node;
    match response.reply {
        Reply::Value {
            value,
            version,
            expires_ms,
            at,
        } if includes(at, session.seen(partition)) => {
            session.record_read(partition, at);
            Ok(GetResponse {
                value,
                version,
                expires_ms,
                at,
                node,
            })
        }
        _ => Err(Client::unexpected_reply()),
    }
}
