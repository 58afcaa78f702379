//! KataKV, through its own client.

use crate::bench::StoreClient;
use katakv_client::client::Client;
use katakv_core::AckLevel;
use katakv_wire::session::Session;

/// What a read must see.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum ReadLevel {
    /// The writes of the same client. Any replica can answer
    Session,
    /// Every write acknowledged at level `quorum` or `all`. Only the leader can answer
    Linearizable,
}

/// A client with a session.
#[derive(Clone)]
pub struct KataKv {
    client: Client,
    session: Session,
    level: AckLevel,
    reads: ReadLevel,
}

impl KataKv {
    /// A client whose writes are acknowledged at `level`.
    pub fn new(client: Client, level: AckLevel, reads: ReadLevel) -> KataKv {
        KataKv {
            client,
            session: Session::default(),
            level,
            reads,
        }
    }
}

impl StoreClient for KataKv {
    async fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), String> {
        let written = self.client.put(&mut self.session, key, value, self.level).await;
        written.map(drop).map_err(|error| error.to_string())
    }

    async fn get(&mut self, key: &[u8]) -> Result<(), String> {
        let session = &mut self.session;
        let got = match self.reads {
            ReadLevel::Session => self.client.get(session, key).await,
            ReadLevel::Linearizable => self.client.get_linearizable(session, key).await,
        };
        got.map(drop).map_err(|error| error.to_string())
    }
}
