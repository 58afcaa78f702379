use super::{P, get, id, lost_entry, open, put};
use crate::store::changes::Changes;
use crate::store::engine::Position;
use crate::store::memtable::Memtable;
use katakv_core::{ClientTable, ClientUpdate, EntryId, Partition, Store};
use std::time::Duration;
use tokio::time::Instant;

const FLUSH_DELAY: Duration = Duration::from_secs(1);

fn add(memtable: &Memtable, value: &str) {
    memtable.add(P, id(1), |waiting| waiting.set_value(id(1), &put("k", value)));
}

fn memtable(bytes_max: usize) -> Memtable {
    Memtable::new(bytes_max, &[Position::default(); 10])
}

#[test]
fn it_is_full_until_the_engine_has_the_changes() {
    let memtable = memtable(1500);
    add(&memtable, &"v".repeat(800));
    assert!(!memtable.is_full());
    add(&memtable, &"v".repeat(800));
    assert!(memtable.is_full());
    memtable.begin_flush().unwrap();
    assert!(memtable.is_full(), "the engine may still fail");
    memtable.end_flush(None);
    assert!(!memtable.is_full());

    add(&memtable, &"v".repeat(1500));
    assert!(memtable.is_full());
    memtable.install(P, Position::default());
    assert!(!memtable.is_full(), "a snapshot replaces what waits");
}

#[test]
fn deadlines_and_the_results_of_clients_need_room_too() {
    let is_full = |count, change: fn(&mut Changes)| {
        let memtable = memtable(1500);
        (0..count).for_each(|_| memtable.add(P, id(1), change));
        memtable.is_full()
    };
    let deadline = |waiting: &mut Changes| waiting.set_deadline(b"k", Some(1));
    assert!(!is_full(5, deadline) && is_full(20, deadline));
    assert!(is_full(5, |waiting| waiting.set_deadline(&[0; 200], Some(1))));
    let client = |waiting: &mut Changes| {
        waiting.update_clients(
            id(1),
            ClientUpdate::Registered { forgets: None },
            &ClientTable::default(),
        );
    };
    assert!(!is_full(5, client) && is_full(30, client));
}

#[tokio::test(start_paused = true)]
async fn changes_gather_for_a_while_unless_somebody_waits_for_a_sync() {
    let memtable = memtable(1500);
    let begun = Instant::now();
    memtable.add(P, id(1), |_| {});
    memtable.wait_for_flush_work(FLUSH_DELAY).await;
    assert_eq!(begun.elapsed(), FLUSH_DELAY);
    memtable.request_sync();
    memtable.wait_for_flush_work(FLUSH_DELAY).await;
    assert_eq!(begun.elapsed(), FLUSH_DELAY);

    let (_, sync) = memtable.begin_flush().unwrap().unwrap();
    memtable.end_flush(sync);
    assert!(memtable.begin_flush().unwrap().is_none(), "all is done");
    let idle = tokio::time::timeout(Duration::from_secs(10), memtable.wait_for_flush_work(FLUSH_DELAY));
    assert!(idle.await.is_err());
}

/// Otherwise it could be full before the flusher begins, and applying would wait.
#[tokio::test(start_paused = true)]
async fn changes_do_not_gather_while_the_memtable_fills_up() {
    let memtable = memtable(1500);
    let begun = Instant::now();
    add(&memtable, "v");
    let filling = async {
        tokio::time::sleep(FLUSH_DELAY / 2).await;
        add(&memtable, &"v".repeat(800));
    };
    tokio::join!(memtable.wait_for_flush_work(FLUSH_DELAY), filling);
    assert_eq!(begun.elapsed(), FLUSH_DELAY / 2);
    assert!(!memtable.is_full());
}

#[test]
fn a_requested_sync_waits_for_entries_that_came_into_quarantine_since() {
    let memtable = memtable(usize::MAX);
    let ticket = memtable.request_sync();
    let (_, sync) = memtable.begin_flush().unwrap().unwrap();
    memtable.quarantine(P, EntryId::ZERO, vec![lost_entry(1)]);
    memtable.end_flush(sync);
    assert!(!memtable.synced(ticket));
    let (_, sync) = memtable.begin_flush().unwrap().unwrap();
    memtable.end_flush(sync);
    assert!(memtable.synced(ticket));
}

#[test]
fn a_snapshot_replaces_the_data_and_not_the_quarantine() {
    let memtable = memtable(usize::MAX);
    memtable.quarantine(P, EntryId::ZERO, vec![lost_entry(1)]);
    memtable.install(P, Position::default());
    assert!(memtable.quarantined(P, EntryId::ZERO).keys().eq([&id(1)]));
    memtable.begin_flush().unwrap().unwrap();
    memtable.end_flush(None);
    memtable.install(P, Position::default());
    assert!(
        memtable.begin_flush().unwrap().is_some(),
        "the engine gets the new position"
    );
}

#[test]
fn what_is_on_its_way_into_the_engine_is_not_read_after_a_snapshot() {
    let memtable = memtable(usize::MAX);
    add(&memtable, "old");
    memtable.begin_flush().unwrap().unwrap();
    assert!(memtable.get(P, b"k").is_some());
    let position = Position {
        applied: id(2),
        generation: 1,
    };
    memtable.install(P, position);
    assert_eq!(memtable.get(P, b"k"), None);
}

#[tokio::test(start_paused = true)]
async fn the_first_change_wakes_the_flusher() {
    let memtable = memtable(1500);
    let gathered = tokio::time::timeout(3 * FLUSH_DELAY, memtable.wait_for_flush_work(FLUSH_DELAY));
    let change = async {
        tokio::time::sleep(FLUSH_DELAY).await;
        add(&memtable, "v");
    };
    assert!(tokio::join!(gathered, change).0.is_ok());
}

#[test]
fn long_keys_and_the_quarantine_take_as_much_room_as_they_have() {
    let (memtable, key) = (memtable(1500), "k".repeat(200));
    memtable.add(P, id(1), |waiting| {
        waiting.set_value(id(1), &put(&key, &key));
        waiting.set_deadline(key.as_bytes(), Some(1));
    });
    assert!(!memtable.is_full());
    memtable.quarantine(Partition(0), EntryId::ZERO, (1..20).map(lost_entry).collect());
    assert!(memtable.is_full());
}

/// Otherwise a node that was stopped in good order would answer stale reads with older values afterwards.
#[test]
fn a_store_that_is_dropped_keeps_what_was_applied() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, mut partitions) = open(&data_dir);
    partitions[3].apply(id(1), &[put("k", "v")], None, 0);
    drop((partitions, stores));
    let (_stores, partitions) = open(&data_dir);
    assert_eq!(get(&partitions[3], "k").as_deref(), Some("v"));
}
