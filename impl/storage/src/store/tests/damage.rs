//! Which work may end a node that has a damaged table.

use super::*;
use crate::disk::tree::read_error;
use katakv_core::{Refusal, Scan};
use std::io;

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
        |_, store| assert_eq!(store.try_get(&"k".into()), Err(Refusal::Damaged)),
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
    assert!(store.has_halted() && !store.may_resume() && !stores.damage().tables().is_empty());
    assert!(!partitions.iter().any(Store::has_halted));

    store.install(
        id(5),
        &katakv_core::SnapshotData::Stored(stores.staging().begin()),
    );
    assert_eq!(store.get(&"k".into()), None);
    assert!(!store.has_halted() && stores.failure().is_none());
}

#[test]
fn a_store_stays_halted_until_it_has_the_clock_of_its_new_generation() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, mut partitions) = open(&data_dir);
    stores.damage().allow_halts();
    let (mut store, generation) = (partitions.remove(P.0.into()), stores.staging().begin());
    let clock = layout::row_key(P, generation, layout::CLOCK, &[]);
    let set_clock = |row: &[u8]| test_support::write_row(&*stores.shared.engine.tree, &clock, row);
    set_clock(b"");
    store.install(id(5), &katakv_core::SnapshotData::Stored(generation));
    store.resume();
    assert!(store.has_halted());
    set_clock(&7_u64.to_be_bytes());
    store.resume();
    assert!(!store.has_halted() && store.clock_ms() == 7);
}

/// A read of the table `id` has failed with `error`.
fn failed_read(id: u64, error: io::Error) -> StoreError {
    StoreError::engine("read", "store".as_ref())(read_error(id, "table".as_ref(), error))
}

#[test]
fn a_halt_at_a_failed_read_of_any_errno_lasts_until_the_table_was_read_again() {
    for errno in 1..=133 {
        let damage = Damage::default();
        let failed = || failed_read(7, io::Error::from_raw_os_error(errno));
        assert!(damage.note_halt(P, failed()).is_err());
        assert!(!failed().needs_rebuild(), "{errno}");
        damage.allow_halts();
        damage.note_halt(P, failed()).unwrap();
        damage.reread(|_| Err(io::Error::from_raw_os_error(errno)));
        assert!(!damage.may_resume(P) && damage.tables().is_empty(), "{errno}");
        damage.reread(|_| Ok(()));
        assert!(damage.may_resume(P) && !damage.may_resume(Partition(0)));
        assert_eq!(damage.halted_partitions(), [P]);
        damage.end_halt(P);
        for _ in 0..5 {
            assert_eq!(damage.unreadable_tables(), [7]);
            damage.reread(|_| panic!("the table was read already"));
        }
        assert!(damage.unreadable_tables().is_empty() && damage.halted_partitions().is_empty());
    }
}

#[test]
fn a_wrong_checksum_is_damage_whichever_read_meets_it() {
    let damage = Damage::default();
    damage.allow_halts();
    damage
        .note_halt(P, failed_read(7, io::ErrorKind::InvalidData.into()))
        .unwrap();
    damage.note_read(P, &failed_read(8, io::Error::from_raw_os_error(5)));
    damage.reread(|_| Err(io::ErrorKind::InvalidData.into()));
    assert_eq!(damage.tables(), [Some(7), Some(8)].into());
    assert!(damage.unreadable_tables().is_empty() && !damage.may_resume(P));
}

#[test]
fn a_snapshot_is_staged_although_the_tables_cannot_be_read() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, _) = open(&data_dir);
    let staging = stores.staging();
    let generation = staging.begin();
    staging.finish(P, generation).unwrap();
    for table in fs::read_dir(data_dir.path().join("store/tables")).unwrap() {
        fs::write(table.unwrap().path(), "damaged").unwrap();
    }
    staging.finish(P, generation).unwrap();
    assert!(!stores.damage().tables().is_empty());
}

/// The open descriptor is stale: its file is empty, while the table's name stands for an intact copy.
#[test]
fn a_read_after_a_failed_one_opens_the_table_anew() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, mut partitions) = open(&data_dir);
    let mut store = partitions.remove(P.0.into());
    store.apply(id(1), &[put("a", &"v".repeat(100_000)), put("k", "v")], None, 0);
    stores.flush().unwrap();
    store.try_get(&"a".into()).unwrap();
    let aside = data_dir.path().join("aside");
    for table in Vec::from_iter(fs::read_dir(data_dir.path().join("store/tables")).unwrap()) {
        let table = table.unwrap().path();
        fs::rename(&table, &aside).unwrap();
        fs::copy(&aside, &table).unwrap();
        fs::write(&aside, "").unwrap();
    }
    assert_eq!(store.try_get(&"k".into()), Err(Refusal::Damaged));
    assert_eq!(store.try_get(&"k".into()).unwrap().unwrap().value, "v".into());
}

/// The tables cannot be opened, because they have other names. One read fails, because they are empty for a moment.
#[test]
fn a_failed_read_keeps_the_descriptor_of_a_table_that_cannot_be_opened() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, mut partitions) = open(&data_dir);
    let mut store = partitions.remove(P.0.into());
    store.apply(id(1), &[put("a", &"v".repeat(100_000)), put("k", "v")], None, 0);
    stores.flush().unwrap();
    store.try_get(&"a".into()).unwrap();
    let aside = data_dir.path().join("aside");
    fs::rename(data_dir.path().join("store/tables"), &aside).unwrap();
    let tables = fs::read_dir(&aside).unwrap().map(|table| table.unwrap().path());
    let tables = Vec::from_iter(tables.map(|table| (fs::read(&table).unwrap(), table)));
    tables.iter().for_each(|(_, table)| fs::write(table, "").unwrap());
    assert_eq!(store.try_get(&"k".into()), Err(Refusal::Damaged));
    tables
        .iter()
        .for_each(|(bytes, table)| fs::write(table, bytes).unwrap());
    assert_eq!(store.try_get(&"k".into()).unwrap().unwrap().value, "v".into());
}
