//! A follower gets a snapshot if the leader's log does not reach back far enough.

use super::compaction::{assert_has_all, small, write_large};
use super::{Cluster, P};
use katakv_core::{AckLevel, EntryId};

/// Writes more than any log keeps.
async fn write_much(cluster: &Cluster, skip: usize) -> Vec<(EntryId, String)> {
    write_large(cluster, skip, 80, AckLevel::Quorum).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_was_away_for_long_gets_a_snapshot_during_writes() {
    let mut cluster = Cluster::start_with(small).await;
    let leader = cluster.leader(P).await;
    let away = (leader + 1) % 3;
    cluster.stop(away).await;
    let before = write_much(&cluster, 0).await;
    cluster.restart(away).await;
    let after = write_much(&cluster, 100).await;
    assert_has_all(&cluster, away, &before).await;
    assert_has_all(&cluster, away, &after).await;

    // It is a replica like the others now: the majority needs it.
    cluster.stop(leader).await;
    cluster.leader(P).await;
    assert_has_all(&cluster, away, &after).await;
    let more = write_much(&cluster, 200).await;
    assert_has_all(&cluster, away, &more).await;
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_snapshot_transfer_is_repeated() {
    let mut cluster = Cluster::start_with(small).await;
    let leader = cluster.leader(P).await;
    let away = (leader + 1) % 3;
    cluster.stop(away).await;
    let written = write_much(&cluster, 0).await;
    // The receiver stops.
    for _ in 0..3 {
        cluster.restart(away).await;
        cluster.leader(P).await;
        cluster.stop(away).await;
    }
    // The sender stops, and another node leads.
    cluster.restart(away).await;
    cluster.leader(P).await;
    cluster.stop(leader).await;
    cluster.restart(leader).await;
    cluster.leader(P).await;
    for index in 0..3 {
        assert_has_all(&cluster, index, &written).await;
    }
    cluster.stop_all().await;
}
