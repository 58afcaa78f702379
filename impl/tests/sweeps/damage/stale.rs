//! Stale sectors: the disk returns what an earlier table had in that place. Each block is valid, and the inode is untouched.

use super::directories::{self, Directory, Kind};
use super::harm::hide_changes;
use super::oracle::passes_check_data;
use super::scrub::pass;
use super::two_disks::recover;
use katakv_core::{Op, Partition, Payload};
use katakv_node::driver::scrub::State;
use katakv_storage::disk::disk;
use katakv_testkit::cli::Cli;
use std::fs;
use std::path::PathBuf;

/// Large enough for a short write, and for a block of its own.
const VALUE_BYTES: usize = 70_000;
/// Begins each block of a table.
const BLOCK_MAGIC: &[u8] = b"LSM\x03";

/// A directory whose store has a value of this `letter` in p0, and two other values in p3.
fn with_value(letter: &str) -> Directory {
    let mut directory = directories::make(Kind::Original);
    directory.config.wal.segment_bytes = 256 << 10;
    directory.run(|node| {
        let values = [
            (0, "a", letter.repeat(VALUE_BYTES)),
            (3, "a", "X".repeat(5000)),
            (3, "b", "Y".repeat(5000)),
        ];
        for (partition, key, value) in values {
            let epoch = node.elect(Partition(partition));
            let put = Op::Put {
                key: key.into(),
                value: value.as_str().into(),
            };
            node.append(Partition(partition), epoch, Payload::Op(put));
        }
        node.checkpoint();
    });
    // However often the store has flushed, one table without compression now has the newest rows.
    let tree = disk().open_tree(&directory.path().join("store")).unwrap();
    let rows = Vec::from_iter(tree.version().range(std::ops::Bound::Unbounded, vec![u8::MAX; 2]));
    drop(tree);
    fs::remove_dir_all(directory.path().join("store")).unwrap();
    let tree = disk().open_tree(&directory.path().join("store")).unwrap();
    let mut rows = rows.into_iter().map(|row| row.map(|(key, row)| (key, Some(row))));
    tree.write(&mut rows).unwrap();
    directory.copy()
}

const TABLE: &str = "store/tables/0";

fn table(directory: &Directory) -> PathBuf {
    directory.path().join(TABLE)
}

fn offset(content: &[u8], of: &[u8]) -> usize {
    content.windows(of.len()).position(|bytes| bytes == of).unwrap()
}

fn edit(directory: &Directory, change: impl FnOnce(&mut [u8])) {
    let mut content = fs::read(table(directory)).unwrap();
    change(&mut content);
    fs::write(table(directory), content).unwrap();
    hide_changes(&directory.path());
}

fn make_stale(directory: &Directory) {
    let former = fs::read(table(&with_value("O"))).unwrap();
    let end = VALUE_BYTES + offset(&former[VALUE_BYTES..], BLOCK_MAGIC);
    edit(directory, |content| {
        content[..end].copy_from_slice(&former[..end])
    });
}

/// `recover` takes this copy's log only if it cannot use that of the original.
fn set_aside_copy(directory: &Directory) -> Directory {
    let copy = directory.copy();
    fs::rename(copy.path().join("origin"), copy.path().join("origin.set-aside")).unwrap();
    copy
}

#[test]
fn no_snapshot_takes_stale_sectors_that_the_scrub_has_not_reached() {
    for is_stale in [false, true] {
        let mut directory = with_value("N");
        if is_stale {
            make_stale(&directory);
        }
        directory.run(|node| {
            let stores = node.driver.stores();
            let snapshot = stores.snapshot(Partition(0));
            assert_eq!(
                snapshot.passed_on(snapshot.page(None, 1 << 20)).is_err(),
                is_stale
            );
            assert_eq!(snapshot.pages(None, 1 << 20).any(|page| page.is_err()), is_stale);
            assert_eq!(
                stores.damage().stale_tables(),
                Vec::from_iter(is_stale.then_some(0))
            );
        });
    }
}

#[test]
fn an_invalid_block_that_may_hide_stale_sectors_is_reported_by_any_snapshot_of_its_table() {
    let mut directory = with_value("N");
    make_stale(&directory);
    edit(&directory, |content| content[offset(content, b"YYYYYYYY")] ^= 1);
    directory.run(|node| {
        let stores = node.driver.stores();
        let snapshot = stores.snapshot(Partition(0));
        let is_sent = || snapshot.passed_on(snapshot.page(None, 1)).is_ok();
        assert_eq!(
            [is_sent(), stores.damage().has_met_invalid_block(), is_sent()],
            [false, true, true]
        );
    });
}

