use std::assert_matches;
use std::fs;

use super::super::{Appended, DamagedPart, Identity, Lsn, Wal, WalError};
use super::{IDENTITY, TestDirectory, append_all, flip, header, overwrite, records, truncate, zero};
use crate::wal::format::{HEADER_BYTES, IDENTITY_AT, SEGMENT_AT, VERSION_AT};

/// One record per group, each synced, over at least three segments. No preallocated segment is left behind.
fn with_synced_groups(test_dir: &TestDirectory) -> Vec<Appended> {
    let (mut wal, _, _) = test_dir.open();
    let mut locations = Vec::new();
    while locations.last().is_none_or(|last: &Appended| last.segment < 3) || locations.len() % 4 != 0 {
        locations.extend(append_all(&mut wal, [locations.len() as u8]));
        wal.sync().unwrap();
    }
    drop(wal);
    let _ = fs::remove_file(test_dir.segment(locations[locations.len() - 1].segment + 1));
    locations
}

/// Opening fails because this record is damaged, and changes nothing. The error says where and what to do.
fn assert_damaged(test_dir: &TestDirectory, location: &Appended) {
    let error = test_dir.refuses();
    let text = error.to_string();
    assert!(text.contains(&format!("offset {}", location.start)), "{text}");
    assert!(text.contains("Keep the directory"), "{text}");
    match error {
        WalError::Damaged { file, offset, part } => {
            assert_eq!(
                (file, offset),
                (test_dir.segment(location.segment), location.start)
            );
            assert_eq!(part, DamagedPart::Record(location.lsn));
        }
        other => panic!("{other}"),
    }
}

/// Opening fails because the header of this segment is damaged, and changes nothing.
fn assert_damaged_header(test_dir: &TestDirectory, segment: u64) {
    match test_dir.refuses() {
        WalError::Damaged {
            file,
            offset: 0,
            part: DamagedPart::Header,
        } => assert_eq!(file, test_dir.segment(segment)),
        other => panic!("{other}"),
    }
}

#[test]
fn every_flipped_byte_of_a_synced_record_is_damage_and_nothing_is_changed() {
    let test_dir = TestDirectory::new(256);
    let locations = with_synced_groups(&test_dir);
    // All except the last one, which no later record covers.
    for location in &locations[..locations.len() - 1] {
        for byte in location.start..location.end {
            flip(&test_dir.segment(location.segment), byte);
            assert_damaged(&test_dir, location);
            flip(&test_dir.segment(location.segment), byte);
        }
    }
    assert_eq!(test_dir.records(), records(0..locations.len() as u8));
}

#[test]
fn every_synced_record_that_became_zeros_is_damage() {
    let test_dir = TestDirectory::new(256);
    let locations = with_synced_groups(&test_dir);
    let files = test_dir.files();
    for location in &locations[..locations.len() - 1] {
        test_dir.restore(&files);
        zero(&test_dir.segment(location.segment), location.start, location.end);
        assert_damaged(&test_dir, location);
    }
}

#[test]
fn one_record_at_the_end_of_a_torn_group_is_enough_to_detect_damage_before_the_group() {
    let test_dir = TestDirectory::new(2048);
    let synced = test_dir.write_synced(0..3);
    let unsynced = test_dir.write_flushed(3..9);
    flip(&test_dir.segment(1), synced[1].start);
    zero(&test_dir.segment(1), unsynced[0].start, unsynced[5].start);
    assert_damaged(&test_dir, &synced[1]);
}

#[test]
fn opening_the_log_counts_as_a_sync() {
    let test_dir = TestDirectory::new(2048);
    let locations = test_dir.write_flushed(0..3);
    test_dir.write_flushed(3..4);
    flip(&test_dir.segment(1), locations[2].start);
    assert_damaged(&test_dir, &locations[2]);
}

#[test]
fn a_segment_with_a_successor_is_not_torn_but_damaged() {
    let test_dir = TestDirectory::new(256);
    let locations = with_synced_groups(&test_dir);
    let files = test_dir.files();
    let last_of_first = locations.iter().rfind(|location| location.segment == 1).unwrap();
    truncate(&test_dir.segment(1), last_of_first.end - 1);
    assert_damaged(&test_dir, last_of_first);

    // Even if the successor has no record yet.
    test_dir.restore(&files);
    let last = locations.last().unwrap();
    let successor = last.segment + 1;
    fs::write(test_dir.segment(successor), header(successor, last.lsn.0 + 1)).unwrap();
    flip(&test_dir.segment(last.segment), last.start);
    assert_damaged(&test_dir, last);
}

#[test]
fn every_flipped_byte_of_a_header_is_damage() {
    let test_dir = TestDirectory::new(256);
    let locations = with_synced_groups(&test_dir);
    for segment in 1..=locations[locations.len() - 1].segment {
        for byte in 0..HEADER_BYTES as u64 {
            flip(&test_dir.segment(segment), byte);
            assert_damaged_header(&test_dir, segment);
            flip(&test_dir.segment(segment), byte);
        }
    }
}

#[test]
fn a_segment_of_zeros_is_damage_if_another_one_follows() {
    let test_dir = TestDirectory::new(256);
    let locations = with_synced_groups(&test_dir);
    let files = test_dir.files();
    for segment in 1..locations[locations.len() - 1].segment {
        test_dir.restore(&files);
        zero(&test_dir.segment(segment), 0, 256);
        assert_damaged_header(&test_dir, segment);
    }
}

#[test]
fn a_header_that_does_not_continue_the_log_is_damage() {
    let test_dir = TestDirectory::new(256);
    with_synced_groups(&test_dir);
    let files = test_dir.files();
    for (segment, first_lsn) in [(2, 0), (2, 1), (1, 2)] {
        test_dir.restore(&files);
        overwrite(&test_dir.segment(segment), 0, &header(segment, first_lsn));
        assert_damaged_header(&test_dir, segment);
    }
}

