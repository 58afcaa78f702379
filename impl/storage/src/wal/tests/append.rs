use std::assert_matches;
use std::env;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::process::Command;

use super::super::{Lsn, PAYLOAD_BYTES_MAX, Wal, WalConfig, WalError};
use super::{IDENTITY, TestDirectory, append_all, records};
use crate::wal::format::{HEADER_BYTES, RECORD_HEADER_BYTES, Record};
use katakv_platform as platform;

#[test]
fn records_are_replayed_in_order_over_segments_partitions_and_processes() {
    let test_dir = TestDirectory::new(200);
    for process in 0..4 {
        let (mut wal, replayed, report) = test_dir.open();
        assert_eq!(replayed, records(0..process * 10));
        assert_eq!(report.last_lsn, Lsn(u64::from(process) * 10));
        assert_eq!(report.torn_tail, None);
        append_all(&mut wal, process * 10..process * 10 + 10);
        assert_eq!(wal.sync().unwrap(), Lsn(u64::from(process) * 10 + 10));
    }
    let (_, replayed, report) = test_dir.open();
    assert_eq!(replayed, records(0..40));
    assert!(report.segments > 4, "{report:?}");
}

#[test]
fn an_appended_record_is_in_memory_a_flushed_one_in_the_file_and_a_synced_one_durable() {
    let test_dir = TestDirectory::new(4096);
    let (mut wal, _, _) = test_dir.open();
    append_all(&mut wal, 0..3);
    assert_eq!((wal.appended_through(), wal.synced_through()), (Lsn(3), Lsn(0)));
    drop(wal);
    assert_eq!(test_dir.records(), []);

    let (mut wal, _, _) = test_dir.open();
    append_all(&mut wal, 0..3);
    wal.flush().unwrap();
    assert_eq!((wal.appended_through(), wal.synced_through()), (Lsn(3), Lsn(0)));
    drop(wal);

    let (mut wal, replayed, _) = test_dir.open();
    assert_eq!(replayed, records(0..3));
    assert_eq!(wal.synced_through(), Lsn(3), "opening syncs what it replays");
    append_all(&mut wal, 3..5);
    assert_eq!(wal.sync().unwrap(), Lsn(5));
    assert_eq!(wal.sync().unwrap(), Lsn(5), "with nothing new");
}

#[test]
fn append_returns_where_the_record_will_be() {
    let test_dir = TestDirectory::new(256);
    let (mut wal, _, _) = test_dir.open();
    let payloads: Vec<Vec<u8>> = (1..=12).map(|n| vec![n; 30]).collect();
    let locations: Vec<_> = payloads
        .iter()
        .map(|payload| wal.append(1, payload).unwrap())
        .collect();
    wal.flush().unwrap();
    for (location, payload) in locations.iter().zip(&payloads) {
        let file = fs::read(wal.segment_path(location.segment)).unwrap();
        let start = location.start as usize + RECORD_HEADER_BYTES;
        assert_eq!(file[start..location.end as usize], payload[..]);
    }
    for pair in locations.windows(2) {
        assert_eq!(pair[1].lsn.0, pair[0].lsn.0 + 1);
        let follows = pair[1].segment == pair[0].segment && pair[1].start == pair[0].end;
        let rotated = pair[1].segment == pair[0].segment + 1 && pair[1].start == HEADER_BYTES as u64;
        assert!(follows || rotated, "{pair:?}");
    }
}

#[test]
fn a_rotation_syncs_the_records_before_it() {
    let test_dir = TestDirectory::new(200);
    let (mut wal, _, _) = test_dir.open();
    let locations = append_all(&mut wal, 0..10);
    let last_segment = locations[9].segment;
    let before = locations.iter().rfind(|location| location.segment < last_segment);
    assert_eq!(Some(wal.synced_through()), before.map(|location| location.lsn));
}

#[test]
fn a_rotation_creates_the_segment_whose_preallocation_failed() {
    let test_dir = TestDirectory::new(200);
    let (mut wal, _, _) = test_dir.open();
    let full = io::Error::from(io::ErrorKind::StorageFull);
    let failed = WalError::io("preallocate", &test_dir.segment(2))(full);
    wal.next = Some(platform::begin("wal-preallocate", || Err(failed)).unwrap());
    append_all(&mut wal, 0..10);
    wal.sync().unwrap();
    drop(wal);
    assert_eq!(test_dir.records(), records(0..10));
}

