//! Logs whose newest segment was written by a release that does not know the file `newest`.

use super::{IDENTITY, TestDirectory, append_all, records, truncate};
use crate::wal::{Wal, WalConfig};
use std::fs;

/// Whether the log passes the check of `check-data`, which runs without knowing the configured segment size.
fn passes(log: &TestDirectory, is_of_0_5_0: bool) -> bool {
    let scanned = Wal::scan(&log.dir(), IDENTITY, WalConfig::default(), |_, _, _| Ok(()));
    scanned.unwrap().check_end_of_older_log(is_of_0_5_0).is_ok()
}

fn make_older(log: &TestDirectory) {
    fs::remove_file(log.newest()).unwrap();
}

#[test]
fn a_truncation_is_noticed_if_it_may_have_cost_a_record() {
    let log = TestDirectory::new(1 << 16);
    let (mut wal, _, _) = log.open();
    let [first, second] = [(); 2].map(|()| wal.append(0, &[0; 9000]).unwrap());
    wal.sync().unwrap();
    drop(wal);
    make_older(&log);
    truncate(&log.segment(1), 1 << 15);
    assert!(passes(&log, false), "only free space is gone");
    for length in [
        second.end,
        second.end - 1,
        second.start + 3,
        first.end,
        first.start,
    ] {
        truncate(&log.segment(1), length);
        assert!(!passes(&log, false), "{length}");
    }
}

#[test]
fn a_full_segment_is_not_taken_for_a_truncated_one() {
    for segments in 1..=2 {
        let log = TestDirectory::new(256);
        let (mut wal, _, _) = log.open();
        for _ in 0..segments {
            wal.append(0, &vec![1; wal.payload_bytes_max()]).unwrap();
        }
        wal.sync().unwrap();
        drop(wal);
        assert!(passes(&log, false), "`newest` has its size");
        make_older(&log);
        assert_eq!(passes(&log, false), segments > 1, "by the size of the one before");
        let scanned = Wal::scan(&log.dir(), IDENTITY, log.config, |_, _, _| Ok(()));
        scanned.unwrap().check_end_of_older_log(false).unwrap();
    }
}

#[test]
fn in_a_log_of_0_5_0_a_segment_with_records_has_a_successor() {
    for count in 0..=1 {
        let log = TestDirectory::new(1 << 16);
        log.write_synced(0..count);
        make_older(&log);
        assert!(passes(&log, false));
        assert_eq!(passes(&log, true), count == 0);
        fs::write(log.segment(2), "").unwrap();
        assert!(passes(&log, true));
    }
}

#[test]
fn after_a_downgrade_the_log_opens_and_names_its_newest_segment_again() {
    let log = TestDirectory::new(256);
    let file = log.newest();
    let (mut wal, _, _) = log.open();
    let outdated = fs::read(&file).unwrap();
    let locations = append_all(&mut wal, 0..30);
    wal.sync().unwrap();
    wal.purge_before(2).unwrap();
    drop(wal);
    let current = fs::read(&file).unwrap();
    fs::write(&file, outdated).unwrap();
    let purged = locations.iter().filter(|location| location.segment == 1).count();
    assert_eq!(log.records(), records(purged as u8..30));
    assert_eq!(fs::read(&file).unwrap(), current);
}
