//! What a worker does by itself: it expires keys, and compacts its logs.

use super::*;
use katakv_client::client::put_with_ttl;

/// Otherwise an idle node would never sleep.
#[tokio::test(start_paused = true)]
async fn the_next_clock_check_is_in_the_future_and_only_for_an_expiry() {
    let mut single = SingleWorker::leading().await;
    assert_eq!(single.worker.next_clock_check(), None);
    single.write(put_with_ttl(key(P), "v".into(), NEVER)).await;
    assert!(single.worker.next_clock_check() > Some(Instant::now()));
}

/// A follower that is slightly behind then needs no snapshot.
#[tokio::test(start_paused = true)]
async fn a_compaction_keeps_the_last_entries() {
    let mut single = SingleWorker::leading_with(|config| config.checkpoint_bytes = 1 << 20).await;
    single.write(put(P, (1 << 20) - 22_000)).await;
    let large = single.worker.driver.node(P).applied();
    // Each takes a block of the log, and the third one makes a checkpoint due.
    for _ in 0..3 {
        single.write(put(P, 1000)).await;
    }
    single.worker.driver.stores().flush().unwrap();
    single.iterate([]);
    assert_eq!(single.worker.driver.node(P).log().compacted(), large);
}
