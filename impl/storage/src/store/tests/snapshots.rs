use super::{IDENTITY, P, delete, get, id, open, put, runs};
use crate::store::snapshot::COPIED_CHANGES_MAX;
use crate::store::{KEY_BYTES_MAX, PartitionStore, StoreError, StoreSnapshot, Stores};
use katakv_codec::Items;
use katakv_core::{Bytes, Change, ClientUpdate, Scan, SnapshotData, Store};
use katakv_platform::sizes;
use std::assert_matches;
use std::{slice, thread};

/// A key and its row.
type Item = (Bytes, Bytes);

pub(super) fn items_of(items: &[Item]) -> Items {
    items.iter().cloned().collect()
}

/// All items of a snapshot, in pages of one item.
pub(super) fn pages(snapshot: &StoreSnapshot) -> Vec<Item> {
    let (mut items, mut after) = (Vec::new(), None);
    loop {
        let page = snapshot.page(after.as_ref(), 0).unwrap();
        assert!(page.items.iter().len() <= 1);
        after = page.items.last_key().map(Into::into).or(after);
        items.extend(page.items.iter().map(|(key, row)| (key.into(), row.into())));
        if page.is_last {
            return items;
        }
    }
}

#[test]
fn a_snapshot_is_of_one_moment() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, mut partitions) = open(&data_dir);
    let store = &mut partitions[3];
    for index in 1..=50 {
        store.apply(id(index), &[put(&format!("k{index}"), "old")], None, 0);
        if index == 30 {
            stores.flush().unwrap();
        }
    }
    let (applied, SnapshotData::Stored(name)) = (store.applied(), store.snapshot()) else {
        panic!("this store names its snapshots")
    };
    let another = store.snapshot();
    assert_ne!(
        another,
        SnapshotData::Stored(name),
        "each is fetched by its own name"
    );
    let expected = stores.dump(P).unwrap();
    for index in 51..=90 {
        let changes = [put(&format!("k{}", index - 45), "new"), delete("k1")];
        store.apply(id(index), &changes, None, 0);
    }
    stores.flush().unwrap();
    let snapshot = stores.take_snapshot(name).unwrap();
    assert!(stores.take_snapshot(name).is_none());
    assert_eq!((applied, snapshot.applied()), (id(50), id(50)));
    assert_eq!(snapshot.dump().unwrap(), expected);
    assert_eq!(pages(&snapshot).len(), 50);
    let at_once = snapshot.page(None, usize::MAX).unwrap();
    assert!(at_once.is_last && at_once.items == items_of(&pages(&snapshot)));
    let two = at_once
        .items
        .iter()
        .take(2)
        .map(|(key, row)| key.len() + row.len());
    let page = snapshot.page(None, two.sum()).unwrap();
    assert_eq!(page.items.iter().len(), 3, "as many as fit, and one more");
    let (after, _) = pages(&snapshot).remove(47);
    let last = snapshot.pages(Some(&after), 0).map(Result::unwrap);
    let last: Vec<_> = last
        .take(9)
        .map(|page| (page.items.iter().len(), page.is_last))
        .collect();
    assert_eq!(last, [(1, false), (1, false), (0, true)]);
}