/// So a segment can be created once there is room again.
#[test]
fn nothing_stays_of_a_segment_for_which_there_is_no_room() {
    const HAS_LIMIT: &str = "KATAKV_TEST_HAS_LIMIT";
    const NAME: &str = "wal::tests::append::nothing_stays_of_a_segment_for_which_there_is_no_room";
    if env::var_os(HAS_LIMIT).is_none() {
        // Only a process of its own can have small files without a small disk.
        let script = "trap '' XFSZ; ulimit -f 8; exec \"$0\" --exact \"$1\"";
        let mut limited = Command::new("sh");
        limited.args(["-c", script]).arg(env::current_exe().unwrap());
        let output = limited.arg(NAME).env(HAS_LIMIT, "").output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success() && text.contains("1 passed"), "{text}");
        return;
    }
    let test_dir = TestDirectory::new(1 << 20);
    assert!(test_dir.try_open().is_err());
    assert_eq!(fs::read(test_dir.segment(1)).unwrap(), []);
}

#[test]
fn segments_have_their_full_size_from_the_beginning() {
    let test_dir = TestDirectory::new(300);
    test_dir.write_synced(0..30);
    let mut files = test_dir.files();
    files.remove(&test_dir.newest()).unwrap();
    assert!(files.len() > 3);
    assert!(files.values().all(|bytes| bytes.len() == 300));
}

#[test]
fn segments_of_different_sizes_make_one_log() {
    let mut test_dir = TestDirectory::new(200);
    for (segment_bytes, numbers) in [(200, 0..10), (400, 10..20), (100, 20..30), (300, 30..40)] {
        test_dir.config = WalConfig { segment_bytes };
        assert_eq!(test_dir.records(), records(0..numbers.start));
        test_dir.write_synced(numbers);
    }
    assert_eq!(test_dir.records(), records(0..40));
}

#[test]
fn a_payload_that_does_not_fit_is_refused_and_the_log_continues() {
    let test_dir = TestDirectory::new(200);
    let (mut wal, _, _) = test_dir.open();
    let max = wal.payload_bytes_max();
    assert_eq!(max, 200 - HEADER_BYTES - RECORD_HEADER_BYTES);
    wal.append(0, b"before").unwrap();
    let error = wal.append(0, &vec![1; max + 1]).unwrap_err();
    assert_matches!(error, WalError::PayloadTooLarge { bytes, max: limit } if bytes == max + 1 && limit == max);
    let largest = wal.append(0, &vec![2; max]).unwrap();
    assert_eq!(largest.lsn, Lsn(2), "alone in its segment");
    wal.append(0, b"").unwrap();
    wal.sync().unwrap();
    drop(wal);
    assert_eq!(
        test_dir.records(),
        [(0, b"before".to_vec()), (0, vec![2; max]), (0, vec![])]
    );
}

#[test]
fn by_default_the_largest_payload_fits() {
    let mut test_dir = TestDirectory::new(0);
    test_dir.config = WalConfig::default();
    let (mut wal, _, _) = test_dir.open();
    assert_eq!(wal.payload_bytes_max(), PAYLOAD_BYTES_MAX);
    for n in 1..=3 {
        wal.append(n, &vec![n; PAYLOAD_BYTES_MAX]).unwrap();
    }
    let error = wal.append(0, &vec![0; PAYLOAD_BYTES_MAX + 1]).unwrap_err();
    assert_matches!(error, WalError::PayloadTooLarge { .. });
    wal.sync().unwrap();
    drop(wal);
    let replayed = test_dir.records();
    let lengths = replayed
        .iter()
        .map(|(partition, payload)| (*partition, payload.len()));
    assert!(lengths.eq((1..=3).map(|n| (n, PAYLOAD_BYTES_MAX))));
}

#[test]
fn a_segment_without_room_for_a_record_is_a_wrong_configuration() {
    let test_dir = TestDirectory::new((HEADER_BYTES + RECORD_HEADER_BYTES) as u64);
    let error = test_dir.try_open().unwrap_err();
    assert_matches!(
        error,
        WalError::SegmentTooSmall {
            segment_bytes: 73,
            min: 74
        }
    );
    assert!(!test_dir.dir().exists());
    assert_eq!(TestDirectory::new(74).open().0.payload_bytes_max(), 1);
}

#[test]
fn a_directory_has_one_log_at_a_time() {
    let test_dir = TestDirectory::new(200);
    let (wal, _, _) = test_dir.open();
    assert_matches!(test_dir.try_open(), Err(WalError::InUse { dir }) if dir == test_dir.dir());
    drop(wal);
    test_dir.open();
}

