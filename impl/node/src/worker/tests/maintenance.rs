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

/// A leader with a checkpoint after each MiB, and with `cold` values of 500 kB that both followers have.
async fn leader_with(cold: usize) -> SingleWorker {
    let mut single = SingleWorker::leading_with(|config| config.checkpoint_bytes = 1 << 20).await;
    let keys = (0..).map(|number| Bytes::from(format!("cold-{number}")));
    for key in keys.filter(|key| Partition::of_key(key) == P).take(cold) {
        let value = vec![7; 500_000].into();
        single.write(Op::Put { key, value }).await;
        finish_checkpoint(&mut single);
    }
    single
}

fn finish_checkpoint(single: &mut SingleWorker) {
    single.worker.driver.stores().flush().unwrap();
    single.iterate([]);
}

/// Writes `count` values of 300 kB while the second follower is silent. Returns up to where the log is compacted then.
async fn write_without_a_follower(single: &mut SingleWorker, count: usize) -> Index {
    for _ in 0..single.worker.driver.node(P).config().limits.quorum_heartbeats {
        single.input(P, Input::Timeout(Timer::Heartbeat));
        single.acknowledge(P, &FOLLOWERS[..1]).await;
    }
    // The small one makes no checkpoint due, so the next checkpoint has an entry that the follower lacks.
    for bytes in [10].into_iter().chain(vec![300_000; count]) {
        let (event, _answer) = request(P, write(put(P, bytes)));
        single.iterate([event]);
        single.acknowledge(P, &FOLLOWERS[..1]).await;
        finish_checkpoint(single);
    }
    single.worker.driver.node(P).log().compacted().index
}

#[tokio::test(start_paused = true)]
async fn the_log_is_kept_for_a_follower_that_is_away_until_it_has_missed_too_much() {
    let mut single = leader_with(4).await;
    let left_at = single.worker.driver.node(P).commit();
    assert_eq!(write_without_a_follower(&mut single, 3).await, left_at);
    assert!(write_without_a_follower(&mut single, 8).await > left_at);
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_keeps_the_log_for_a_follower_that_it_has_never_heard() {
    let mut single = leader_with(4).await;
    let left_at = single.worker.driver.node(P).commit();
    // The follower may lack the last entries before the election.
    single.write(put(P, 10)).await;
    while single.worker.driver.node(P).serving() {
        single.input(P, Input::Timeout(Timer::Heartbeat));
    }
    single.win(P).await;
    assert_eq!(write_without_a_follower(&mut single, 3).await, left_at);
}

#[tokio::test(start_paused = true)]
async fn a_nearly_full_disk_keeps_nothing_for_a_follower_that_is_away() {
    let mut single = leader_with(4).await;
    let left_at = write_without_a_follower(&mut single, 3).await;
    single.worker.disk_space.set_free(900, 1000);
    single.worker.compact().unwrap();
    finish_checkpoint(&mut single);
    assert!(single.worker.driver.node(P).log().compacted().index > left_at);
}
