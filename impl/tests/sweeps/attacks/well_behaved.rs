//! The client that must not notice an attack.

use katakv::client::{Client, Error, WriteResponse};
use katakv::session::Session;
use katakv_core::AckLevel;
use std::time::{Duration, Instant};

/// The key that it reads and writes.
pub const KEY: &str = "large";

/// The size of its values: large, so that it needs what the attackers take.
pub const VALUE_BYTES: usize = 1 << 20;

/// How many times it connects, and how many times it then writes and reads.
const ROUNDS: (usize, usize) = (8, 4);

/// What became of its operations.
#[derive(Debug, Default)]
pub struct WellBehaved {
    operations: usize,
    failures: Vec<Error>,
    worst: Duration,
}

impl WellBehaved {
    pub async fn write(client: &Client) -> Result<WriteResponse, Error> {
        let value = "v".repeat(VALUE_BYTES);
        client
            .put(&mut Session::default(), KEY, value, AckLevel::Quorum)
            .await
    }

    /// Writes and reads at the leader. It reconnects several times.
    pub async fn work(connect: impl Fn() -> Client) -> WellBehaved {
        let mut figures = WellBehaved::default();
        let (connections, repetitions) = ROUNDS;
        for _ in 0..connections {
            let client = connect();
            for _ in 0..repetitions {
                let begin = Instant::now();
                figures.record(begin, WellBehaved::write(&client).await.err());
                let begin = Instant::now();
                let read = client.get_linearizable(&mut Session::default(), KEY).await;
                figures.record(begin, read.err());
            }
        }
        println!("{figures:?}");
        figures
    }

    fn record(&mut self, begin: Instant, failure: Option<Error>) {
        self.operations += 1;
        self.failures.extend(failure);
        self.worst = self.worst.max(begin.elapsed());
    }

    pub fn assert_no_failure(&self) {
        assert!(self.operations > 0 && self.failures.is_empty(), "{self:?}");
    }
}
