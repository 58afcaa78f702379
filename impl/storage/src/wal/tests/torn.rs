use std::fs;

use super::super::{Appended, Lsn, TornTail};
use super::{TestDirectory, append_all, flip, header, overwrite, record, records, truncate, zero};
use crate::wal::format::Record;

/// Records 0..4 are synced in two groups, 4..10 are flushed in one write and not synced. Returns where the
/// latter are.
fn with_unsynced_group(test_dir: &TestDirectory) -> Vec<Appended> {
    test_dir.write_synced(0..2);
    test_dir.write_synced(2..4);
    let locations = test_dir.write_flushed(4..10);
    assert_eq!((locations[0].segment, locations[5].segment), (1, 1));
    locations
}

/// Where a tail is cut that begins with this record: at the end of the one before, so with the padding.
fn cut_before(content: &[u8], location: &Appended, first: &Appended) -> u64 {
    let before = &content[..location.start as usize];
    let padding = before.iter().rev().take_while(|byte| **byte == 0).count();
    location.start - if location == first { padding as u64 } else { 0 }
}

/// A crash never shortens a preallocated file. So a short segment is damage, and may have lost synced
/// records.
#[test]
fn a_truncated_segment_is_no_torn_tail() {
    let test_dir = TestDirectory::new(1024);
    let locations = with_unsynced_group(&test_dir);
    let files = test_dir.files();
    for byte in locations[0].start..1024 {
        test_dir.restore(&files);
        truncate(&test_dir.segment(1), byte);
        let error = test_dir.refuses().to_string();
        assert!(error.contains(&format!("truncated to {byte} bytes")), "{error}");
    }
}

#[test]
fn every_zeroed_unsynced_tail_keeps_exactly_the_whole_records() {
    let test_dir = TestDirectory::new(1024);
    let locations = with_unsynced_group(&test_dir);
    let files = test_dir.files();
    let content = &files[&test_dir.segment(1)];
    for byte in locations[0].start..=locations[5].end {
        test_dir.restore(&files);
        zero(&test_dir.segment(1), byte, 1024);
        // A record is also whole if the bytes that it lost were zero before.
        let is_whole = |location: &&Appended| {
            let lost = location.start.max(byte).min(location.end) as usize..location.end as usize;
            content[lost].iter().all(|byte| *byte == 0)
        };
        let whole = locations.iter().take_while(is_whole).count();
        let (_, replayed, report) = test_dir.open();
        assert_eq!(replayed, records(0..4 + whole as u8), "zeroed from {byte}");
        let torn = locations.get(whole).filter(|location| location.start < byte);
        assert_eq!(
            report.torn_tail.map(|torn| torn.offset),
            torn.map(|location| cut_before(content, location, &locations[0]))
        );
    }
}

#[test]
fn any_subset_of_an_unsynced_group_may_be_lost() {
    let test_dir = TestDirectory::new(1024);
    let locations = with_unsynced_group(&test_dir);
    let files = test_dir.files();
    for lost in 0u32..1 << locations.len() {
        test_dir.restore(&files);
        for (_, location) in locations.iter().enumerate().filter(|(n, _)| lost & (1 << n) != 0) {
            zero(&test_dir.segment(1), location.start, location.end);
        }
        let (_, replayed, report) = test_dir.open();
        let first_lost = lost.trailing_zeros().min(6);
        assert_eq!(replayed, records(0..4 + first_lost as u8), "lost {lost:06b}");
        let intact_behind = 6 - lost.count_ones() - first_lost;
        let reported = report.torn_tail.map_or(0, |torn| torn.intact_records);
        assert_eq!(reported, u64::from(intact_behind));
        assert_eq!(test_dir.open().2.torn_tail, None, "what was cut is gone");
    }
}

#[test]
fn a_flipped_byte_in_an_unsynced_group_cuts_from_its_record_on() {
    let test_dir = TestDirectory::new(1024);
    let locations = with_unsynced_group(&test_dir);
    let files = test_dir.files();
    for (n, location) in locations.iter().enumerate() {
        for byte in location.start..location.end {
            test_dir.restore(&files);
            flip(&test_dir.segment(1), byte);
            let (_, replayed, report) = test_dir.open();
            assert_eq!(replayed, records(0..4 + n as u8), "flipped {byte}");
            let torn = report.torn_tail.unwrap();
            let cut = cut_before(&files[&test_dir.segment(1)], location, &locations[0]);
            assert_eq!((torn.file, torn.offset), (test_dir.segment(1), cut));
            assert_eq!(torn.intact_records, 5 - n as u64);
        }
    }
}

#[test]
fn several_flushes_without_a_sync_are_one_group() {
    let test_dir = TestDirectory::new(1024);
    let (mut wal, _, _) = test_dir.open();
    let mut locations = Vec::new();
    for n in 0..4 {
        locations.extend(append_all(&mut wal, [n]));
        wal.flush().unwrap();
    }
    drop(wal);
    zero(&test_dir.segment(1), locations[1].start, locations[1].end);
    assert_eq!(test_dir.records(), records(0..1));
}

#[test]
fn the_report_says_what_was_cut() {
    let test_dir = TestDirectory::new(1024);
    let locations = test_dir.write_flushed(1..4);
    flip(&test_dir.segment(1), locations[1].start);
    let (wal, replayed, report) = test_dir.open();
    assert_eq!(replayed, records(1..2));
    // Record 3 ends with a byte that is not zero.
    let (offset, end) = (locations[1].start, locations[2].end);
    let torn = TornTail {
        file: test_dir.segment(1),
        offset,
        bytes: end - offset,
        intact_records: 1,
    };
    assert_eq!((report.segments, report.last_lsn), (1, Lsn(1)));
    assert_eq!(report.torn_tail, Some(torn));
    drop(wal);
    let file = fs::read(test_dir.segment(1)).unwrap();
    assert!(file[offset as usize..].iter().all(|byte| *byte == 0));
}

