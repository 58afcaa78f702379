use super::super::{Appended, Lsn, WalError};
use super::{TestDirectory, append_all, records};
use std::fs;

/// The number of the first record in `segment`.
fn first_in(locations: &[Appended], segment: u64) -> u8 {
    let first = locations.iter().position(|location| location.segment == segment);
    first.unwrap() as u8
}

#[test]
fn purged_records_are_gone_and_the_log_continues_with_the_rest() {
    let test_dir = TestDirectory::new(256);
    let (mut wal, _, _) = test_dir.open();
    let locations = append_all(&mut wal, 0..40);
    wal.sync().unwrap();
    let segment = locations[25].segment;
    let bytes = wal.bytes();
    assert!(
        bytes > (locations[39].segment - 1) * 256,
        "the last segment counts, too"
    );
    wal.purge_before(segment).unwrap();
    assert_eq!(bytes - wal.bytes(), (segment - 1) * 256);
    wal.purge_before(1).unwrap();
    drop(wal);

    let (mut wal, replayed, report) = test_dir.open();
    assert_eq!(replayed, records(first_in(&locations, segment)..40));
    assert_eq!((report.first_segment, report.last_lsn), (segment, Lsn(40)));
    assert_eq!(append_all(&mut wal, [40])[0].lsn, Lsn(41));
    wal.sync().unwrap();
    let last = locations[39].segment;
    wal.purge_before(last).unwrap();
    drop(wal);
    assert_eq!(test_dir.records(), records(first_in(&locations, last)..41));
}

#[test]
fn a_first_segment_without_records_does_not_replace_purged_ones() {
    let test_dir = TestDirectory::new(256);
    let last = test_dir.write_synced(0..20)[19].segment;
    for number in 1..last {
        fs::remove_file(test_dir.segment(number)).unwrap();
    }
    // Remove the file `newest`, which older releases lack. Otherwise its check would catch the damage before
    // the check under test does.
    fs::remove_file(test_dir.newest()).unwrap();
    let header = fs::read(test_dir.segment(last)).unwrap()[..48].to_vec();
    for bytes in [header, vec![0; 256]] {
        fs::write(test_dir.segment(last), bytes).unwrap();
        let _ = fs::remove_file(test_dir.segment(last + 1));
        match test_dir.refuses() {
            WalError::MissingSegment { file } => assert_eq!(file, test_dir.segment(last - 1)),
            other => panic!("{other}"),
        }
    }
}

/// It may be interrupted after any file.
#[test]
fn a_purge_removes_the_oldest_segment_first() {
    let test_dir = TestDirectory::new(256);
    let (mut wal, _, _) = test_dir.open();
    let last = append_all(&mut wal, 0..40)[39].segment;
    wal.sync().unwrap();
    // This one cannot be removed.
    fs::remove_file(test_dir.segment(2)).unwrap();
    fs::create_dir(test_dir.segment(2)).unwrap();
    wal.purge_before(last).unwrap_err();
    assert!(!test_dir.segment(1).exists() && test_dir.segment(3).exists());
}
