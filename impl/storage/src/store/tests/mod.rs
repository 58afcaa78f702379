//! `agreement` compares the store with the checker's; `snapshots` transfers data between two stores; `memtable` has
//! what waits for the engine.

mod agreement;
mod damage;
mod memtable;
mod reclaim;
mod snapshots;

use super::test_support::{IDENTITY, write_row};
use super::*;
use katakv_core::{Change, Entry, EntryId, Epoch, Index, Op, Payload, Store};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::assert_matches;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use std::{fs, io, thread};
use tempfile::TempDir;

const P: Partition = Partition(3);

fn open(data_dir: &TempDir) -> (Stores, Vec<PartitionStore>) {
    super::test_support::open(data_dir.path())
}

/// The last entry that a crash would leave.
fn durable(stores: &Stores) -> EntryId {
    stores.shared.engine.position(P).unwrap().applied
}

fn table_files(data_dir: &TempDir) -> usize {
    fs::read_dir(data_dir.path().join("store/tables"))
        .unwrap()
        .count()
}

fn runs(stores: &Stores) -> usize {
    stores.shared.engine.tree.version().runs()
}

fn id(index: u64) -> EntryId {
    EntryId::new(Epoch(1 + index / 10), Index(index))
}

fn put(key: &str, value: &str) -> Change {
    Change {
        key: key.into(),
        value: Some(value.into()),
        deadline_ms: None,
    }
}

fn delete(key: &str) -> Change {
    Change::remove(key.into())
}

fn lost_entry(index: u64) -> Entry {
    let (key, value) = ("a".into(), "lost".into());
    Entry {
        id: id(index),
        payload: Payload::Op(Op::Put { key, value }),
    }
}

fn get(store: &PartitionStore, key: &str) -> Option<String> {
    store.get(&key.into()).map(|found| found.value.to_string())
}

/// Waits for what a background task does, and gives up after half a minute.
fn eventually(is_done: impl Fn() -> bool) -> bool {
    (0..30_000).any(|_| {
        thread::sleep(Duration::from_millis(1));
        is_done()
    })
}

#[test]
fn a_full_memtable_is_flushed_by_apply_and_loses_nothing() {
    let data_dir = tempfile::tempdir().unwrap();
    let dir = data_dir.path().join("store");
    // Room for about two entries.
    let (stores, mut partitions) =
        Stores::open_bounded(&dir, IDENTITY, super::Expected::Nothing, 300).unwrap();
    thread::scope(|scope| {
        for store in &mut partitions {
            scope.spawn(|| {
                (1..50).for_each(|index| store.apply(id(index), &[put(&index.to_string(), "v")], None, 0));
            });
        }
    });
    for partition in Partition::all() {
        assert_eq!(stores.dump(partition).unwrap().data.len(), 49);
    }
}

/// Otherwise its changes would fill the memory when the engine is slower than the writes.
#[test]
fn applying_waits_while_the_memtable_is_full() {
    let data_dir = tempfile::tempdir().unwrap();
    let dir = data_dir.path().join("store");
    let (stores, mut partitions) =
        Stores::open_bounded(&dir, IDENTITY, super::Expected::Nothing, 300).unwrap();
    let applied = AtomicU64::new(0);
    thread::scope(|scope| {
        let engine_is_busy = stores.shared.flushing.lock();
        scope.spawn(|| {
            for index in 1..=100 {
                partitions[3].apply(id(index), &[put("k", "v")], None, 0);
                applied.store(index, Ordering::Relaxed);
            }
        });
        assert!(eventually(|| stores.shared.memtable.is_full()));
        // A wrong store would go on in this time.
        thread::sleep(Duration::from_millis(100));
        assert!(applied.load(Ordering::Relaxed) < 10);
        drop(engine_is_busy);
    });
    assert_eq!(applied.into_inner(), 100);
}

#[test]
fn a_requested_sync_has_everything_that_was_applied_before_it() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, mut partitions) = open(&data_dir);
    let (is_done, mut busy) = (AtomicBool::new(false), partitions.pop().unwrap());
    thread::scope(|scope| {
        // So that most requests come while the engine writes something else.
        scope.spawn(|| {
            let changes: Vec<Change> = (0..1000).map(|key| put(&key.to_string(), "v")).collect();
            for index in 1..10_000 {
                busy.apply(id(index), &changes, None, 0);
                stores.flush().unwrap();
                if is_done.load(Ordering::Relaxed) {
                    return;
                }
            }
        });
        let is_there = |index: u64| {
            partitions[3].apply(id(index), &[put("k", "v")], None, 0);
            let ticket = stores.request_sync();
            eventually(|| stores.synced(ticket)) && durable(&stores) == id(index)
        };
        let all_were_there = (1..=50).all(is_there);
        is_done.store(true, Ordering::Relaxed);
        assert!(all_were_there);
    });
}

