//! Reads jump over long stretches of removed keys, and still find every key that exists.

use super::*;
use crate::disk::lsm::dead_ranges::{DeadRange, REMOVED_ROWS_MIN};
use lsm_tree::compaction::{CompactionStrategy, MoveDown, PullDown};
use std::ops::Range;

const KEYS: u16 = 3000;

fn key(number: u16) -> Slice {
    number.to_be_bytes().into()
}

fn set(tree: &LsmTree, keys: impl Iterator<Item = u16>, row: Option<u8>) {
    let mut rows = keys.map(|number| Ok((key(number), row.map(|row| [row].into()))));
    tree.write(&mut rows).unwrap();
}

fn rows(version: &dyn Version, keys: Range<u16>) -> Vec<(u16, u8)> {
    let rows = version.range(Bound::Included(key(keys.start).to_vec()), key(keys.end).to_vec());
    let decode = |(key, row): (Slice, Slice)| (u16::from_be_bytes([key[0], key[1]]), row[0]);
    rows.map(|row| decode(row.unwrap())).collect()
}

/// The dead ranges, by the first two bytes of their bounds.
fn known(tree: &LsmTree) -> Vec<(u16, u16)> {
    let ranges = Arc::clone(&tree.version.lock().dead_ranges);
    let all = std::iter::successors(ranges.first_after(&Slice::empty()), |last| {
        ranges.first_after(&last.keys.end)
    });
    let number = |key: &Slice| u16::from_be_bytes([key[0], key[1]]);
    all.map(|dead| (number(&dead.keys.start), number(&dead.keys.end)))
        .collect()
}

#[test]
fn old_and_new_versions_answer_like_maps_whatever_reads_have_learnt() {
    let dir = tempfile::tempdir().unwrap();
    let (tree, mut map) = (LsmTree::open(dir.path()).unwrap(), BTreeMap::new());
    let mut random = StdRng::seed_from_u64(1);
    let (mut versions, mut rounds_with_ranges) = (Vec::new(), 0);
    for value in 0..120 {
        let first = random.random_range(0..KEYS);
        let keys = first..KEYS.min(first + random.random_range(1..1500));
        let row = random.random_bool(0.4).then_some(value);
        let keys = keys.step_by(if row.is_some() {
            random.random_range(1..400)
        } else {
            1
        });
        set(&tree, keys.clone(), row);
        for key in keys {
            map.remove(&key);
            map.extend(row.map(|row| (key, row)));
        }
        match random.random_range(0..30) {
            0 => tree.compact_all().unwrap(),
            1..8 => while tree.compact().unwrap() {},
            8..12 => tree.version().find_dead_ranges().unwrap(),
            _ => {}
        }
        versions.push((tree.version(), map.clone()));
        for age in [0, 0, random.random_range(0..versions.len().min(12))] {
            let (version, map) = &versions[versions.len() - 1 - age];
            let first = random.random_range(0..KEYS);
            let keys = first..random.random_range(first..=KEYS);
            let expected = Vec::from_iter(map.range(keys.clone()).map(|(key, row)| (*key, *row)));
            assert_eq!(rows(&**version, keys), expected);
        }
        rounds_with_ranges += u32::from(!known(&tree).is_empty());
    }
    assert!(rounds_with_ranges > 60, "{rounds_with_ranges}");
}

#[test]
fn a_long_stretch_of_removed_keys_is_one_range_until_its_tables_are_merged() {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    let long = REMOVED_ROWS_MIN as u16;
    set(&tree, 0..KEYS, Some(1));
    set(&tree, (100..99 + long).chain(1000..1000 + long), None);
    rows(&*tree.version(), 0..KEYS);
    assert_eq!(known(&tree), [(1000, 1000 + long)]);

    set(&tree, 1000 + long..2000, None);
    rows(&*tree.version(), 0..KEYS);
    assert_eq!(known(&tree), [(1000, 2000)]);

    // A new range takes its keys from an older one, and leaves it the rest.
    set(&tree, [1200, 1700].into_iter(), Some(2));
    set(&tree, 1201..1700, None);
    assert_eq!(rows(&*tree.version(), 1100..2000), [(1200, 2), (1700, 2)]);
    assert_eq!(known(&tree), [(1000, 1201), (1201, 1700), (1700, 2000)]);

    tree.compact_all().unwrap();
    assert_eq!(known(&tree), []);
}

#[test]
fn each_new_table_is_searched_once_for_ranges_before_any_read() {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    set(&tree, 0..KEYS, Some(1));
    set(&tree, (0..512).chain(1000..2000), None);
    tree.version().find_dead_ranges().unwrap();
    assert_eq!(known(&tree), [(0, 512), (1000, 1999)]);
    tree.version.lock().dead_ranges.retain(|_| false);
    set(&tree, 2500..2500 + REMOVED_ROWS_MIN as u16, None);
    tree.version().find_dead_ranges().unwrap();
    assert_eq!(known(&tree), [(2500, 2755)]);
}

/// The range is a false one here, so the rows that a read lacks show what it has not read.
#[test]
fn a_read_skips_the_tables_of_a_range_unless_its_version_is_older() {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    set(&tree, 0..5, Some(1));
    let older = tree.version();
    set(&tree, 9..10, Some(1));
    let (version, keys) = (tree.version.lock().clone(), key(1)..key(4));
    version.dead_ranges.insert(DeadRange {
        version: version.id,
        tables: version.tables_in(&keys),
        keys,
    });
    set(&tree, 2..3, Some(2));
    assert_eq!(rows(&*tree.version(), 0..9), [(0, 1), (2, 2), (4, 1)]);
    assert_eq!(rows(&*older, 0..9).len(), 5);
}

#[test]
fn removed_keys_stay_removed_when_only_the_tables_of_their_values_are_merged() {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    set(&tree, 0..KEYS, Some(1));
    tree.compact_all().unwrap();
    set(&tree, 0..KEYS, Some(2));
    let compact = |strategy: Arc<dyn CompactionStrategy>| {
        tree.run_checked_compaction(|| tree.tree.compact(strategy, NO_READERS))
            .unwrap();
    };
    compact(Arc::new(MoveDown(0, 5)));
    set(&tree, 1000..2000, None);
    assert_eq!(rows(&*tree.version(), 1000..2000).len(), 0);
    compact(Arc::new(PullDown(5, 6)));
    assert_eq!(rows(&*tree.version(), 1000..2000).len(), 0);
}
