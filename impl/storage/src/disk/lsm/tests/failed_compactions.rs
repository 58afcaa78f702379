//! A tree goes on with a table that no compaction can read.

use super::*;
use crate::disk::lsm::error::unreadable_table;

const MARKER: &[u8] = b"a row that nobody reads";

/// Flips a bit of the row, or flips it back.
fn flip(table: &Path) {
    let mut content = fs::read(table).unwrap();
    let rest = &MARKER[1..];
    let at = content
        .windows(rest.len())
        .position(|bytes| bytes == rest)
        .unwrap();
    content[at - 1] ^= 1;
    fs::write(table, content).unwrap();
}

#[test]
fn new_tables_are_merged_above_a_damaged_one_until_that_is_readable_again() {
    // The first table is moved to the last level, and later ones stay in the first.
    for earlier_tables in [0, 1, 4] {
        let dir = tempfile::tempdir().unwrap();
        let (mut tree, mut map) = (LsmTree::open(dir.path()).unwrap(), BTreeMap::new());
        for value in 0..earlier_tables {
            write(&tree, (0..40).map(|key| (key, Some(value))));
            map.extend((0..40).map(|key| (key, value)));
            tree.compact().unwrap();
        }
        // The long row keeps the damage out of the block of key 0.
        let rows = [(0, &[0][..]), (100, &[0; 9000]), (101, MARKER)];
        tree.write(
            &mut rows
                .into_iter()
                .map(|(key, row)| Ok(([key].into(), Some(row.into())))),
        )
        .unwrap();
        map.insert(0, 0);
        tree.compact().unwrap();
        let damaged = dir.path().join(format!("tables/{earlier_tables}"));
        flip(&damaged);

        let (mut random, mut reported) = (StdRng::seed_from_u64(1), Vec::new());
        for value in 0..90 {
            let keys = [random.random_range(0..20), random.random_range(20..40)];
            let rows = keys.map(|key| (key, random.random_bool(0.6).then_some(value)));
            write(&tree, rows);
            for (key, row) in rows {
                map.remove(&key);
                map.extend(row.map(|row| (key, row)));
            }
            reported.extend(
                tree.compact()
                    .err()
                    .map(|error| unreadable_table(&error).map(|table| table.id)),
            );
            if value == 30 {
                // A start refuses a damaged table unless it is older than the manifest.
                let manifest = manifest::Manifest::read(dir.path()).unwrap().file;
                let later = std::time::SystemTime::now() + std::time::Duration::from_secs(3600);
                fs::File::open(manifest).unwrap().set_modified(later).unwrap();
                drop(tree);
                tree = LsmTree::open(dir.path()).unwrap();
            }
            if value == 70 {
                flip(&damaged);
            }
            let version = tree.version();
            assert!(version.runs() < 24, "{} runs", version.runs());
            for key in 0..40 {
                assert_eq!(
                    version.get(&[key]).unwrap().map(|row| row[0]),
                    map.get(&key).copied()
                );
            }
            assert_eq!(files(&dir.path().join("tables")).len(), tree.tree.table_count());
        }
        reported.dedup();
        assert_eq!(reported, [Some(earlier_tables.into())]);
        assert!(!tree.is_impaired());
        assert_eq!(tree.version().get(&[101]).unwrap().unwrap(), MARKER);
    }
}

/// A tree whose table 0 has failed a compaction, and can be read again. It has the keys 0 and 101.
fn after_a_fault(dir: &Path) -> LsmTree {
    let tree = LsmTree::open(dir).unwrap();
    let rows = [(0, &[0][..]), (101, MARKER)].map(|(key, row)| Ok(([key].into(), Some(row.into()))));
    tree.write(&mut rows.into_iter()).unwrap();
    tree.compact().unwrap();
    flip(&dir.join("tables/0"));
    assert!(tree.compact_all().is_err());
    // While the fault lasts, a rewrite is not even tried.
    tree.compact_all().unwrap();
    flip(&dir.join("tables/0"));
    tree
}

#[test]
fn space_is_reclaimed_once_a_table_is_readable_again() {
    let dir = tempfile::tempdir().unwrap();
    let tree = after_a_fault(dir.path());
    write(&tree, [(0, None), (101, None)]);
    tree.compact_all().unwrap();
    assert_eq!(tree.tree.table_count(), 0);
}

#[test]
fn a_fault_that_has_passed_causes_no_rewrite_of_cold_data() {
    let dir = tempfile::tempdir().unwrap();
    let tree = after_a_fault(dir.path());
    for value in 0..NEW_TABLES_PER_MERGE {
        write(&tree, [(200, Some(value))]);
    }
    while tree.compact().unwrap() {}
    assert!(tree.version().runs() < NEW_TABLES_PER_MERGE.into());
    assert!(dir.path().join("tables/0").exists());
}

#[test]
fn a_compaction_may_fail_to_write_a_table_but_not_the_manifest() {
    for is_manifest in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let tree = LsmTree::open(dir.path()).unwrap();
        write(&tree, [(1, Some(1))]);
        let name = if is_manifest { "v2" } else { "tables/1" };
        fs::create_dir(dir.path().join(name)).unwrap();
        assert_eq!(tree.compact_all().is_err(), is_manifest);
        fs::remove_dir(dir.path().join(name)).unwrap();
        assert_eq!(
            tree.write(&mut [Ok(([2].into(), None))].into_iter()).is_err(),
            is_manifest
        );
        assert_eq!(read(&tree.version()).unwrap(), [(1, 1)].into());
    }
}
