mod dead_ranges;
mod failed_compactions;
mod wrong_checksums;

use super::*;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::fs;
use std::ops::Bound;
use std::path::PathBuf;

fn write(tree: &LsmTree, rows: impl IntoIterator<Item = (u8, Option<u8>)>) {
    let row = |(key, row): (u8, Option<u8>)| Ok(([key].into(), row.map(|row| [row].into())));
    tree.write(&mut rows.into_iter().map(row)).unwrap();
}

/// All rows. Reads of single keys must find the same.
fn read(version: &Arc<dyn Version>) -> io::Result<BTreeMap<u8, u8>> {
    let rows = version.range(Bound::Unbounded, vec![u8::MAX]);
    let rows = rows.map(|row| row.map(|(key, row)| (key[0], row[0])));
    let rows: BTreeMap<u8, u8> = rows.collect::<io::Result<_>>()?;
    for key in 0..40 {
        assert_eq!(version.get(&[key])?.map(|row| row[0]), rows.get(&key).copied());
    }
    Ok(rows)
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    paths.filter(|path| path.is_file()).collect()
}

#[test]
fn it_answers_like_a_map_through_compactions_and_restarts() {
    let dir = tempfile::tempdir().unwrap();
    let (mut tree, mut map) = (LsmTree::open(dir.path()).unwrap(), BTreeMap::new());
    let mut random = StdRng::seed_from_u64(1);
    for value in 0..200 {
        let before = (tree.version(), map.clone());
        // Short ranges, so that some tables overlap and some do not.
        let first = random.random_range(0..32);
        let keys = first..first + random.random_range(0..8);
        let rows: Vec<_> = keys
            .map(|key| (key, random.random_bool(0.7).then_some(value)))
            .collect();
        write(&tree, rows.clone());
        for (key, row) in rows {
            map.remove(&key);
            map.extend(row.map(|row| (key, row)));
        }
        match random.random_range(0..40) {
            0 => tree.compact_all().unwrap(),
            1..10 => {
                while tree.compact().unwrap() {}
                assert!(tree.version().runs() <= NEW_TABLES_PER_MERGE.into());
            }
            _ => {}
        }
        assert_eq!(read(&before.0).unwrap(), before.1, "a version never changes");
        if random.random_ratio(1, 8) {
            drop((before, tree));
            tree = LsmTree::open(dir.path()).unwrap();
        }
        assert_eq!(read(&tree.version()).unwrap(), map);
    }
}

#[test]
fn a_write_that_fails_halfway_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    write(&tree, [(1, Some(1))]);
    let rows = [Ok(([1].into(), None)), Err(io::Error::other("halfway"))];
    assert!(tree.write(&mut rows.into_iter()).is_err());
    drop(tree);
    let tree = LsmTree::open(dir.path()).unwrap();
    write(&tree, [(2, Some(2))]);
    assert_eq!(read(&tree.version()).unwrap(), [(1, 1), (2, 2)].into());
}

#[test]
fn no_manifest_is_written_after_one_has_failed() {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    let write = || tree.write(&mut [Ok(([1].into(), None))].into_iter());
    let next_manifest = dir.path().join("v1");
    fs::create_dir(&next_manifest).unwrap();
    assert!(write().is_err());
    fs::remove_dir(&next_manifest).unwrap();
    assert!(write().is_err() && !next_manifest.exists());
}

#[test]
fn merged_tables_leave_the_disk_after_their_last_reader() {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    write(&tree, [(1, Some(1))]);
    let reader = tree.version();
    write(&tree, [(1, Some(2))]);
    tree.compact_all().unwrap();
    assert!(tree.remove_unused_files());
    drop(reader);
    assert_eq!(
        files(&dir.path().join("tables")).len(),
        2,
        "a reader removes nothing"
    );
    assert!(!tree.remove_unused_files());
    assert_eq!(files(&dir.path().join("tables")).len(), 1);
}

#[test]
fn a_read_does_not_wait_while_the_manifest_is_synced() {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    write(&tree, [(1, Some(1))]);
    let _syncing = tree.tree.get_version_history_lock();
    assert_eq!(read(&tree.version()).unwrap().len(), 1);
}

#[test]
fn a_missing_file_or_a_flipped_bit_is_found_or_does_no_harm() {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    write(&tree, [(1, Some(1)), (2, Some(1))]);
    write(&tree, [(1, None), (2, Some(2))]);
    drop(tree);
    let check =
        |file: &Path, what: String| match LsmTree::open(dir.path()).and_then(|tree| read(&tree.version())) {
            Ok(rows) => assert_eq!(rows, [(2, 2)].into(), "{what}"),
            Err(error) => {
                assert_eq!(error.kind(), io::ErrorKind::InvalidData, "{what}: {error}");
                assert!(
                    error.to_string().contains(file.to_str().unwrap()),
                    "{what}: {error}"
                );
            }
        };
    for file in [files(dir.path()), files(&dir.path().join("tables"))].concat() {
        let whole = fs::read(&file).unwrap();
        fs::remove_file(&file).unwrap();
        check(&file, format!("without {file:?}"));
        for place in 0..whole.len() {
            let mut damaged = whole.clone();
            damaged[place] ^= 1 << (place % 8);
            fs::write(&file, damaged).unwrap();
            date_manifest(&dir.path().join("v2"), 4_000_000_000);
            check(&file, format!("byte {place} of {file:?}"));
        }
        fs::write(&file, whole).unwrap();
    }
    assert!(LsmTree::open(dir.path()).is_ok(), "no table was removed");
}

