//! The closed loop of clients.

use hdrhistogram::Histogram;
use rand::rngs::StdRng;
use rand::{Rng, RngExt, SeedableRng};
use std::future::Future;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// The highest latency that is recorded. The histograms begin at 1 µs, and keep three significant digits.
const LATENCY_US_MAX: u64 = 60_000_000;
const LATENCY_DIGITS: u8 = 3;

/// How many writes are in flight while the keys are filled.
const FILL_WRITERS: usize = 64;

/// What the clients do, and for how long.
#[derive(Clone, Copy, Debug)]
pub struct Workload {
    /// How many operations are in flight.
    pub clients: usize,
    /// How long the load is measured.
    pub measured: Duration,
    /// How long the load runs before it is measured.
    pub warm_up: Duration,
    /// How many keys there are. Each operation chooses one at random.
    pub keys: u64,
    /// The size of a value. Values are random bytes.
    pub value_bytes: usize,
    /// The percentage of operations that are reads.
    pub reads_percent: u8,
    /// The kind of write that all other operations are.
    pub write: Write,
}

/// A kind of write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Write {
    /// Set one key
    Put,
    /// Set one key for ten minutes. etcd needs a lease for that, and so a second request
    Ttl,
    /// Set the key and a second one of its partition, atomically
    Transaction,
    /// Remove one key, which need not exist
    Delete,
}

/// How long the key of a [`Write::Ttl`] lives.
pub(super) const TTL: Duration = Duration::from_mins(10);

/// The keys of a [`Write::Transaction`]. The hash tag puts the second one into the partition of `key`.
pub(super) fn transaction_keys(key: &[u8]) -> [Vec<u8>; 2] {
    [key.to_vec(), [b"{", key, b"}"].concat()]
}

/// A client of a store. It does one operation at a time. Its clones share its connections.
pub trait StoreClient: Clone + Send + 'static {
    /// Makes one write of this `kind`. The error is a message for the user.
    fn write(
        &mut self,
        kind: Write,
        key: &[u8],
        value: &[u8],
    ) -> impl Future<Output = Result<(), String>> + Send;

    /// Reads `key`, which may have no value.
    fn get(&mut self, key: &[u8]) -> impl Future<Output = Result<(), String>> + Send;
}

/// What all clients have measured together.
#[derive(Debug)]
pub struct Measurements {
    /// The latency of each put, in microseconds.
    pub puts: Histogram<u64>,
    /// The latency of each read, in microseconds.
    pub gets: Histogram<u64>,
    /// How many operations failed.
    pub failed: u64,
    /// The first error.
    pub failure: Option<String>,
}

impl Measurements {
    pub(super) fn new() -> Measurements {
        let histogram =
            || Histogram::new_with_max(LATENCY_US_MAX, LATENCY_DIGITS).expect("the bounds are a histogram's");
        Measurements {
            puts: histogram(),
            gets: histogram(),
            failed: 0,
            failure: None,
        }
    }

    fn add(&mut self, other: Measurements) {
        for (own, others) in [(&mut self.puts, other.puts), (&mut self.gets, other.gets)] {
            own.add(others).expect("all histograms have the same bounds");
        }
        self.failed += other.failed;
        self.failure = self.failure.take().or(other.failure);
    }
}

fn key(number: u64) -> String {
    format!("bench/{number:012}")
}

/// Writes every key of `load` once, because a read that finds nothing would be faster than a real one.
///
/// # Errors
/// Returns the error of a failed write.
pub async fn preload_keys<C: StoreClient>(load: Workload, clients: &[C]) -> Result<(), String> {
    let mut writers = JoinSet::new();
    for (first, mut client) in (0..FILL_WRITERS as u64).zip(clients.iter().cycle().cloned()) {
        writers.spawn(async move {
            let mut random = StdRng::seed_from_u64(first);
            let mut value = vec![0; load.value_bytes];
            for number in (first..load.keys).step_by(FILL_WRITERS) {
                random.fill_bytes(&mut value);
                client.write(Write::Put, key(number).as_bytes(), &value).await?;
            }
            Ok(())
        });
    }
    writers.join_all().await.into_iter().collect()
}

