use super::snapshots::{items_of, pages};
use super::{IDENTITY, P, id, open};
use crate::store::changes::Changes;
use crate::store::{PartitionStore, ScanView, Stores};
use katakv_core::{
    Bytes, Change, ClientTable, ClientUpdate, EntryId, MemStore, Outcome, Partition, Scan, ScanPage,
    SnapshotData, Store, StoreData, WriteId,
};
use rand::prelude::IteratorRandom;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::sync::Arc;

fn any_key(random: &mut StdRng) -> Bytes {
    if random.random_ratio(1, 30) {
        return "".into();
    }
    let letter = ["", "a", "ab", "b", "\u{ff}"][random.random_range(0..5)];
    format!("{letter}{}", random.random_range(0..20)).as_str().into()
}

fn any_change(random: &mut StdRng) -> Change {
    let kind = random.random_range(0..6);
    let value_bytes_max = if random.random_ratio(1, 8) { 3000 } else { 20 };
    Change {
        key: any_key(random),
        value: (kind > 1).then(|| vec![b'v'; random.random_range(0..value_bytes_max)].into()),
        deadline_ms: (kind == 2).then(|| random.random_range(0..18)),
    }
}

/// A client registers, perhaps in place of another, or writes.
fn any_client_update(clients: &ClientTable, random: &mut StdRng) -> ClientUpdate {
    let client: Option<EntryId> = clients.iter().map(|(id, _)| *id).choose(random);
    match client {
        Some(client) if random.random_ratio(9, 10) => ClientUpdate::Executed {
            write_id: WriteId {
                client,
                seq: random.random_range(1..10),
                done: random.random_range(0..8),
            },
            outcome: Outcome::Done,
        },
        forgets => ClientUpdate::Registered { forgets },
    }
}

fn any_scan(random: &mut StdRng) -> Scan {
    let prefix: Bytes = ["", "a", "ab", "b1", "nobody"][random.random_range(0..5)].into();
    let after = Some(any_key(random)).filter(|after| after.starts_with(&prefix));
    Scan {
        prefix,
        after,
        keys_max: random.random_range(1..20),
        bytes_max: random.random_range(0..400),
    }
}

fn assert_same(store: &PartitionStore, memory: &MemStore, random: &mut StdRng) {
    let key = any_key(random);
    assert_eq!(store.get(&key), memory.get(&key), "{key}");
    assert_eq!(store.version(&key), memory.version(&key), "{key}");
    assert_eq!(store.applied(), memory.applied());
    assert_eq!(store.clock_ms(), memory.clock_ms());
    assert_eq!(store.deadlines(), memory.deadlines());
    assert_eq!(store.clients(), memory.clients());
}

/// A flush, in steps.
#[derive(Default)]
enum Flush {
    #[default]
    Ended,
    Begun(Vec<(Partition, Arc<Changes>)>),
    Committed,
}

impl Flush {
    fn advance(&mut self, Stores { shared, .. }: &Stores) {
        *self = match self {
            Flush::Ended => Flush::Begun(shared.memtable.begin_flush().unwrap().unwrap().0),
            Flush::Begun(changes) => {
                shared.engine.commit(changes).unwrap();
                Flush::Committed
            }
            Flush::Committed => {
                shared.memtable.end_flush(None);
                Flush::Ended
            }
        };
    }

    fn finish(&mut self, stores: &Stores) {
        while !matches!(self, Flush::Ended) {
            self.advance(stores);
        }
    }
}

/// Applies random entries here and to the checker's [`MemStore`]. Both must answer alike at any time: while
/// changes move into the engine, after a restart, in a scan that is read late, and in another store that
/// installs a snapshot.
#[test]
fn the_store_answers_like_the_checkers_store() {
    let (data_dir, other_dir) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (mut memory, mut random) = (MemStore::default(), StdRng::seed_from_u64(3));
    // Without background tasks, this test decides what is being flushed.
    let open = |data_dir| {
        let (mut stores, partitions) = open(data_dir);
        stores.tasks.clear();
        (stores, partitions)
    };
    let (mut stores, mut partitions) = open(&data_dir);
    let mut flush = Flush::default();
    let mut late: Option<(ScanView, ScanPage)> = None;
    for index in 1..=2000 {
        let changes: Vec<Change> = (0..index % 4).map(|_| any_change(&mut random)).collect();
        let clock_ms = memory.clock_ms() + random.random_range(0..2);
        let client = random
            .random_ratio(1, 3)
            .then(|| any_client_update(memory.clients(), &mut random));
        // Partition 3, and its neighbours in the engine. One of them is behind.
        for store in &mut partitions[2..=if index < 1500 { 4 } else { 3 }] {
            store.apply(id(index), &changes, client, clock_ms);
        }
        memory.apply(id(index), &changes, client, clock_ms);
        if random.random_ratio(1, 15) {
            flush.advance(&stores);
        }
        if random.random_ratio(1, 100) {
            stores.shared.engine.remove_deleted_keys(u64::MAX).unwrap();
        }
        if random.random_ratio(1, 20) {
            assert_eq!(&stores.dump(P).unwrap(), memory.contents());
        }
        assert_same(&partitions[3], &memory, &mut random);

        let scan = any_scan(&mut random);
        let expected = memory.scan(&scan);
        partitions[3].scan(&scan);
        let view = stores.take_view(P).unwrap();
        assert_eq!(view.read().unwrap(), expected, "{scan:?}");
        if let Some((view, expected)) = late.take_if(|_| random.random_ratio(1, 60)) {
            assert_eq!(view.read().unwrap(), expected, "{view:?}");
        }
        late.get_or_insert((view, expected));

        if random.random_ratio(1, 250) {
            late = None;
            flush.finish(&stores);
            drop((stores, partitions));
            (stores, partitions) = open(&data_dir);
            assert_same(&partitions[3], &memory, &mut random);
        }
    }
    assert!(stores.take_view(P).is_none());
    assert_eq!(&stores.dump(P).unwrap(), memory.contents());
    assert_eq!(stores.dump(Partition(5)).unwrap(), StoreData::default());
    let snapshot = stores.snapshot(P);

    let (others, mut partitions) = Stores::open(&other_dir.path().join("store"), IDENTITY).unwrap();
    let name = others.staging().begin();
    let items = snapshot.page(None, usize::MAX).unwrap().items;
    assert_eq!(items_of(&pages(&snapshot)), items);
    flush.finish(&stores);
    let checked = snapshot.check(|_| true).unwrap();
    let bytes: usize = items.iter().map(|(key, row)| key.len() + row.len()).sum();
    let contents = memory.contents();
    let of_an_entry = contents.data.len() + contents.clients.iter().count();
    assert_eq!(
        (checked.keys, checked.bytes),
        (items.iter().len() as u64, bytes as u64)
    );
    assert_eq!(checked.foreign, 0);
    assert_eq!(snapshot.check(|_| false).unwrap().foreign, of_an_entry as u64);
    others.staging().put(P, name, &items).unwrap();
    others.staging().finish(P, name).unwrap();
    partitions[3].install(memory.applied(), &SnapshotData::Stored(name));
    for _ in 0..100 {
        assert_same(&partitions[3], &memory, &mut random);
    }
}
