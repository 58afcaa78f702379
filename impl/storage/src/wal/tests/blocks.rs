//! No write covers a block with synced records, and a log that rests says that its last group was synced.

use super::super::format::{BLOCK_BYTES, Header, VERSION, VERSION_2};
use super::super::{DamagedPart, Lsn, Wal, WalError, WalHandle};
use super::{IDENTITY, TestDirectory, append_all, flip, overwrite, record, records};
use std::assert_matches;
use std::fs;

/// The smallest segments with real blocks.
const SEGMENT_BYTES: u64 = 1 << 20;

fn version_of(test_dir: &TestDirectory, segment: u64) -> u32 {
    Header::decode(&fs::read(test_dir.segment(segment)).unwrap())
        .unwrap()
        .0
}

#[test]
fn a_write_that_ruins_its_blocks_takes_no_synced_record() {
    for synced in [0, 1, 5] {
        let test_dir = TestDirectory::new(SEGMENT_BYTES);
        let (mut wal, _, _) = test_dir.open();
        for number in 0..synced {
            append_all(&mut wal, [number]);
            wal.sync().unwrap();
        }
        let in_flight = append_all(&mut wal, [9])[0];
        drop(wal);
        let block = in_flight.start / BLOCK_BYTES * BLOCK_BYTES;
        overwrite(&test_dir.segment(1), block, &[0xa5; BLOCK_BYTES as usize]);
        assert_eq!(test_dir.records(), records(0..synced));
    }
}

#[test]
fn after_a_restart_no_write_covers_a_synced_block() {
    let test_dir = TestDirectory::new(SEGMENT_BYTES);
    let mut end = 0;
    for number in 0..3 {
        let written = test_dir.write_synced([number])[0];
        assert!(
            written.start.is_multiple_of(BLOCK_BYTES) && written.start >= end,
            "{written:?}"
        );
        end = written.end;
    }
    let in_flight = test_dir.write_flushed([9])[0];
    let block = in_flight.start / BLOCK_BYTES * BLOCK_BYTES;
    overwrite(&test_dir.segment(1), block, &[0xa5; BLOCK_BYTES as usize]);
    assert_eq!(test_dir.records(), records(0..3));
}

/// The old file stays as it was, so a power failure during the repair cannot harm it.
#[test]
fn a_repair_writes_a_copy_of_all_that_may_not_be_synced() {
    let test_dir = TestDirectory::new(SEGMENT_BYTES);
    let last = test_dir.write_flushed(0..3)[2];
    overwrite(&test_dir.segment(1), last.end, b"torn");
    let old = test_dir.tmp.path().join("old");
    fs::hard_link(test_dir.segment(1), &old).unwrap();
    fs::write(
        test_dir.dir().join("repair.tmp"),
        "of a repair that a crash ended",
    )
    .unwrap();
    let mut content = fs::read(&old).unwrap();
    assert_eq!(test_dir.records(), records(0..3));
    assert!(fs::read(&old).unwrap() == content);
    content[last.end as usize..].fill(0);
    let mut files = test_dir.files();
    files.remove(&test_dir.newest());
    assert!(files.into_values().eq([content]));
}

#[tokio::test]
async fn damage_to_the_last_group_of_a_log_that_rests_is_no_torn_tail() {
    for stops in [true, false] {
        let test_dir = TestDirectory::new(SEGMENT_BYTES);
        let last = test_dir.write_synced(0..2)[1];
        let handle = WalHandle::start(test_dir.open().0, 1, |_| {}).unwrap();
        let is_sealed = || {
            fs::read(test_dir.segment(1)).unwrap()[last.end as usize..]
                .iter()
                .any(|byte| *byte != 0)
        };
        while !stops && !is_sealed() {
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
        handle.shutdown().await.unwrap();
        let files = test_dir.files();
        let (_, found, report) = test_dir.open();
        assert_eq!((found, report.torn_tail), (records(0..2), None));
        assert!(test_dir.files() == files, "a sealed log needs no repair");
        flip(&test_dir.segment(1), last.start + 9);
        let error = test_dir.refuses();
        assert_matches!(
            error,
            WalError::Damaged {
                part: DamagedPart::Record(Lsn(2)),
                ..
            }
        );
        test_dir.restore(&files);
        test_dir.write_synced([2]);
        let (_, found, report) = test_dir.open();
        assert_eq!(
            (found, report.torn_tail),
            (records(0..3), None),
            "a record replaces it"
        );
    }
}

#[tokio::test]
async fn a_log_of_format_2_keeps_it_until_it_is_fenced() {
    let test_dir = TestDirectory::new(SEGMENT_BYTES);
    drop(test_dir.open());
    let (_, header) = Header::decode(&fs::read(test_dir.segment(1)).unwrap()).unwrap();
    overwrite(&test_dir.segment(1), 0, &header.encode_as(VERSION_2));
    let [first, second] = [0, 1].map(|number| test_dir.write_synced([number])[0]);
    assert_eq!((first.start, second.start), (48, first.end), "it has no gaps");

    for (number, is_fenced) in [(2, false), (3, true)] {
        let handle = WalHandle::start(test_dir.open().0, 1, |_| {}).unwrap();
        if is_fenced {
            Wal::fence(&test_dir.dir(), IDENTITY).unwrap();
        }
        handle.append(vec![record(number)]).unwrap();
        handle.shutdown().await.unwrap();
        assert_eq!(test_dir.segment(2).exists(), is_fenced);
        let (_, found, report) = test_dir.open();
        assert_eq!((found, report.torn_tail), (records(0..=number), None));
    }
    assert_eq!(
        [1, 2].map(|segment| version_of(&test_dir, segment)),
        [VERSION_2, VERSION]
    );
}