#[test]
fn a_staged_snapshot_replaces_the_old_data_atomically() {
    let (sender, receiver) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let register = |wanted: bool| wanted.then_some(ClientUpdate::Registered { forgets: None });
    let (stores, mut partitions) = open(&sender);
    for index in 1..=50 {
        let changes = [put(&format!("k{index}"), "sent")];
        partitions[3].apply(id(index), &changes, register(index == 7), 0);
    }
    stores.flush().unwrap();
    let snapshot = stores.snapshot(P);

    let (stores, mut partitions) = open(&receiver);
    let store = &mut partitions[3];
    store.apply(
        id(1),
        &[put("flushed", "old"), put("k1", "old")],
        register(true),
        0,
    );
    stores.flush().unwrap();
    store.apply(id(2), &[put("in memory", "old")], None, 0);
    let staging = stores.staging();
    let (unfinished, name) = (staging.begin(), staging.begin());
    staging
        .put(P, unfinished, &items_of(&pages(&snapshot)[..9]))
        .unwrap();
    for item in pages(&snapshot) {
        staging.put(P, name, &items_of(&[item])).unwrap();
    }
    staging.finish(P, name).unwrap();
    assert_eq!(get(store, "k1").as_deref(), Some("old"), "it is not installed");
    store.install(id(50), &SnapshotData::Stored(name));
    let assert_installed = |store: &PartitionStore| {
        assert_eq!(get(store, "k1").as_deref(), Some("sent"));
        assert_eq!(get(store, "flushed"), None);
        assert_eq!(get(store, "in memory"), None);
        assert_eq!(store.version(&"k50".into()), Some(id(50)));
        let clients: Vec<_> = store.clients().iter().map(|(id, _)| *id).collect();
        assert_eq!(clients, [id(7)], "the client table comes with the snapshot");
    };
    assert_installed(store);
    // The replica may have to send it on at once, as the next leader.
    let SnapshotData::Stored(sent) = store.snapshot() else {
        panic!("this store names its snapshots")
    };
    assert_eq!(stores.take_snapshot(sent).unwrap().applied(), id(50));
    for index in [51, 52] {
        store.apply(id(index), &[put(&format!("after {index}"), "new")], None, 0);
        stores.flush().unwrap();
        assert_installed(store);
    }
    assert_eq!(stores.dump(P).unwrap().data.len(), 52);
    // A crash interrupts a transfer of many rows.
    let staging = stores.staging();
    let interrupted = staging.begin();
    let row = |n: u16| ([&[0], &n.to_be_bytes()[..]].concat().into(), vec![0; 16].into());
    let rows: Vec<Item> = (0..5000).map(row).collect();
    staging.put(P, interrupted, &items_of(&rows)).unwrap();
    staging.finish(P, interrupted).unwrap();
    drop((stores, partitions));

    let (stores, partitions) = open(&receiver);
    assert_installed(&partitions[3]);
    assert_eq!(partitions[3].applied(), id(52));
    assert_eq!(partitions[3].generation(), name);
    assert!(
        stores.staging().begin() > interrupted,
        "each generation gets a new number"
    );
    stores.clean(|_, generation| generation == name).unwrap();
    // Garbage is removed in order. So once this is gone, nothing else is left.
    let last = stores.staging().begin();
    stores.staging().put(P, last, &items_of(&rows[..1])).unwrap();
    stores.staging().finish(P, last).unwrap();
    stores.staging().discard(P, last);
    let generations = || stores.generations(P).unwrap();
    while generations().contains(&last) {
        thread::yield_now();
    }
    assert_eq!(generations(), [name]);
    assert_installed(&partitions[3]);
}

#[test]
fn a_scan_that_has_to_copy_many_changes_has_them_flushed() {
    for (change, is_flushed) in [(put("", "v"), false), (delete(""), true)] {
        let data_dir = tempfile::tempdir().unwrap();
        let (mut stores, mut partitions) = open(&data_dir);
        stores.tasks.clear();
        let of_key = |key: usize| Change {
            key: key.to_string().into(),
            ..change.clone()
        };
        let changes: Vec<Change> = (0..=COPIED_CHANGES_MAX).map(of_key).collect();
        partitions[3].apply(id(1), &changes, None, 0);
        partitions[3].scan(&Scan {
            prefix: "".into(),
            after: None,
            keys_max: 1,
            bytes_max: 1,
        });
        let (_, sync) = stores.shared.memtable.begin_flush().unwrap().unwrap();
        assert_eq!(sync.is_some(), is_flushed);
    }
}

/// A large snapshot has many tables. A flush must not wait until they are compacted: no key is in two of them.
#[test]
fn tables_without_common_keys_do_not_overlap() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, _partitions) = open(&data_dir);
    let staging = stores.staging();
    let generation = staging.begin();
    for key in 0..20 {
        let item: Item = (vec![0, key].into(), vec![0; 16].into());
        staging.put(P, generation, &items_of(&[item])).unwrap();
        staging.finish(P, generation).unwrap();
    }
    let tables = runs(&stores);
    assert!(tables <= 2, "{tables}");
}