#[test]
fn after_a_cut_the_log_continues_and_the_cut_records_stay_away() {
    let test_dir = TestDirectory::new(200);
    let mut kept = Vec::new();
    for round in 0..20 {
        let (mut wal, replayed, _) = test_dir.open();
        assert_eq!(replayed, records(kept.iter().copied()), "round {round}");
        append_all(&mut wal, [round]);
        wal.sync().unwrap();
        let locations = append_all(&mut wal, [101, 102, 103]);
        wal.flush().unwrap();
        // A rotation may have synced some of the three: these stay. The first of the others is lost.
        let synced_through = wal.synced_through();
        drop(wal);
        let mut unsynced = locations.iter().filter(|location| location.lsn > synced_through);
        let lost = unsynced.next().unwrap();
        flip(&test_dir.segment(lost.segment), lost.start);
        kept.extend([round, 101, 102, 103]);
        kept.truncate(synced_through.0 as usize);
    }
    assert_eq!(test_dir.records(), records(kept));
}

#[test]
fn a_stale_record_of_a_former_segment_does_not_count() {
    let test_dir = TestDirectory::new(1024);
    let end = test_dir.write_synced(0..3)[2].end;
    let files = test_dir.files();
    let put_stale = |at, lsn, synced_through, segment| {
        let record = Record {
            lsn: Lsn(lsn),
            synced_through: Lsn(synced_through),
            partition: 1,
            payload: b"stale",
        };
        let mut bytes = Vec::new();
        record.encode(segment, &mut bytes);
        test_dir.restore(&files);
        overwrite(&test_dir.segment(1), at, &bytes);
    };

    // Exactly where the next record would be, with the lsn that it would have.
    put_stale(end, 4, 3, 7);
    assert_eq!(test_dir.records(), records(0..3));
    // It does not prove either that a record before it was synced.
    put_stale(end + 5, 5, 4, 7);
    assert_eq!(test_dir.records(), records(0..3));
    // With the number of their own segment the same bytes do both.
    put_stale(end, 4, 3, 1);
    assert_eq!(test_dir.records().len(), 4);
    put_stale(end + 5, 5, 4, 1);
    test_dir.refuses();
}

/// A log that has rotated into segment 2, and whose records are all synced. Returns how many there are.
fn with_two_segments(test_dir: &TestDirectory) -> u8 {
    let (mut wal, _, _) = test_dir.open();
    let mut n = 0;
    while append_all(&mut wal, [n])[0].segment == 1 {
        n += 1;
    }
    wal.sync().unwrap();
    drop(wal);
    let _ = fs::remove_file(test_dir.segment(3));
    n + 1
}

#[test]
fn a_crash_while_a_segment_is_created_loses_nothing() {
    let test_dir = TestDirectory::new(200);
    let count = with_two_segments(&test_dir);
    let files = test_dir.files();
    let half_header = [&header(3, u64::from(count) + 1)[..30], &[0; 170]].concat();
    let cases: [&[u8]; 5] = [&[], &[0; 7], &[0; 120], &[0; 200], &half_header];
    for headerless in cases {
        test_dir.restore(&files);
        fs::write(test_dir.segment(3), headerless).unwrap();
        let (_, replayed, report) = test_dir.open();
        assert_eq!(replayed, records(0..count));
        assert_eq!((report.segments, report.torn_tail), (2, None));
        test_dir.write_synced(count..40);
        assert_eq!(test_dir.records(), records(0..40));
    }
}

#[test]
fn a_crash_between_the_header_and_the_first_record_of_a_segment_loses_nothing() {
    let test_dir = TestDirectory::new(200);
    let count = with_two_segments(&test_dir);
    let mut segment = header(3, u64::from(count) + 1);
    segment.resize(200, 0);
    fs::write(test_dir.segment(3), segment).unwrap();
    let (_, replayed, report) = test_dir.open();
    assert_eq!((replayed, report.segments), (records(0..count), 3));
    assert_eq!(test_dir.write_synced([count])[0].segment, 3);
    assert_eq!(test_dir.records().last(), Some(&record(count)));
}

#[test]
fn a_crash_while_the_first_segment_is_created_leaves_a_new_log() {
    for bytes in [0, 30, 200] {
        let test_dir = TestDirectory::new(200);
        fs::create_dir(test_dir.dir()).unwrap();
        fs::write(test_dir.segment(1), vec![0; bytes]).unwrap();
        assert_eq!(test_dir.records(), []);
        test_dir.write_synced(0..3);
        assert_eq!(test_dir.records(), records(0..3));
    }
}

#[test]
fn a_preallocated_segment_is_not_part_of_the_log() {
    let test_dir = TestDirectory::new(1000);
    let (mut wal, _, _) = test_dir.open();
    wal.append(0, &[1; 600]).unwrap();
    wal.sync().unwrap();
    drop(wal); // waits for the preallocation
    assert_eq!(fs::read(test_dir.segment(2)).unwrap(), vec![0; 1000]);
    let (mut wal, replayed, report) = test_dir.open();
    assert_eq!((replayed.len(), report.segments), (1, 1));
    assert_eq!(wal.append(0, &[2; 600]).unwrap().segment, 2);
    wal.sync().unwrap();
    drop(wal);
    assert_eq!(test_dir.records(), [(0, vec![1; 600]), (0, vec![2; 600])]);
}
