//! The names that the client had before 0.1.0. `impl/convert/README.md` lists those that cannot come back.

#![allow(deprecated, reason = "the former names refer to each other")]
#![allow(missing_docs, reason = "each note names what to read instead")]

pub use katakv_common::former::Outcome;

use super::{
    Attempts, Client, ClientOptions, Cluster, Error, FateReport, GetResponse, InvalidCursor,
    InvalidReadPreference, ReadPreference, Reapplied, Reapply, ScanResponse, Session, StaleGetResponse,
    WriteResponse,
};
use katakv_common::placement::Nodes;
use katakv_common::wire::{ClientReply, ClientRequest, Elections, QuarantinePage, Response};
use katakv_core::{AckLevel, Bytes, Entry, EntryId, Epoch, NodeId, Op, Partition, RequestBody};
use std::net::SocketAddr;
use std::time::Duration;

macro_rules! aliases {
    ($($former:ident = $today:ty,)*) => {
        $(
            #[deprecated(note = "use the type that it stands for")]
            pub type $former = $today;
        )*
    };
}

aliases! {
    Answer = Response,
    AwaitError = Error,
    Failure = Error,
    FateError = Error,
    Got = GetResponse,
    GotAny = StaleGetResponse,
    NotACursor = InvalidCursor,
    NotAPreference = InvalidReadPreference,
    Prefer = ReadPreference,
    ReadError = Error,
    Scanned = ScanResponse,
    Told = FateReport,
    TransactError = Error,
    TransferError = Error,
    Tried = Attempts,
    WriteError = Error,
    Written = WriteResponse,
}

#[deprecated(note = "use `ClientOptions`")]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// [`ClientOptions::timeout`].
    pub deadline: Duration,
    /// [`ClientOptions::catch_up_timeout`].
    pub wait: Duration,
    /// [`ClientOptions::prefer`].
    pub prefer: ReadPreference,
}

impl Default for Options {
    fn default() -> Options {
        let today = ClientOptions::default();
        Options {
            deadline: today.timeout,
            wait: today.catch_up_timeout,
            prefer: today.prefer,
        }
    }
}

impl From<Options> for ClientOptions {
    fn from(former: Options) -> ClientOptions {
        ClientOptions {
            timeout: former.deadline,
            catch_up_timeout: former.wait,
            prefer: former.prefer,
        }
    }
}

#[deprecated(note = "use `put_with_ttl`")]
pub fn put_for(key: Bytes, value: Bytes, ttl: Duration) -> Op {
    super::put_with_ttl(key, value, ttl)
}

impl Client {
    #[deprecated(note = "use `Client::with_router`")]
    pub fn router(address: SocketAddr, options: Options) -> Client {
        Client::with_router(address.into(), options.into())
    }

    #[deprecated(note = "use `Client::with_nodes`")]
    pub fn nodes(nodes: impl Into<Nodes>, options: Options) -> Client {
        Client::with_nodes(nodes, options.into())
    }

    #[deprecated(note = "use `Client::put_with_ttl`")]
    pub async fn put_for(
        &self,
        session: &mut Session,
        key: impl Into<Bytes>,
        value: impl Into<Bytes>,
        ttl: Duration,
        level: AckLevel,
    ) -> Result<Written, Error> {
        self.put_with_ttl(session, key, value, ttl, level).await
    }

    #[deprecated(note = "use `Client::get_stale`")]
    pub async fn get_any(&self, key: impl Into<Bytes>) -> Result<GotAny, Error> {
        self.get_stale(key).await
    }

    #[deprecated(note = "use `Client::transfer_leadership`")]
    pub async fn transfer(&self, partition: Partition, to: NodeId) -> Result<Epoch, Error> {
        self.transfer_leadership(partition, to).await
    }
}

impl Cluster {
    #[deprecated(note = "use `Cluster::call`")]
    pub async fn raw(&self, node: NodeId, request: ClientRequest) -> Result<ClientReply, Outcome> {
        self.call(node, request).await
    }

    #[deprecated(note = "use `Cluster::request`")]
    pub async fn read(&self, key: Bytes, seen: EntryId, wait: Duration) -> Result<Answer, Error> {
        let (partition, wait_ms) = (Partition::of_key(&key), wait.as_millis().try_into());
        let body = RequestBody::Read { key, seen };
        self.request(partition, &body, wait_ms.unwrap_or(u32::MAX)).await
    }

    #[deprecated(note = "use `Cluster::request`")]
    pub async fn any_read(&self, key: Bytes) -> Result<Answer, Error> {
        self.request(Partition::of_key(&key), &RequestBody::StaleRead { key }, 0)
            .await
    }

    #[deprecated(note = "use `Cluster::request`")]
    pub async fn linearizable_read(&self, key: Bytes) -> Result<Answer, Error> {
        self.request(Partition::of_key(&key), &RequestBody::LinearizableRead { key }, 0)
            .await
    }

    #[deprecated(note = "use `Cluster::request`")]
    pub async fn write(&self, op: Op, level: AckLevel) -> Result<Answer, Error> {
        self.request(Partition::of_key(op.key()), &RequestBody::Write { op, level }, 0)
            .await
    }

    #[deprecated(note = "use `Cluster::request`")]
    pub async fn register(&self, partition: Partition) -> Result<Answer, Error> {
        self.checked(partition, RequestBody::Register, 0).await
    }

    #[deprecated(note = "use `Cluster::request`")]
    pub async fn fate(&self, partition: Partition, at: EntryId) -> Result<Answer, Error> {
        self.checked(partition, RequestBody::Fate { at }, 0).await
    }

    #[deprecated(note = "use `Cluster::request`")]
    pub async fn await_level(
        &self,
        partition: Partition,
        at: EntryId,
        level: AckLevel,
    ) -> Result<Answer, Error> {
        let wait_ms = self.options.catch_up_timeout.as_millis().try_into();
        let body = RequestBody::AwaitLevel { at, level };
        self.checked(partition, body, wait_ms.unwrap_or(u32::MAX)).await
    }

    #[deprecated(note = "use `Client::transfer_leadership`")]
    pub async fn transfer(&self, partition: Partition, to: NodeId) -> Result<Elections, Error> {
        match self
            .send(None, ClientRequest::TransferLeadership { partition, to })
            .await?
        {
            ClientReply::Elected(elections) => Ok(elections),
            _ => Err(Client::unexpected_reply()),
        }
    }

    #[deprecated(note = "use `Client::quarantine`")]
    pub async fn quarantine(
        &self,
        node: NodeId,
        partition: Partition,
        from: EntryId,
    ) -> Result<QuarantinePage, Error> {
        match self
            .send(
                None,
                ClientRequest::Quarantine {
                    node,
                    partition,
                    from,
                },
            )
            .await?
        {
            ClientReply::Quarantine(page) => Ok(page),
            _ => Err(Client::unexpected_reply()),
        }
    }

    /// For a partition that the caller has named, which may not exist.
    async fn checked(&self, partition: Partition, body: RequestBody, wait_ms: u32) -> Result<Answer, Error> {
        body.check(partition)?;
        self.request(partition, &body, wait_ms).await
    }
}

impl Reapply {
    #[deprecated(note = "use `Reapply::apply`")]
    pub async fn again(&mut self, client: &Client, lost: &Entry) -> Result<Reapplied, Error> {
        self.apply(client, lost).await
    }
}