#[test]
fn the_files_of_merged_tables_count_and_stay_until_the_last_reader_is_done() {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    let tables = || files(&dir.path().join("tables"));
    (0..2).for_each(|value| write(&tree, [(1, Some(value))]));
    let bytes: u64 = tables()
        .iter()
        .map(|file| fs::metadata(file).unwrap().len())
        .sum();
    assert!((bytes / 20..=bytes).contains(&tree.version().bytes()), "{bytes}");
    let rows = tree.version().range(Bound::Unbounded, vec![u8::MAX]);
    tree.compact_all().unwrap();
    assert_eq!(rows.count(), 1);
    assert_eq!(tables().len(), 3, "the reader removes none");
    tree.remove_unused_files();
    assert_eq!(tables().len(), 1);
}

#[test]
fn small_tables_without_common_keys_are_merged_only_with_others_that_make_reads_slower() {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    // An older table that has their range.
    write(&tree, [(0, Some(0)), (99, Some(0))]);
    while tree.compact().unwrap() {}
    for key in 1..=2 * NEW_TABLES_PER_MERGE {
        write(&tree, [(key, Some(0))]);
        assert!(!tree.compact().unwrap(), "{key}");
    }
    for runs in 2..=NEW_TABLES_PER_MERGE {
        write(&tree, [(1, Some(runs))]);
        assert_eq!(tree.compact().unwrap(), runs == NEW_TABLES_PER_MERGE, "{runs}");
    }
}

#[test]
fn small_bursts_of_removals_seldom_make_a_compaction_rewrite_the_other_tables() {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    for value in 1..NEW_TABLES_PER_MERGE {
        write(&tree, [(0, Some(value)), (99, Some(value))]);
    }
    for tables in NEW_TABLES_PER_MERGE..=NEW_TABLES_MAX_WITH_BURSTS {
        write(&tree, (0..=u8::MAX).map(|key| (key, None)));
        assert_eq!(
            tree.compact().unwrap(),
            tables == NEW_TABLES_MAX_WITH_BURSTS,
            "{tables}"
        );
    }
}

#[test]
fn the_first_key_in_the_tables_may_be_a_removed_one() {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    write(&tree, [(2, Some(0)), (4, Some(0)), (8, Some(0))]);
    write(&tree, [(4, None), (6, Some(0))]);
    let first = |from| Some(tree.version().first_key_in_tables(&[from]).unwrap()?[0]);
    assert_eq!(
        [2, 3, 5, 7, 9].map(first),
        [Some(2), Some(4), Some(6), Some(8), None]
    );
}

#[test]
fn a_range_has_the_newest_rows_wherever_it_begins_and_ends_in_the_tables_of_a_run() {
    let dir = tempfile::tempdir().unwrap();
    let (tree, mut expected) = (LsmTree::open(dir.path()).unwrap(), BTreeMap::new());
    let tables = [[1, 3], [5, 6], [8, 10], [2, 5], [6, 9], [3, 9]];
    for (row, keys) in (0..).zip(tables) {
        let rows = keys.map(|key| (key, (row < 5).then_some(row)));
        write(&tree, rows);
        expected.extend(rows);
    }
    let version = tree.version();
    assert!(1 < version.runs() && version.runs() < tables.len());
    let bounds = (0..12).flat_map(|key| [Bound::Included(key), Bound::Excluded(key)]);
    for (from, end) in bounds.flat_map(|from| (0..12).map(move |end| (from, end))) {
        let rows = version
            .range(from.map(|key| vec![key]), vec![end])
            .map(Result::unwrap);
        let found: Vec<_> = rows.map(|(key, row)| (key[0], row[0])).collect();
        let in_range = expected
            .range((from, Bound::Unbounded))
            .filter(|(key, _)| **key < end);
        let present: Vec<_> = in_range.filter_map(|(key, row)| Some((*key, (*row)?))).collect();
        assert_eq!(found, present, "{from:?} to {end}");
    }
}

/// A symlink loop simulates a transient I/O error.
#[test]
fn a_file_that_cannot_be_read_is_not_taken_for_a_damaged_one() {
    for name in ["current", "v1", "tables/0"] {
        let dir = tempfile::tempdir().unwrap();
        write(&LsmTree::open(dir.path()).unwrap(), [(1, Some(1))]);
        let file = dir.path().join(name);
        fs::remove_file(&file).unwrap();
        std::os::unix::fs::symlink(&file, &file).unwrap();
        let error = files::check(dir.path(), Depth::Names).unwrap_err();
        assert_ne!(error.kind(), io::ErrorKind::InvalidData, "{name}");
    }
}

