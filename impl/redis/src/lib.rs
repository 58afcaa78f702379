//! The Redis protocol: clients of Redis can use this store as they are.
//!
//! Nodes and routers listen for them at an address of their own, and execute their commands as clients of the
//! cluster. By default, leaders answer the reads. Each connection has a
//! [`Session`](katakv_wire::session::Session), too: so it learns of a loss, and can read from followers
//! without going back in time.
//!
//! - `request.rs`: bytes to commands; `answer.rs` and `failure.rs`: answers to bytes
//! - `connection.rs`: the loop of a connection; `outbox.rs`: answers that the client has yet to read
//! - `settings.rs`: what an operator chooses
//! - `commands/`: every command, each in one place. They work on `state.rs`, what a connection remembers,
//!   `user.rs`, who has sent a command, `queue.rs`, the commands of a transaction, and `topology.rs`, which
//!   server has which slots
//! - `commands/keyspace/`: reads the keys that commands need, and makes their changes as one transaction
//!
//! What differs from Redis is in `specs/running/redis.md`.

#![allow(missing_docs, reason = "for the other crates of the store alone")]

mod answer;
mod commands;
mod connection;
mod cursors;
mod failure;
mod outbox;
mod request;
mod settings;

pub use commands::topology::RedisNodes;
pub use settings::{Reads, RedisSettings};

use commands::info::Statistics;
use commands::keyspace::WriteBatchers;
use commands::listing::NotifiedAddresses;
use commands::scripts::{Scripts, Threads};
use cursors::Cursors;
use katakv_client::client::{Client, Cluster};
use katakv_listener::accept;
use katakv_listener::capacity::Capacity;
use katakv_listener::closing::Closing;
use katakv_listener::listener::Listener;
use katakv_platform as platform;
use katakv_platform::tcp::BoxFuture;
use katakv_wire::clock::Clock;
use katakv_wire::security::Credentials;
use rand::RngExt;
use std::sync::Arc;
use tokio::time::Instant;

/// What the Redis clients of this process share.
pub struct Gateway {
    client: Client,
    cluster: Cluster,
    /// The Redis addresses and leaders of the nodes, if each node has its own slots.
    nodes: Option<RedisNodes>,
    credentials: Option<Credentials>,
    capacity: Arc<Capacity>,
    closing: Closing,
    settings: RedisSettings,
    cursors: Cursors,
    scripts: Scripts,
    script_threads: Threads,
    batchers: WriteBatchers,
    statistics: Statistics,
    notified_addresses: NotifiedAddresses,
    clock: Arc<Clock>,
    started: Instant,
    /// Names this process to clients of Redis Cluster.
    id: String,
}

impl Gateway {
    /// Creates a gateway that sends commands to `cluster`. Its connections count against `capacity`, like
    /// those of other clients.
    pub fn new(
        cluster: Cluster,
        nodes: Option<RedisNodes>,
        credentials: Option<Credentials>,
        capacity: Arc<Capacity>,
        closing: Closing,
        clock: Arc<Clock>,
    ) -> Gateway {
        let mut rng = platform::rng();
        Gateway {
            client: Client::for_others(cluster.clone()),
            cluster,
            nodes,
            credentials,
            capacity,
            closing,
            settings: RedisSettings::default(),
            cursors: Cursors::default(),
            scripts: Scripts::default(),
            script_threads: Threads::default(),
            batchers: WriteBatchers::default(),
            statistics: Statistics::default(),
            notified_addresses: NotifiedAddresses::default(),
            clock,
            started: Instant::now(),
            id: (0..5).map(|_| format!("{:08x}", rng.random::<u32>())).collect(),
        }
    }

    /// The time of the cluster, in milliseconds since the Unix epoch.
    fn now_ms(&self) -> u64 {
        self.clock.now().earliest_ms
    }

    /// Serves `listener` until the server stops, and returns when all connections have ended.
    pub fn run(self, settings: RedisSettings, listener: Listener) -> BoxFuture<'static, ()> {
        // Box the future, so that only this crate compiles the commands.
        Box::pin(Arc::new(Gateway { settings, ..self }).accept(listener))
    }

    async fn accept(self: Arc<Self>, listener: Listener) {
        let serve = |socket, handle, place| connection::serve(socket, handle, place, Arc::clone(&self));
        accept::run(listener, &self.capacity.places, self.closing.begun(), serve).await;
    }
}