#[test]
fn a_missing_segment_is_named() {
    let test_dir = TestDirectory::new(256);
    let locations = with_synced_groups(&test_dir);
    let files = test_dir.files();
    // Without segment 1 the log looks as after a purge. The caller has to see that the checkpoints are
    // missing.
    for segment in 2..locations[locations.len() - 1].segment {
        test_dir.restore(&files);
        fs::remove_file(test_dir.segment(segment)).unwrap();
        match test_dir.refuses() {
            WalError::MissingSegment { file } => assert_eq!(file, test_dir.segment(segment)),
            other => panic!("{other}"),
        }
    }
}

#[test]
fn a_log_of_another_node_is_refused() {
    let test_dir = TestDirectory::new(256);
    with_synced_groups(&test_dir);
    let before = test_dir.files();
    let other = Identity(*b"cluster-a/node-2");
    match Wal::open(&test_dir.dir(), other, test_dir.config, |_, _, _| Ok(())).unwrap_err() {
        WalError::WrongIdentity {
            file,
            offset,
            expected,
            found,
        } => {
            assert_eq!((file, offset), (test_dir.segment(1), IDENTITY_AT as u64));
            assert_eq!((expected, found), (other, IDENTITY));
        }
        other => panic!("{other}"),
    }
    assert!(test_dir.files() == before);
}

#[test]
fn a_newer_version_is_refused_also_in_the_last_segment() {
    let test_dir = TestDirectory::new(256);
    let locations = with_synced_groups(&test_dir);
    let files = test_dir.files();
    for segment in 1..=locations[locations.len() - 1].segment {
        test_dir.restore(&files);
        let mut header = files[&test_dir.segment(segment)][..HEADER_BYTES].to_vec();
        header[VERSION_AT] = 4;
        let crc = crc32c::crc32c(&header[..HEADER_BYTES - 4]).to_le_bytes();
        header[HEADER_BYTES - 4..].copy_from_slice(&crc);
        overwrite(&test_dir.segment(segment), 0, &header);
        match test_dir.refuses() {
            WalError::UnknownVersion {
                file,
                offset,
                found: 4,
                known: 3,
            } => assert_eq!((file, offset), (test_dir.segment(segment), VERSION_AT as u64)),
            other => panic!("{other}"),
        }
    }
}

#[test]
fn a_segment_under_a_wrong_name_is_refused() {
    let test_dir = TestDirectory::new(256);
    with_synced_groups(&test_dir);
    fs::copy(test_dir.segment(1), test_dir.segment(2)).unwrap();
    match test_dir.refuses() {
        WalError::Misplaced {
            file,
            offset,
            found: 1,
        } => assert_eq!((file, offset), (test_dir.segment(2), SEGMENT_AT as u64)),
        other => panic!("{other}"),
    }
}

#[test]
fn a_record_that_the_caller_refuses_is_named_and_nothing_is_changed() {
    let test_dir = TestDirectory::new(1024);
    let locations = test_dir.write_synced(0..4);
    // A torn tail behind it, which would be cut otherwise.
    overwrite(&test_dir.segment(1), locations[3].end + 3, &[1]);
    let before = test_dir.files();
    let replay = |lsn, _, _: &[u8]| match lsn {
        Lsn(3) => Err("nonsense".into()),
        _ => Ok(()),
    };
    let error = Wal::open(&test_dir.dir(), IDENTITY, test_dir.config, replay).unwrap_err();
    match &error {
        WalError::Refused {
            file, offset, lsn, ..
        } => {
            assert_eq!((file, *offset), (&test_dir.segment(1), locations[2].start));
            assert_eq!(*lsn, Lsn(3));
        }
        other => panic!("{other}"),
    }
    assert!(error.to_string().ends_with("nonsense"), "{error}");
    assert!(test_dir.files() == before);
}

/// The limit of the rule.
#[test]
fn damage_to_the_last_group_looks_like_a_torn_tail() {
    let test_dir = TestDirectory::new(2048);
    test_dir.write_synced(0..3);
    let last_group = test_dir.write_synced(3..6);
    flip(&test_dir.segment(1), last_group[1].start);
    let (_, replayed, report) = test_dir.open();
    assert_eq!(replayed, records(0..4));
    assert_eq!(report.torn_tail.unwrap().offset, last_group[1].start);
}

#[test]
fn the_loss_of_any_segment_with_records_is_noticed_although_it_is_the_newest() {
    for count in [1, 12] {
        let log = TestDirectory::new(200);
        let newest = log.write_synced(0..count).last().unwrap().segment;
        let whole = log.files();
        for segment in (1..=newest).map(|number| log.segment(number)) {
            super::truncate(&segment, 0);
            log.refuses();
            log.restore(&whole);
        }
        std::fs::remove_file(log.segment(newest)).unwrap();
        assert_matches!(log.refuses(), WalError::MissingSegment { .. });
    }
}

#[test]
fn an_open_log_notices_that_a_segment_was_removed_or_replaced_by_a_copy() {
    for is_replaced in [false, true] {
        let log = TestDirectory::new(200);
        let newest = log.write_synced(0..12).last().unwrap().segment;
        let (wal, _, _) = log.open();
        wal.check_segment_files().unwrap();
        let segment = log.segment(if is_replaced { newest } else { 1 });
        let content = fs::read(&segment).unwrap();
        fs::remove_file(&segment).unwrap();
        if is_replaced {
            fs::write(&segment, content).unwrap();
        }
        assert_matches!(wal.check_segment_files(), Err(WalError::MissingSegment { file }) if file == segment);
    }
}
