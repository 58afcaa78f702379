//! The command `INFO`. It reports only figures that are measured, and leaves out the others.

use super::server::REDIS_VERSION;
use super::{AnswerFuture, scans, uppercase};
use crate::answer::Answer;
use crate::commands::state::Connection;
use crate::commands::user::User;
use katakv_core::{Bytes, Partition};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// How long `INFO` waits for the keys to be counted. Libraries send it when they connect.
const COUNT_TIMEOUT: Duration = Duration::from_millis(500);
/// Up to `ALWAYS_COUNTED_KEYS_MAX` keys are counted for every `INFO`. With more keys, the next count waits
/// for `RECOUNT_PAUSE_FACTOR` times the duration of the last one.
const ALWAYS_COUNTED_KEYS_MAX: usize = 10_000;
const RECOUNT_PAUSE_FACTOR: u32 = 50;

/// Counters for the Redis clients of this process.
#[derive(Default)]
pub(crate) struct Statistics {
    pub(crate) clients: AtomicU64,
    /// How many clients are blocked in `WAIT`.
    pub(crate) waiting: AtomicU64,
    pub(crate) connections: AtomicU64,
    pub(crate) commands: AtomicU64,
    counting: Arc<tokio::sync::Mutex<()>>,
    counted: Mutex<Option<KeyCount>>,
}

/// A guard that adds one to a gauge, and subtracts it when dropped.
pub(crate) struct GaugeGuard<'a>(&'a AtomicU64);

impl GaugeGuard<'_> {
    pub(crate) fn of(figure: &AtomicU64) -> GaugeGuard<'_> {
        figure.fetch_add(1, Ordering::Relaxed);
        GaugeGuard(figure)
    }
}

impl Drop for GaugeGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[derive(Clone, Copy)]
struct KeyCount {
    keys: usize,
    /// How many keys have a TTL. `None` if the nodes have not reported that.
    with_ttl: Option<u32>,
    at: Instant,
    took: Duration,
}

impl KeyCount {
    fn is_recent(self) -> bool {
        self.keys > ALWAYS_COUNTED_KEYS_MAX && self.at.elapsed() < RECOUNT_PAUSE_FACTOR * self.took
    }
}

pub(super) fn run<'a>(connection: &'a mut Connection, _: &'a User, words: &'a [Bytes]) -> AnswerFuture<'a> {
    Box::pin(async move {
        let wanted: Vec<String> = words[1..].iter().map(|section| uppercase(section)).collect();
        let is_wanted = |title: &str| {
            let names = ["ALL", "DEFAULT", "EVERYTHING", title];
            wanted.is_empty()
                || wanted
                    .iter()
                    .any(|word| names.iter().any(|name| name.eq_ignore_ascii_case(word)))
        };
        let mut sections = sections(connection);
        if is_wanted("Keyspace") {
            sections.push(("Keyspace", keyspace_section(connection).await.unwrap_or_default()));
        }
        let text = |(title, lines): (&str, String)| format!("# {title}\n{lines}").replace('\n', "\r\n");
        let sections = sections.into_iter().filter(|(title, _)| is_wanted(title));
        Ok(Answer::text(sections.map(text).collect::<Vec<_>>().join("\r\n")))
    })
}