/// Runs `load`.
pub async fn measure<C: StoreClient>(load: Workload, clients: Vec<C>) -> Measurements {
    let begin = Instant::now() + load.warm_up;
    let mut loops = JoinSet::new();
    for (seed, client) in (0..).zip(clients) {
        loops.spawn(run(load, client, seed, begin));
    }
    let mut measured = Measurements::new();
    while let Some(result) = loops.join_next().await {
        match result {
            Ok(other) => measured.add(other),
            Err(error) => {
                measured.failed += 1;
                measured.failure.get_or_insert(error.to_string());
            }
        }
    }
    measured
}

async fn run<C: StoreClient>(load: Workload, mut client: C, seed: u64, begin: Instant) -> Measurements {
    let mut random = StdRng::seed_from_u64(seed);
    let mut value = vec![0; load.value_bytes];
    random.fill_bytes(&mut value);
    let end = begin + load.measured;
    let mut measured = Measurements::new();
    loop {
        let key = key(random.random_range(0..load.keys));
        let reads = random.random_range(0..100) < load.reads_percent;
        let sent = Instant::now();
        if sent >= end {
            return measured;
        }
        let result = if reads {
            client.get(key.as_bytes()).await
        } else {
            client.write(load.write, key.as_bytes(), &value).await
        };
        if sent < begin {
            continue;
        }
        match result {
            Ok(()) => {
                let latency_us = u64::try_from(sent.elapsed().as_micros()).unwrap_or(u64::MAX);
                let histogram = if reads {
                    &mut measured.gets
                } else {
                    &mut measured.puts
                };
                histogram.saturating_record(latency_us.max(1));
            }
            Err(failure) => {
                measured.failed += 1;
                measured.failure.get_or_insert(failure);
                // A store that is down fails at once. This keeps the loop from spinning.
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::Report;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    /// Counts the puts. Every third one fails.
    #[derive(Clone)]
    struct Counting(Arc<AtomicU64>);

    impl StoreClient for Counting {
        async fn write(&mut self, _: Write, key: &[u8], value: &[u8]) -> Result<(), String> {
            assert!(key.starts_with(b"bench/") && value.len() == 7);
            tokio::time::sleep(Duration::from_millis(1)).await;
            match self.0.fetch_add(1, Ordering::Relaxed) % 3 {
                2 => Err("the third".to_owned()),
                _ => Ok(()),
            }
        }

        async fn get(&mut self, _key: &[u8]) -> Result<(), String> {
            tokio::time::sleep(Duration::from_millis(1)).await;
            Ok(())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn measures_successes_and_counts_failures() {
        let puts = Arc::new(AtomicU64::new(0));
        let load = Workload {
            clients: 2,
            measured: Duration::from_millis(200),
            warm_up: Duration::ZERO,
            keys: 10,
            value_bytes: 7,
            reads_percent: 50,
            write: Write::Put,
        };
        let clients = vec![Counting(puts.clone()), Counting(puts.clone())];
        let report = Report::of("fake".to_owned(), load, measure(load, clients).await);
        assert_eq!(report.puts.count + report.failed, puts.load(Ordering::Relaxed));
        assert_eq!(report.failure.as_deref(), Some("the third"));
        assert!(report.puts.p50_us >= 1_000, "{report:?}");
        let table = Report::table(std::slice::from_ref(&report));
        let rows: Vec<Vec<&str>> = table
            .lines()
            .map(|row| row.split_whitespace().collect())
            .collect();
        for (row, what) in rows[1..].iter().zip(["put", "get"]) {
            assert_eq!(row[..5], ["fake", "2", "7", "10", what], "{table}");
            assert_eq!(row.last(), Some(&report.failed.to_string().as_str()), "{table}");
        }
        assert_eq!(rows.len(), 3, "{table}");
    }
}