#[test]
fn an_item_that_no_store_can_hold_is_refused() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, _partitions) = open(&data_dir);
    let staging = stores.staging();
    let name = staging.begin();
    let (key, version): (Vec<u8>, Vec<u8>) = (vec![0, b'k'], vec![0; 16]);
    let long = [&[0], &vec![b'k'; KEY_BYTES_MAX + 1][..]].concat();
    for (key, row) in [
        (vec![], version.clone()),
        (vec![9, b'k'], version.clone()),
        (key.clone(), vec![0; 15]),
        (long, version.clone()),
        (vec![2, b'k'], version.clone()),
        (vec![3, b'k'], vec![0; 8]),
        (vec![3], vec![0; 7]),
        ([&[1], &[0; 16][..]].concat(), vec![255; 3]),
    ] {
        let error = staging
            .put(P, name, &items_of(&[(key.into(), row.into())]))
            .unwrap_err();
        assert_matches!(error, StoreError::Item { .. });
    }
    let item: Item = (key.into(), version.into());
    staging.put(P, name, &items_of(slice::from_ref(&item))).unwrap();
    let again = staging.put(P, name, &items_of(&[item]));
    assert_matches!(again, Err(StoreError::Item { .. }), "they come in order");
}

/// A client says after which key, and the engine panics at one that is too long.
#[test]
fn a_page_may_begin_after_a_key_of_any_length() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, mut partitions) = open(&data_dir);
    partitions[3].apply(id(1), &[put("k", "v")], None, 0);
    stores.flush().unwrap();
    let snapshot = stores.snapshot(P);
    for (byte, items) in [(0, 1), (u8::MAX, 0)] {
        let after = vec![byte; 1 << 17].into();
        let page = snapshot.page(Some(&after), usize::MAX).unwrap();
        assert_eq!(page.items.iter().len(), items, "after {byte}");
    }
}

/// A crash may have come before the engine has synced anything of it.
#[test]
fn the_number_of_an_installed_snapshot_is_never_used_again() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, mut partitions) = open(&data_dir);
    let name = 77;
    partitions[3].install(id(1), &SnapshotData::Stored(name));
    assert!(stores.staging().begin() > name);
}

/// A snapshot may be larger than the memory, and each table costs several syncs.
#[test]
fn staging_gathers_pages_until_they_fill_a_table() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, _partitions) = open(&data_dir);
    let generation = stores.staging().begin();
    for (key, is_on_disk) in [(0, false), (1, false), (2, true)] {
        let item: Item = (
            vec![0, 0, 0, key].into(),
            vec![0; sizes().staged_table_bytes / 3].into(),
        );
        stores.staging().put(P, generation, &items_of(&[item])).unwrap();
        assert_eq!(stores.generations(P).unwrap() == [generation], is_on_disk);
    }
}

/// Otherwise a replica of its partition could never be rebuilt.
#[test]
fn a_snapshot_may_have_the_longest_key() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, mut partitions) = open(&data_dir);
    partitions[3].apply(id(1), &[put(&"k".repeat(KEY_BYTES_MAX), "v")], None, 0);
    let items = pages(&stores.snapshot(P));
    stores
        .staging()
        .put(P, stores.staging().begin(), &items_of(&items))
        .unwrap();
}

/// When a step fails, the driver does not fetch what the step has taken.
#[test]
fn a_store_closes_although_a_snapshot_and_a_scan_were_never_fetched() {
    let data_dir = tempfile::tempdir().unwrap();
    let (stores, partitions) = open(&data_dir);
    partitions[3].snapshot();
    partitions[3].scan(&Scan {
        prefix: "".into(),
        after: None,
        keys_max: 1,
        bytes_max: 1,
    });
    drop((stores, partitions));
    let reopened = Stores::open(&data_dir.path().join("store"), IDENTITY);
    assert!(reopened.is_ok(), "{reopened:?}");
}
