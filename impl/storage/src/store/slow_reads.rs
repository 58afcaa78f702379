//! Detects that reads of the tables are very slow. A replica waits for each of its reads, so such a node
//! serves hardly any client, although it still sends heartbeats between the reads.
//!
//! An unhealthy node gets few reads, so it may stop noticing that they are slow, and lead again. A read that
//! hangs stops its worker, which looks like a dead node to the peers.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// A read that takes at least this long counts as slow. A busy processor cannot explain such a delay.
const SLOW_READ_MIN: Duration = Duration::from_millis(100);
/// The most time that is counted for one read, because the whole process may have been paused.
const COUNTED_PER_READ_MAX: Duration = Duration::from_secs(1);
/// The node counts as unhealthy once its slow reads have taken this much longer than the time between them.
const UNHEALTHY_EXCESS: Duration = Duration::from_secs(2);

/// Tracks slow reads: by how much their time exceeds the time between them, and when the last one ended.
#[derive(Debug, Default)]
pub struct SlowReads(Mutex<Option<(Duration, Instant)>>);

impl SlowReads {
    /// Records a read that started at `began` and has just ended.
    pub fn note(&self, began: Instant) {
        let now = Instant::now();
        if now - began >= SLOW_READ_MIN {
            let mut state = self.0.lock();
            let excess = excess_at(*state, began) + COUNTED_PER_READ_MAX.min(now - began);
            *state = Some((excess.min(2 * UNHEALTHY_EXCESS), now));
        }
    }

    /// Whether recent reads have been so slow that the node counts as unhealthy.
    pub fn crawl(&self) -> bool {
        excess_at(*self.0.lock(), Instant::now()) >= UNHEALTHY_EXCESS
    }
}

fn excess_at(state: Option<(Duration, Instant)>, time: Instant) -> Duration {
    state.map_or(Duration::ZERO, |(excess, ended)| {
        excess.saturating_sub(time - ended)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn reads_crawl_while_slow_ones_take_most_of_the_time() {
        // How long each read takes, the time between two, and after how many the reads crawl.
        for (read_ms, between_ms, crawl_after) in [
            (100, 0, Some(20)),
            (99, 0, None),
            (9000, 0, Some(2)),
            (600, 600, None),
        ] {
            let (reads, mut first) = (SlowReads::default(), None);
            for count in 1..=100 {
                advance(Duration::from_millis(between_ms)).await;
                let began = Instant::now();
                advance(Duration::from_millis(read_ms)).await;
                reads.note(began);
                first = first.or(reads.crawl().then_some(count));
            }
            assert_eq!(first, crawl_after, "{read_ms}");
            advance(UNHEALTHY_EXCESS).await;
            assert_eq!(reads.crawl(), first.is_some());
            advance(Duration::from_millis(1)).await;
            assert!(!reads.crawl());
        }
    }
}