/// Sets the manifest's modification time. With a time in the future, a table that the test has overwritten
/// looks untouched, as it would after silent disk corruption.
fn date_manifest(manifest: &Path, seconds: u64) {
    let time = std::time::UNIX_EPOCH + std::time::Duration::from_secs(seconds);
    fs::File::open(manifest).unwrap().set_modified(time).unwrap();
}

#[test]
fn a_table_is_read_whole_at_a_start_only_if_it_has_changed_since_the_manifest() {
    let [own, other] = [1, 2].map(|value| {
        let dir = tempfile::tempdir().unwrap();
        write(&LsmTree::open(dir.path()).unwrap(), [(1, Some(value))]);
        dir
    });
    let table = own.path().join("tables/0");
    fs::copy(other.path().join("tables/0"), &table).unwrap();
    for (seconds, opens) in [(0, false), (4_000_000_000, true)] {
        date_manifest(&own.path().join("v1"), seconds);
        assert_eq!(LsmTree::open(own.path()).is_ok(), opens);
    }
    assert!(files::check(own.path(), Depth::Contents).is_err());
    fs::write(table, "").unwrap();
    assert!(files::check(own.path(), Depth::Trailers).is_err());
}

#[test]
fn opening_a_tree_with_an_older_manifest_deletes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name);
    let open = || LsmTree::open(dir.path()).unwrap();
    write(&open(), [(1, Some(1))]);
    let older = ["current", "v1"].map(|name| (path(name), fs::read(path(name)).unwrap()));
    write(&open(), [(1, Some(2))]);
    older
        .iter()
        .for_each(|(file, content)| fs::write(file, content).unwrap());
    fs::write(path("hidden-0"), "left by a crash").unwrap();
    let exist = || ["v2", "tables/1", "hidden-0"].map(|name| path(name).exists());

    let tree = open();
    assert_eq!(exist(), [true; 3]);
    tree.remove_leftovers().unwrap();
    assert_eq!(exist(), [false; 3]);
    assert_eq!(read(&tree.version()).unwrap(), [(1, 1)].into());
}

#[test]
fn the_checksums_within_a_table_cover_every_byte() {
    let dir = tempfile::tempdir().unwrap();
    write(&LsmTree::open(dir.path()).unwrap(), [(1, Some(1))]);
    let table = manifest::Manifest::read(dir.path())
        .unwrap()
        .tables()
        .next()
        .unwrap();
    let whole = fs::read(table.path()).unwrap();
    table_file::check_blocks(&whole).unwrap();
    for place in 0..whole.len() {
        let mut damaged = whole.clone();
        damaged[place] ^= 1 << (place % 8);
        assert!(table_file::check_blocks(&damaged).is_err(), "byte {place}");
    }
}

#[test]
fn files_of_other_programs_stay_where_they_are() {
    let dir = tempfile::tempdir().unwrap();
    write(&LsmTree::open(dir.path()).unwrap(), [(1, Some(1))]);
    let names = [
        "verify.txt",
        "version",
        "v1.bak",
        "v01",
        "hidden-notes",
        "hidden-values",
    ];
    for name in names {
        fs::write(dir.path().join(name), name).unwrap();
    }
    write(&LsmTree::open(dir.path()).unwrap(), [(2, Some(2))]);
    for name in names {
        assert_eq!(fs::read_to_string(dir.path().join(name)).expect(name), name);
    }
    assert!(!dir.path().join("strays").exists());
}

#[test]
fn a_lost_table_costs_only_the_keys_between_its_neighbours() {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    for key in [10, 20, 30] {
        write(&tree, [(key, Some(0)), (key + 2, Some(0))]);
    }
    assert_eq!(tree.version().runs(), 1);
    fs::remove_file(dir.path().join("tables/1")).unwrap();
    let damaged = read_only::DamagedTree::open(dir.path()).unwrap();
    let count = |(from, end)| damaged.range(&[from], &[end]).ok().map(|(rows, _)| rows.count());
    assert_eq!(
        [(0, 12), (0, 13), (29, 40), (30, 40)].map(count),
        [Some(1), None, None, Some(2)]
    );
}

#[test]
fn a_short_read_is_damage_only_in_a_truncated_table_and_an_errno_never_is() {
    let dir = tempfile::tempdir().unwrap();
    let tree = LsmTree::open(dir.path()).unwrap();
    write(&tree, [(1, Some(1))]);
    let version = tree.tree.current_version();
    let table = version.iter_tables().next().unwrap();
    let short = || lsm_tree::Error::Io(UnexpectedEof.into());
    let invalid = || lsm_tree::Error::Io(io::Error::from_raw_os_error(22));
    let harmless = [
        error::map_read_error(table)(short()),
        error::map_read_error(table)(invalid()),
        io_error(invalid()),
        flush_error(short()),
        open_error(dir.path(), short()),
    ];
    for error in harmless {
        assert!(!error::is_damage(&error), "{error}");
    }
    fs::write(&*table.path, "short").unwrap();
    let truncated = error::map_read_error(table)(short());
    assert_eq!(flush_error(truncated.into()).kind(), InvalidData);
    assert_eq!(open_error(dir.path(), short()).kind(), InvalidData);
}