#[tokio::test]
async fn a_backup_from_stale_sectors_is_marked_and_restored_only_on_request() {
    let directory = with_value("N");
    make_stale(&directory);
    let (cli, saved) = (Cli::new(""), directory.path().with_file_name("saved"));
    let recover = format!("recover {} --to {}", directory.path().display(), saved.display());
    let restore = format!("restore {}", saved.display());
    for (command, code) in [(recover, 7), (restore.clone(), 7), (restore + " --partial", 0)] {
        cli.run(&command, code)
            .await
            .notes("may have outdated values, or lack any write, in p0");
    }
}

#[test]
fn stale_sectors_stay_reported_after_a_repair_or_a_compaction() {
    for is_repaired in [true, false] {
        let directory = with_value("N");
        let intact = fs::read(table(&directory)).unwrap();
        make_stale(&directory);
        assert!(!passes_check_data(&directory));
        for _ in 0..2 {
            assert_eq!(pass(&directory, || {}), [TABLE]);
        }
        if is_repaired {
            // The node may have applied entries to the stale values by now.
            fs::write(table(&directory), intact).unwrap();
        } else {
            let tree = disk().open_tree(&directory.path().join("store")).unwrap();
            // The compaction has given the stale rows right checksums, and must say so.
            let found = tree.compact_all().unwrap_err().to_string();
            assert!(found.contains("may hold outdated values"), "{found}");
            drop(tree);
            assert!(!table(&directory).exists());
        }
        assert_eq!(pass(&directory, || {}), [TABLE]);
        assert!(!passes_check_data(&directory));
        assert!(recover(&[&directory]).unwrap().1.contains(&0));
    }
}

#[test]
fn a_finding_makes_recover_doubt_no_more_than_its_table_does() {
    let directory = with_value("N");
    make_stale(&directory);
    let warned = recover(&[&directory]).unwrap().1;
    assert!(warned.contains(&0) && warned.len() < 10, "{warned:?}");
    assert_eq!(pass(&directory, || {}), [TABLE]);
    assert_eq!(recover(&[&directory]).unwrap().1, warned);
}

#[test]
fn other_damage_does_not_stand_in_for_the_finding_of_a_repaired_table() {
    let directory = with_value("N");
    let intact = fs::read(table(&directory)).unwrap();
    make_stale(&directory);
    assert_eq!(pass(&directory, || {}), [TABLE]);
    fs::write(table(&directory), intact).unwrap();
    edit(&directory, |content| content[offset(content, b"YYYYYYYY")] ^= 1);
    let hidden = State::hidden_damage(&directory.path(), directory.config.identity());
    assert_eq!(hidden, Some(table(&directory)));
}

#[test]
fn a_flipped_bit_is_reported_until_it_is_repaired() {
    let directory = with_value("N");
    let intact = fs::read(table(&directory)).unwrap();
    edit(&directory, |content| content[offset(content, b"YYYYYYYY")] ^= 1);
    assert_eq!(pass(&directory, || {}), [TABLE]);
    fs::write(table(&directory), intact).unwrap();
    assert!(pass(&directory, || {}).is_empty());
}

#[test]
fn recover_prefers_a_matching_checksum_and_keeps_the_newest_log() {
    for has_damaged_block in [false, true] {
        let mut newer = with_value("N");
        let older = set_aside_copy(&newer);
        newer.run(|node| node.write(1));
        let whole = recover(&[&newer]).unwrap();
        make_stale(&newer);
        if has_damaged_block {
            edit(&newer, |content| content[offset(content, b"YYYYYYYY")] ^= 1);
        }
        assert_eq!(recover(&[&older, &newer]).unwrap(), whole);
        assert_eq!(recover(&[&newer, &older]).unwrap(), whole);
    }
}

#[test]
fn recover_warns_of_a_wrong_checksum_but_gives_up_no_committed_write_for_it() {
    let mut newer = with_value("N");
    let older = set_aside_copy(&newer);
    newer.run(|node| {
        node.write(5);
        node.checkpoint();
    });
    make_stale(&newer);
    let (backup, warned) = recover(&[&older, &newer]).unwrap();
    assert_eq!(backup.partitions[0], recover(&[&newer]).unwrap().0.partitions[0]);
    assert!(warned.contains(&0));
    assert!(recover(&[&newer]).unwrap().1.contains(&0));
}