/// After a crash between two writes, entries would be applied again to newer data.
#[test]
fn a_flush_is_one_write_however_large() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, mut partitions) = open(&data_dir);
    let before = table_files(&data_dir);
    let changes: Vec<Change> = (0..20_000).map(|key| put(&key.to_string(), "v")).collect();
    partitions[3].apply(id(1), &changes, None, 0);
    stores.flush().unwrap();
    assert_eq!(table_files(&data_dir), before + 1);
}

#[test]
fn tables_are_merged_in_the_background_or_else_before_a_flush() {
    let data_dir = tempfile::tempdir().unwrap();
    let (mut stores, mut partitions) = open(&data_dir);
    let mut flush = |stores: &Stores, index| {
        partitions[3].apply(id(index), &[put("k", "v")], None, 0);
        stores.flush().unwrap();
        runs(stores)
    };
    for index in 1..20 {
        flush(&stores, index);
    }
    assert!(eventually(|| runs(&stores) < 10));
    stores.tasks.clear();
    assert_eq!(
        (20..60).map(|index| flush(&stores, index)).max(),
        Some(engine::RUNS_MAX)
    );
}

#[test]
fn the_first_failure_is_kept_and_blocks_no_caller() {
    let data_dir = tempfile::tempdir().unwrap();
    let dir = data_dir.path().join("store");
    let (stores, mut partitions) =
        Stores::open_bounded(&dir, IDENTITY, super::Expected::Nothing, 300).unwrap();
    for action in ["first", "second"] {
        stores.staging().fail(StoreError::engine(action, &dir)(
            io::ErrorKind::StorageFull.into(),
        ));
    }
    for index in 1..100 {
        partitions[3].apply(id(index), &[put("k", "v")], None, 0);
    }
    let failure = stores.failure().unwrap().to_string();
    assert!(failure.starts_with("cannot first in"), "{failure}");
    assert!(stores.flush().is_err());
    drop((stores, partitions));

    // What was applied after a failed read may be wrong, so it must not become durable.
    let (_stores, partitions) = Stores::open(&dir, IDENTITY).unwrap();
    assert_eq!(partitions[3].applied(), EntryId::ZERO);
}

/// Otherwise the log would drop entries that no table has.
#[test]
fn a_flush_that_fails_is_no_sync() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, mut partitions) = open(&data_dir);
    fs::remove_dir_all(data_dir.path().join("store/tables")).unwrap();
    partitions[3].apply(id(1), &[put("k", "v")], None, 0);
    let ticket = stores.request_sync();
    assert!(eventually(|| stores.failure().is_some()));
    assert!(!stores.synced(ticket));
    assert!(
        !stores.failure().unwrap().needs_rebuild(),
        "the disk may work again"
    );
}

#[test]
fn a_panic_of_the_engine_is_reported_as_a_failure() {
    let memtable = Memtable::new(1, &[]);
    let flush = || {
        let _report = flusher::PanicReporter(&memtable);
        panic!("as this test wants it");
    };
    assert!(thread::scope(|scope| scope.spawn(flush).join().is_err()));
    assert_matches!(memtable.failure().as_deref(), Some(StoreError::Panicked));
}

#[test]
fn a_store_of_another_node_or_format_is_refused() {
    let data_dir = tempfile::tempdir().unwrap();
    drop(open(&data_dir));
    let other = Identity(*b"cluster-a/node-2");
    match Stores::open(&data_dir.path().join("store"), other).unwrap_err() {
        StoreError::WrongIdentity { expected, found, .. } => assert_eq!((expected, found), (other, IDENTITY)),
        error => panic!("{error}"),
    }

    let with_row = |key: &[u8], row: &[u8]| {
        let data_dir = tempfile::tempdir().unwrap();
        write_row(
            &*crate::disk::disk().open_tree(data_dir.path()).unwrap(),
            key,
            row,
        );
        Stores::open(data_dir.path(), IDENTITY).unwrap_err()
    };
    let error = with_row(&[4, 0], b"a position");
    assert_matches!(error, StoreError::NoIdentity { .. });
    let error = with_row(&[255], &IDENTITY.0);
    assert_matches!(error, StoreError::UnknownFormat { .. });
    let error = with_row(&[255], &[&[200], &IDENTITY.0[..]].concat());
    let names_both = error.to_string().contains("version 200, and katakv")
        && error.to_string().contains("reads version 7");
    assert!(names_both && !error.needs_rebuild(), "{error}");

    // A store with a journal has this file. It must not be taken for an empty one.
    fs::write(data_dir.path().join("version"), "FJL").unwrap();
    let error = Stores::open(data_dir.path(), IDENTITY).unwrap_err();
    assert_matches!(error, StoreError::UnknownFormat { .. });
}

