//! While the storage engine stalls, a worker takes fewer entries, and does not stall with it.

use super::*;
use katakv_storage::store::MEMTABLE_BYTES_MAX;
use std::assert_matches;

const FOLLOWED: Partition = Partition(4);
const VALUE_BYTES: usize = 1 << 20;
/// How many values fill the memtable.
const FULL: usize = MEMTABLE_BYTES_MAX / VALUE_BYTES;

#[tokio::test(start_paused = true)]
async fn first_writes_are_refused_then_entries_are_dropped_until_the_engine_goes_on() {
    let mut single = SingleWorker::leading().await;
    let stall = katakv_storage::store::test_support::stall(single.worker.driver.stores());
    let followed = |single: &SingleWorker| single.worker.driver.node(FOLLOWED).log().last().index.0 as usize;
    for _ in 0..FULL / 2 {
        single.write(put(P, VALUE_BYTES)).await;
    }
    let (put_event, mut put_answer) = request(P, write(put(P, 1)));
    let (get_event, mut get_answer) = request(P, read(P, EntryId::ZERO));
    single.iterate([put_event, get_event]);
    assert_eq!(reply(&mut put_answer), Some(Refusal::Busy.into()));
    assert_matches!(reply(&mut get_answer), Some(Reply::Value { .. }));

    for _ in 0..FULL / 4 + 3 {
        single.append(FOLLOWED, vec![put(FOLLOWED, VALUE_BYTES)]).await;
    }
    assert_eq!(followed(&single), FULL / 4);
    single.sent();
    advance(Duration::from_millis(20)).await;
    single.append(FOLLOWED, Vec::new()).await;
    let is_answer = |frame: &PeerFrame| frame.partition == FOLLOWED;
    assert!(single.sent().iter().any(is_answer), "a heartbeat is answered");
    assert!(
        single
            .worker
            .metrics
            .bounds
            .counts()
            .any(|count| count == ("memtable", 4))
    );

    drop(stall);
    single.worker.driver.stores().flush().unwrap();
    single.write(put(P, 1)).await;
    single.append(FOLLOWED, vec![put(FOLLOWED, 1)]).await;
    assert_eq!(followed(&single), FULL / 4 + 1);
}
