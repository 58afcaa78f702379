//! Removed keys give their space back.

use super::*;

/// A store with 64 values that cannot be compressed, of which `deleted` are deleted.
fn store_with_deletes(data_dir: &TempDir, deleted: u64) -> (Stores, Vec<PartitionStore>) {
    let ((stores, mut partitions), mut value) = (open(data_dir), vec![0; 10_000]);
    for index in 1..=64 {
        StdRng::seed_from_u64(index).fill_bytes(&mut value);
        let change = Change {
            value: Some(value.clone().into()),
            ..put(&index.to_string(), "")
        };
        partitions[3].apply(id(index), &[change], None, 0);
    }
    stores.flush().unwrap();
    assert!(!stores.shared.has_removed_keys.load(Ordering::Acquire));
    for index in 1..=deleted {
        partitions[3].apply(id(64 + index), &[delete(&index.to_string())], None, 0);
    }
    stores.flush().unwrap();
    (stores, partitions)
}

#[test]
fn the_tables_are_merged_if_that_is_worth_it() {
    for (deleted, is_merged) in [(2, false), (16, true)] {
        let data_dir = tempfile::tempdir().unwrap();
        let (stores, _partitions) = store_with_deletes(&data_dir, deleted);
        stores.shared.engine.remove_deleted_keys(u64::MAX, false).unwrap();
        let version = stores.shared.engine.tree.version();
        assert_eq!(
            (version.bytes() < 500_000, version.has_removed_rows()),
            (is_merged, !is_merged)
        );
    }
}

#[test]
fn removed_keys_are_remembered_over_a_restart() {
    let data_dir = tempfile::tempdir().unwrap();
    let is_due = |(stores, _): (Stores, _)| stores.shared.has_removed_keys.load(Ordering::Acquire);
    assert!(is_due(store_with_deletes(&data_dir, 16)));
    assert!(is_due(open(&data_dir)));
}
