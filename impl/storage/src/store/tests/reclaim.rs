//! Removed keys give their space back, and deciding that costs little.

use super::*;
use std::ops::Range;

/// A store without background tasks. The test runs the garbage collector's steps itself.
struct Stepped {
    stores: Stores,
    partition: PartitionStore,
}

impl Stepped {
    fn open(data_dir: &TempDir) -> Stepped {
        let (mut stores, mut partitions) = open(data_dir);
        stores.tasks.clear();
        let partition = partitions.remove(P.0.into());
        Stepped { stores, partition }
    }

    fn apply(&mut self, changes: impl Iterator<Item = Change>) {
        let next = id(self.partition.applied().index.0 + 1);
        self.partition.apply(next, &Vec::from_iter(changes), None, 0);
    }

    /// The values cannot be compressed. Keys of different kinds alternate in the tables.
    fn put(&mut self, kind: &str, numbers: Range<u32>, value_bytes: usize) {
        let (mut random, mut value) = (
            StdRng::seed_from_u64(kind.as_bytes()[0].into()),
            vec![0; value_bytes],
        );
        self.apply(numbers.map(|number| {
            random.fill_bytes(&mut value);
            Change {
                value: Some(value.clone().into()),
                ..put(&format!("{number} {kind}"), "")
            }
        }));
    }

    fn delete(&mut self, kind: &str, numbers: Range<u32>) {
        self.apply(numbers.map(|number| delete(&format!("{number} {kind}"))));
    }

    fn flush(&self) {
        self.stores.flush().unwrap();
        self.stores.shared.sample_tables().unwrap();
    }

    fn bytes(&self) -> u64 {
        self.stores.shared.engine.tree.version().bytes()
    }

    fn is_due(&self) -> bool {
        self.stores.shared.has_removed_keys.load(Ordering::Acquire)
    }

    /// Returns how many percent of the tables' bytes are left.
    fn collect(&self, garbage: Garbage) -> u64 {
        let before = self.bytes();
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        runtime
            .block_on(garbage_collector::remove(&self.stores.shared, garbage))
            .unwrap();
        100 * self.bytes() / before
    }
}

/// From now on, any read of the tables fails.
fn empty_the_tables(data_dir: &TempDir) {
    for table in fs::read_dir(data_dir.path().join("store/tables")).unwrap() {
        fs::write(table.unwrap().path(), "").unwrap();
    }
}

#[test]
fn many_small_removals_beside_cold_data_cause_no_read_and_no_flush() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut store = Stepped::open(&data_dir);
    store.put("cold", 0..40, 50_000);
    store.put("small", 0..400, 1);
    store.flush();
    assert!(!store.is_due());
    store.delete("small", 0..200);
    store.flush();
    store.delete("small", 200..400);
    empty_the_tables(&data_dir);
    assert_eq!(store.collect(Garbage::KeysRemoved), 100);
    assert!(store.stores.memtable_bytes() > 0 && !store.is_due());
}

#[test]
fn thousands_of_small_removals_are_flushed_once_they_have_ebbed_and_rewrite_no_cold_data() {
    // How many keys are removed before each decision, and which decision flushes them.
    for (removals, flushing) in [
        (&[4096, 0][..], Some(1)),
        (&[4095, 0], None),
        (&[600; 10], Some(8)),
    ] {
        let data_dir = tempfile::tempdir().unwrap();
        let mut store = Stepped::open(&data_dir);
        store.put("cold", 0..40, 50_000);
        store.flush();
        let tables = || {
            fs::read_dir(data_dir.path().join("store/tables"))
                .unwrap()
                .count()
        };
        let before = tables();
        for (decision, count) in removals.iter().enumerate() {
            store.delete(&format!("small {decision}"), 0..*count);
            store.collect(Garbage::KeysRemoved);
            let has_flushed = flushing.is_some_and(|flushing| decision >= flushing);
            assert_eq!(
                tables(),
                before + usize::from(has_flushed),
                "{removals:?} {decision}"
            );
            if flushing == Some(decision + 1) {
                assert!(
                    store.is_due(),
                    "no further removal may be needed for the next decision"
                );
            }
        }
    }
}