fn sections(connection: &Connection) -> Vec<(&'static str, String)> {
    let gateway = &connection.gateway;
    let figures = &connection.gateway.statistics;
    let [clients, waiting, connections, commands] = [
        &figures.clients,
        &figures.waiting,
        &figures.connections,
        &figures.commands,
    ]
    .map(|figure| figure.load(Ordering::Relaxed));
    let server = format!(
        "redis_version:{REDIS_VERSION}\nserver_name:katakv\nkatakv_version:{}\nredis_mode:{}\narch_bits:{}\n\
         process_id:{}\nrun_id:{}\ntcp_port:{}\nuptime_in_seconds:{}\n",
        env!("CARGO_PKG_VERSION"),
        connection.mode(),
        usize::BITS,
        std::process::id(),
        gateway.id,
        connection.own_address.port(),
        gateway.started.elapsed().as_secs(),
    );
    let memory = resident_bytes().map(|bytes| format!("used_memory:{bytes}\nused_memory_rss:{bytes}\n"));
    let buffers = gateway.capacity.incomplete_requests.taken() + gateway.capacity.unread_replies.taken();
    let memory = format!("{}mem_clients_normal:{buffers}\n", memory.unwrap_or_default());
    vec![
        ("Server", server),
        (
            "Clients",
            format!("connected_clients:{clients}\nblocked_clients:{waiting}\n"),
        ),
        ("Memory", memory),
        // The port does not listen while the node loads, and every write goes to a log.
        ("Persistence", "loading:0\naof_enabled:1\n".into()),
        (
            "Stats",
            format!("total_connections_received:{connections}\ntotal_commands_processed:{commands}\n"),
        ),
        ("Replication", "role:master\n".into()),
        (
            "Cluster",
            format!("cluster_enabled:{}\n", u8::from(gateway.nodes.is_some())),
        ),
    ]
}

fn resident_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let kib = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    Some(kib.split_whitespace().next()?.parse::<u64>().ok()? << 10)
}

/// Builds the section `Keyspace` from the last count of the keys. A count reads all keys, so it runs in the
/// background, and not often.
async fn keyspace_section(connection: &Connection) -> Option<String> {
    let figures = &connection.gateway.statistics;
    let recount = async {
        let counting = Arc::clone(&figures.counting).lock_owned().await;
        if !figures.counted.lock().is_some_and(KeyCount::is_recent) {
            let mut fork = connection.fork();
            // The count goes on in the background, so it must not raise the minimum read position.
            fork.positions = Arc::new(Mutex::new(connection.positions.lock().clone()));
            let count = async move {
                let counted = count_keys(&fork).await;
                *fork.gateway.statistics.counted.lock() = counted;
                drop(counting);
            };
            drop(tokio::spawn(count).await);
        }
    };
    drop(timeout(COUNT_TIMEOUT, recount).await);
    let KeyCount {
        keys, with_ttl, at, ..
    } = (*figures.counted.lock()).filter(|counted| counted.keys > 0)?;
    let expires = with_ttl.map_or(String::new(), |count| format!(",expires={count}"));
    Some(format!(
        "db0:keys={keys}{expires}\nkatakv_keys_counted_seconds_ago:{}\n",
        at.elapsed().as_secs()
    ))
}

async fn count_keys(connection: &Connection) -> Option<KeyCount> {
    let started = Instant::now();
    let partitions = connection.own_partitions().await.ok()?;
    // Count in a new session, so that the client's own commands still find any lost write.
    let keys = scans::count_keys(connection, &User::default(), partitions.clone())
        .await
        .ok()?;
    let nodes = connection.gateway.cluster.versions().await.nodes;
    let of = |partition: &Partition| {
        let counts = nodes.iter().flatten().filter_map(|node| node.ttl_keys);
        counts.map(|counts| counts[usize::from(partition.0)]).max()
    };
    Some(KeyCount {
        keys,
        with_ttl: partitions.iter().map(of).sum(),
        at: Instant::now(),
        took: started.elapsed(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn many_keys_are_counted_for_a_fiftieth_of_the_time_at_most() {
        for (keys, seconds, is_recent) in [(10_000, 0, false), (10_001, 99, true), (10_001, 100, false)] {
            let last = KeyCount {
                keys,
                with_ttl: None,
                at: Instant::now(),
                took: Duration::from_secs(2),
            };
            tokio::time::advance(Duration::from_secs(seconds)).await;
            assert_eq!(last.is_recent(), is_recent, "{keys} keys, after {seconds} s");
        }
    }
}