#[test]
fn other_files_are_ignored() {
    let test_dir = TestDirectory::new(200);
    test_dir.write_synced(0..3);
    for name in ["wal-2.seg", "wal-00000002.seg.old", "wal-+0000002.seg", "notes"] {
        fs::write(test_dir.dir().join(name), b"not the log's").unwrap();
    }
    assert_eq!(test_dir.records(), records(0..3));
    assert_eq!(test_dir.files().len(), 7);
}

/// A log whose flushes and syncs go to a device. `/dev/full` refuses every flush; `/dev/null` accepts it, and
/// cannot be synced.
pub(super) fn diverted(test_dir: &TestDirectory, device: &str) -> Wal {
    let (mut wal, _, _) = test_dir.open();
    wal.divert_to_failing_device(device);
    wal
}

#[test]
fn a_failed_flush_sync_or_rotation_poisons_the_log() {
    type Operation = fn(&mut Wal) -> Result<(), WalError>;
    let flush: Operation = |wal| wal.flush();
    let sync: Operation = |wal| wal.sync().map(drop);
    let rotate: Operation = |wal| (0..100).try_for_each(|_| wal.append(0, b"fill the segment").map(drop));
    for (device, operation, expected) in [
        ("/dev/full", flush, "flush to"),
        ("/dev/null", sync, "sync"),
        ("/dev/null", rotate, "sync"),
    ] {
        let test_dir = TestDirectory::new(200);
        let mut wal = diverted(&test_dir, device);
        append_all(&mut wal, 0..2);
        let error = operation(&mut wal).unwrap_err();
        let WalError::Io { action, file, .. } = error else {
            panic!("{error}")
        };
        assert_eq!((action, file), (expected, test_dir.segment(1)));
        assert_matches!(wal.append(0, b"more"), Err(WalError::Poisoned));
        assert_matches!(wal.flush(), Err(WalError::Poisoned));
        assert_matches!(wal.sync(), Err(WalError::Poisoned));
        assert_eq!(wal.synced_through(), Lsn(0));
    }
}

/// If it had holes, each sync would have to update the file's metadata.
#[test]
fn a_new_segment_has_all_its_blocks() {
    let test_dir = TestDirectory::new(1 << 20);
    test_dir.open();
    let blocks = fs::metadata(test_dir.segment(1)).unwrap().blocks();
    assert!(blocks * 512 >= 1 << 20, "{blocks}");
}

#[test]
fn a_segment_that_cannot_be_created_poisons_the_log() {
    let test_dir = TestDirectory::new(200);
    let (mut wal, _, _) = test_dir.open();
    fs::create_dir(test_dir.segment(2)).unwrap();
    let error = (0..100).find_map(|_| wal.append(0, b"fill the segment").err());
    assert_matches!(error, Some(WalError::Io { action: "create", file, .. }) if file == test_dir.segment(2));
    assert_matches!(wal.sync(), Err(WalError::Poisoned));
}

#[test]
fn the_parent_of_the_directory_has_to_exist() {
    let test_dir = TestDirectory::new(200);
    let dir = test_dir.dir().join("deeper");
    let error = Wal::open(&dir, IDENTITY, test_dir.config, |_, _, _| Ok(())).unwrap_err();
    assert_matches!(error, WalError::Io { action: "create", file, .. } if file == dir);
}

#[test]
fn the_next_segment_is_prepared_from_the_middle_on_and_a_record_may_take_the_last_byte() {
    let test_dir = TestDirectory::new(1000);
    let (mut wal, _, _) = test_dir.open();
    let mut start = HEADER_BYTES;
    for (end, is_prepared) in [(500, false), (1000, true)] {
        let appended = wal
            .append(0, &vec![1; end - start - RECORD_HEADER_BYTES])
            .unwrap();
        wal.flush().unwrap();
        assert_eq!((appended.segment, wal.next.is_some()), (1, is_prepared));
        start = end;
    }
}

/// Such bytes may be the value of a key, inside a torn record.
#[test]
fn a_record_is_not_decoded_where_its_lsn_cannot_be() {
    let is_decoded = |lsn| {
        let (mut bytes, lsns) = (Vec::new(), Lsn(5).range_within(2 * RECORD_HEADER_BYTES));
        let record = Record {
            lsn: Lsn(lsn),
            synced_through: Lsn(0),
            partition: 0,
            payload: b"",
        };
        record.encode(1, &mut bytes);
        Record::decode(&bytes, 1, &lsns).is_some()
    };
    assert_eq!([4, 5, 6, 8].map(is_decoded), [false, true, true, false]);
}
