//! KataKV, through its own client.

use crate::bench::workload::{StoreClient, TTL, Write, transaction_keys};
use katakv_client::client::Client;
use katakv_core::{AckLevel, Op, Transaction};
use katakv_wire::session::Session;
use katakv_wire::wire::Error;

/// What a read asks for, and what it must see.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum ReadKind {
    /// The writes of the same client. Any replica can answer
    Session,
    /// Every write acknowledged at level `quorum` or `all`. Only the leader can answer
    Linearizable,
    /// Nothing. Any replica can answer, even without a leader
    Stale,
    /// As `session`, but a read is a scan of the hundred keys that share a prefix with its key
    Scan,
}

/// The prefix that a [`ReadKind::Scan`] reads: all of `key` but its last two digits.
pub(super) fn scan_prefix(key: &[u8]) -> &[u8] {
    &key[..key.len().saturating_sub(2)]
}

/// A client with a session.
#[derive(Clone)]
pub struct KataKv {
    client: Client,
    session: Session,
    level: AckLevel,
    reads: ReadKind,
}

impl KataKv {
    /// A client whose writes are acknowledged at `level`.
    pub fn new(client: Client, level: AckLevel, reads: ReadKind) -> KataKv {
        KataKv {
            client,
            session: Session::default(),
            level,
            reads,
        }
    }

    async fn scan(&mut self, prefix: &[u8]) -> Result<(), Error> {
        let mut cursor = None;
        loop {
            cursor = self
                .client
                .scan(&mut self.session, prefix, cursor.as_ref(), 100)
                .await?
                .next;
            if cursor.is_none() {
                return Ok(());
            }
        }
    }
}

impl StoreClient for KataKv {
    async fn write(&mut self, kind: Write, key: &[u8], value: &[u8]) -> Result<(), String> {
        let client = &self.client;
        let session = &mut self.session;
        let level = self.level;
        let written = match kind {
            Write::Put => client.put(session, key, value, level).await,
            Write::Ttl => client.put_with_ttl(session, key, value, TTL, level).await,
            Write::Transaction => {
                let put = |key: Vec<u8>| Op::Put {
                    key: key.into(),
                    value: value.into(),
                };
                let transaction = Transaction {
                    conditions: Vec::new(),
                    ops: transaction_keys(key).map(put).into(),
                };
                client.transact(session, transaction, level).await
            }
            Write::Delete => client.delete(session, key, level).await,
        };
        written.map(drop).map_err(|error| error.to_string())
    }

    async fn get(&mut self, key: &[u8]) -> Result<(), String> {
        let session = &mut self.session;
        let got = match self.reads {
            ReadKind::Session => self.client.get(session, key).await.map(drop),
            ReadKind::Linearizable => self.client.get_linearizable(session, key).await.map(drop),
            ReadKind::Stale => self.client.get_stale(key).await.map(drop),
            ReadKind::Scan => self.scan(scan_prefix(key)).await,
        };
        got.map_err(|error| error.to_string())
    }
}