#[test]
fn half_of_the_bytes_come_back_whatever_the_sizes_of_the_values_and_after_a_restart() {
    // In the last mix, each block ends with a row that stays.
    let mixes = [
        [(2, 300_000), (5000, 100)],
        [(5000, 100), (2, 300_000)],
        [(300, 2100), (300, 2100)],
    ];
    for [(removed, removed_bytes), (staying, staying_bytes)] in mixes {
        for restarts in [false, true] {
            let data_dir = tempfile::tempdir().unwrap();
            let mut store = Stepped::open(&data_dir);
            store.put("removed", 0..removed, removed_bytes);
            store.put("staying", 0..staying, staying_bytes);
            store.flush();
            // Such a table is compressed, and its index has two levels.
            store.collect(Garbage::DeletedKeys { bytes_max: u64::MAX });
            store.delete("removed", 0..removed);
            if restarts {
                drop(store);
                store = Stepped::open(&data_dir);
            }
            assert!(store.is_due());
            let left = store.collect(Garbage::KeysRemoved);
            assert!((40..60).contains(&left), "{left} % after {removed} removals");
        }
    }
}

#[test]
fn a_store_that_is_too_small_to_sample_is_rewritten_after_many_removals() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut store = Stepped::open(&data_dir);
    store.put("cold", 0..10, 50_000);
    store.flush();
    for (removals, is_rewritten) in [(20, false), (200, true)] {
        store.delete("small", 0..removals);
        assert_eq!(store.stores.shared.is_worth_reclaiming().unwrap(), is_rewritten);
    }
}

#[test]
fn a_tenth_comes_back_once_the_removals_have_stopped() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut store = Stepped::open(&data_dir);
    store.put("key", 0..100, 40_000);
    store.flush();
    for removed in [0..9, 9..11] {
        store.delete("key", removed);
        store.flush();
        assert_eq!(store.collect(Garbage::KeysRemoved), 100);
        assert!(store.is_due());
    }
    assert!(store.collect(Garbage::KeysRemoved) < 90);
    assert!(!store.is_due());
}

#[test]
fn a_few_overwritten_values_are_left_to_compactions_unless_the_disk_is_full() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut store = Stepped::open(&data_dir);
    for (keys, value_bytes) in [(20, 40_000), (4, 1000)] {
        store.put("key", 0..keys, value_bytes);
        store.flush();
    }
    assert_eq!(store.collect(Garbage::KeysRemoved), 100);
    assert!(store.collect(Garbage::DeletedKeys { bytes_max: 700_000 }) < 85);
}

#[test]
fn removed_keys_give_their_space_back_although_they_are_set_again() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut store = Stepped::open(&data_dir);
    store.put("key", 0..20, 40_000);
    store.flush();
    store.delete("key", 0..20);
    store.put("key", 0..20, 10);
    assert!(store.collect(Garbage::KeysRemoved) < 5);
}

#[test]
fn a_full_disk_is_not_read_if_the_remaining_data_cannot_fit() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut store = Stepped::open(&data_dir);
    store.put("key", 0..20, 50_000);
    store.flush();
    store.delete("key", 0..10);
    empty_the_tables(&data_dir);
    assert_eq!(store.collect(Garbage::DeletedKeys { bytes_max: 300_000 }), 100);
}

#[test]
fn the_size_of_a_snapshot_is_that_of_the_live_rows_before_compression() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut store = Stepped::open(&data_dir);
    let assert_size = |store: &Stepped| {
        store.flush();
        let [own, other] = [P, Partition(4)].map(|partition| store.stores.snapshot_bytes(partition));
        assert!(
            (1_700_000..2_400_000).contains(&own) && other < 20_000,
            "{own} and {other}"
        );
    };
    for _ in 0..2 {
        store.apply((0..10_000).map(|number| put(&number.to_string(), &format!("{number:180}"))));
        assert_size(&store);
    }
    assert!(store.collect(Garbage::DeletedKeys { bytes_max: u64::MAX }) < 25);
    assert_size(&store);
}
