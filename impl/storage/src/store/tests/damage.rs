//! Which work may end a node that has a damaged table.

use super::*;
use katakv_core::{Refusal, Scan};

/// The key `k` and an entry in quarantine are in a damaged table.
fn damaged(data_dir: &TempDir) -> (Stores, PartitionStore) {
    let (stores, mut partitions) = open(data_dir);
    let mut store = partitions.remove(P.0.into());
    store.apply(
        id(1),
        &[put("k", "v"), put("large", &"v".repeat(100_000))],
        None,
        0,
    );
    store.quarantine(vec![lost_entry(2)]);
    stores.flush().unwrap();
    for table in fs::read_dir(data_dir.path().join("store/tables")).unwrap() {
        fs::write(table.unwrap().path(), "damaged").unwrap();
    }
    (stores, store)
}

#[test]
fn reads_and_background_work_note_damage_and_the_store_goes_on() {
    let works: [fn(&Stores, &mut PartitionStore); 6] = [
        |_, store| assert_eq!(store.try_get(&"k".into()), Err(Refusal::Busy)),
        |_, store| assert_eq!(store.quarantined(EntryId::ZERO, 1, 1), []),
        |stores, store| {
            store.scan(&Scan {
                prefix: "".into(),
                after: None,
                keys_max: 1,
                bytes_max: 1,
            });
            assert!(stores.take_view(P).unwrap().read().is_err());
        },
        |stores, _| {
            let snapshot = stores.snapshot(P);
            assert!(snapshot.passed_on(snapshot.page(None, 1)).is_err());
        },
        |stores, _| stores.staging().discard(P, 0),
        |stores, store| {
            store.apply(id(2), &[delete("large")], None, 0);
            stores.remove_deleted_keys(u64::MAX);
        },
    ];
    for (place, work) in works.into_iter().enumerate() {
        let data_dir = tempfile::tempdir().unwrap();
        let (stores, mut store) = damaged(&data_dir);
        work(&stores, &mut store);
        assert!(
            eventually(|| stores.damage().tables().iter().any(Option::is_some)),
            "{place}"
        );
        store.apply(id(store.applied().index.0 + 1), &[put("k", "new")], None, 0);
        stores.flush().unwrap();
        assert_eq!(store.try_get(&"k".into()).unwrap().unwrap().value, "new".into());
    }
}

#[test]
fn damage_that_an_entry_depends_on_is_a_failure() {
    for needs_value in [false, true] {
        let data_dir = tempfile::tempdir().unwrap();
        let (stores, store) = damaged(&data_dir);
        if needs_value {
            store.get(&"k".into());
        } else {
            store.version(&"k".into());
        }
        assert!(stores.failure().unwrap().needs_rebuild());
    }
}

#[test]
fn where_halts_are_allowed_that_damage_halts_the_partition_until_it_installs_a_snapshot() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, mut partitions) = open(&data_dir);
    stores.damage().allow_halts();
    crate::store::test_support::damage(&stores, P, "k");
    let mut store = partitions.remove(P.0.into());
    store.get(&"k".into());
    assert!(store.has_halted() && !stores.damage().tables().is_empty());
    assert!(!partitions.iter().any(Store::has_halted));

    store.install(
        id(5),
        &katakv_core::SnapshotData::Stored(stores.staging().begin()),
    );
    assert_eq!(store.get(&"k".into()), None);
    assert!(!store.has_halted() && stores.failure().is_none());
}