#[test]
fn the_quarantine_is_read_in_parts_from_memory_and_engine() {
    let data_dir = tempfile::tempdir().unwrap();
    let entries: Vec<Entry> = (1..=20).map(lost_entry).collect();
    {
        let (stores, mut partitions) = open(&data_dir);
        let store = &mut partitions[3];
        store.quarantine(entries[..10].to_vec());
        stores.flush().unwrap();
        // Now some are in the engine, some in memory, and some in both.
        store.quarantine(entries[5..].to_vec());
        assert_eq!(store.quarantined(id(3), 4, usize::MAX), entries[2..6]);
        assert_eq!(store.quarantined(EntryId::ZERO, usize::MAX, usize::MAX), entries);
        assert_eq!(store.quarantined(id(8), usize::MAX, 0), entries[7..8]);
        let bytes = entries[0].bytes();
        assert_eq!(store.quarantined(id(3), usize::MAX, 3 * bytes), entries[2..5]);
    }
    let (_stores, partitions) = open(&data_dir);
    let read = |partition: usize| partitions[partition].quarantined(EntryId::ZERO, 100, usize::MAX);
    assert_eq!(read(3), entries);
    assert_eq!(read(0), []);
}

#[test]
fn applied_entries_move_into_the_engine_by_themselves() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, mut partitions) = open(&data_dir);
    partitions[3].apply(id(1), &[put("k", "v")], None, 0);
    assert!(eventually(|| durable(&stores) == id(1)));
}

#[test]
fn the_flusher_has_a_longer_delay_for_a_larger_store() {
    let seconds = [0, 10 << 20, 1 << 40].map(|engine_bytes| flusher::flush_delay(engine_bytes).as_secs());
    assert_eq!(seconds, [1, 40, 600]);
}

#[test]
fn deleted_keys_leave_the_disk_if_it_has_room_for_the_rest() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, mut partitions) = open(&data_dir);
    let engine = &stores.shared.engine;
    let mut random = StdRng::seed_from_u64(1);
    let mut value = vec![0; 1000];
    for index in 1..=1000 {
        // The engine compresses what is not random.
        random.fill_bytes(&mut value);
        let change = Change {
            key: index.to_string().into(),
            value: Some(value.clone().into()),
            deadline_ms: None,
        };
        partitions[3].apply(id(index), &[change], None, 0);
    }
    stores.flush().unwrap();
    engine.remove_deleted_keys(u64::MAX).unwrap();
    assert!(engine.tree.version().bytes() > 1_000_000);

    for index in 1..=990 {
        partitions[3].apply(id(1000 + index), &[delete(&index.to_string())], None, 0);
    }
    stores.flush().unwrap();
    engine.remove_deleted_keys(9_000).unwrap();
    assert!(
        engine.tree.version().bytes() > 1_000_000,
        "ten values are more than it may write"
    );
    let reader = stores.snapshot(P);
    stores.remove_deleted_keys(12_000);
    assert!(eventually(|| engine.tree.version().bytes() < 50_000));
    drop(reader);
    assert!(eventually(|| table_files(&data_dir) == 1));
}

/// Each worker asks every few seconds while the disk is nearly full, and all of them mean the same keys.
#[test]
fn deleted_keys_are_removed_once_for_all_who_wait() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, _partitions) = open(&data_dir);
    let remove = || stores.remove_deleted_keys(u64::MAX);
    let engine_is_busy = stores.shared.flushing.lock();
    let accepted = (0..100).filter(|_| remove()).count();
    assert!((1..=2).contains(&accepted), "one may have begun: {accepted}");
    drop(engine_is_busy);
    assert!(eventually(remove));
}
