use super::*;
use crate::driver::RecordError;
use katakv_codec as codec;
use katakv_core::{HardState, Record, RecoverError, Refusal, Tail, Versioned};
use katakv_storage::wal::{Lsn, WalError};
use std::assert_matches;
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;

/// Flips a bit in the last byte of the log that is not zero.
fn flip_last(file: &Path) {
    let mut bytes = fs::read(file).unwrap();
    let last = bytes.iter_mut().rfind(|byte| **byte != 0).unwrap();
    *last ^= 0x10;
    fs::write(file, bytes).unwrap();
}

#[test]
fn acknowledged_writes_survive_a_crash_and_an_unflushed_store_is_filled_again_from_the_log() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut single = SingleNode::open(data_dir.path());
    single.lead();
    single.write(1, "on one disk", AckLevel::Leader);
    assert_eq!(single.reply_to(1), None, "appended is not durable");
    single.sync();
    let Some(Reply::Written {
        at: first, copies: 1, ..
    }) = single.reply_to(1)
    else {
        panic!("{:?}", single.outputs)
    };
    single.write(2, "on two disks", AckLevel::Quorum);
    single.sync();
    assert_eq!(single.reply_to(2), None, "one disk is not two");
    single.peer_has_all();
    let Some(Reply::Written {
        at: second,
        copies: 2,
        ..
    }) = single.reply_to(2)
    else {
        panic!("{:?}", single.outputs)
    };
    single.write(3, "only appended", AckLevel::Leader);
    let (hard, applied) = (single.node().hard(), single.node().applied());
    assert_eq!(applied, second);
    single.driver.stores().flush().unwrap();
    drop(single);

    let mut single = SingleNode::open(data_dir.path());
    assert_eq!((single.node().hard(), single.node().applied()), (hard, applied));
    assert_eq!(single.last(), second, "the record that was not synced is lost");
    let read = single.read("on one disk", first);
    assert_matches!(read, Reply::Value { value: Some(_), .. });

    // The log has all entries. They are applied when a leader says that they are committed.
    drop(single);
    reset_store(data_dir.path());
    let mut single = SingleNode::open(data_dir.path());
    let applied = EntryId::ZERO;
    assert_eq!(single.node().applied(), applied);
    let read = single.read("on two disks", second);
    assert_eq!(read, Refusal::NotCaughtUp { applied }.into());
    let commit = heartbeat(hard.epoch.0 + 1, second, second.index);
    single.receive(commit).unwrap();
    let read = single.read("on two disks", second);
    assert_matches!(read, Reply::Value { value: Some(_), .. });
    let expected = [("on one disk", first), ("on two disks", second)].map(|(key, version)| {
        let value = key.into();
        (key.into(), Versioned { value, version })
    });
    let data = single.driver.stores().dump(P).unwrap().data;
    assert_eq!(data, BTreeMap::from(expected));
}

#[test]
fn a_vote_survives_a_crash() {
    let data_dir = tempfile::tempdir().unwrap();
    let request = |from| Input::Receive {
        from,
        message: Message::RequestVote {
            epoch: Epoch(5),
            last: EntryId::ZERO,
        },
    };
    let has_voted = |single: &SingleNode| {
        single.outputs.iter().any(|output| match output {
            Output::Send { frame, .. } => matches!(frame.message, Message::Vote { .. }),
            _ => false,
        })
    };
    let mut single = SingleNode::open(data_dir.path());
    single.handle(request(NodeId(1))).unwrap();
    assert!(!has_voted(&single), "the vote waits for the disk");
    single.sync();
    assert!(has_voted(&single));
    drop(single);
    let mut single = SingleNode::open(data_dir.path());
    single.handle(request(NodeId(2))).unwrap();
    single.sync();
    assert!(!has_voted(&single), "one vote in an epoch");
    single.handle(request(NodeId(1))).unwrap();
    assert!(has_voted(&single), "the same candidate may get it again");
}

/// Why a log with `payload` as its only record is refused.
fn refusal(partition: u8, payload: &[u8]) -> RecordError {
    let data_dir = tempfile::tempdir().unwrap();
    let dir = data_dir.path().join("wal");
    let (mut wal, _) = Wal::open(&dir, config().identity(), config().wal, |_, _, _| Ok(())).unwrap();
    wal.append(partition, payload).unwrap();
    wal.sync().unwrap();
    drop(wal);
    match SingleNode::open_error(data_dir.path()) {
        OpenError::Wal(WalError::Refused {
            file, lsn, reason, ..
        }) => {
            assert_eq!((file, lsn), (segment(data_dir.path()), Lsn(1)));
            assert!(!data_dir.path().join("store").exists(), "the store is not opened");
            *reason.downcast().unwrap()
        }
        other => panic!("{other}"),
    }
}

#[test]
fn an_intact_record_that_is_not_valid_is_refused() {
    let empty = codec::encode(&Record::default());
    assert_matches!(refusal(10, &empty), RecordError::NoSuchPartition);
    assert_matches!(refusal(3, b"\x07"), RecordError::Decode(_));
    let too_long = [&empty[..], &[0]].concat();
    assert_matches!(refusal(3, &too_long), RecordError::Decode(_));
    let gap = Record {
        hard: Some(HardState {
            epoch: Epoch(1),
            ..HardState::default()
        }),
        tail: Some(Tail {
            after: Index(4),
            entries: Entries::default(),
        }),
        base: None,
    };
    let error = refusal(3, &codec::encode(&gap));
    assert_matches!(error, RecordError::Recover(RecoverError::Gap { .. }));
}

fn assert_store_ahead(dir: &Path) {
    match SingleNode::open_error(dir) {
        OpenError::Recover {
            partition: P,
            source: RecoverError::StoreAhead { .. },
            ..
        } => {}
        other => panic!("{other}"),
    }
}

/// What looks like a torn tail may be damage to a synced record, and the store can show that. Then the log
/// stays as it is.
#[test]
fn a_torn_tail_that_the_store_has_applied_is_refused_and_nothing_is_changed() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut single = SingleNode::open(data_dir.path());
    single.lead();
    single.write(1, "k", AckLevel::Quorum);
    single.sync();
    single.peer_has_all();
    single.driver.stores().flush().unwrap();
    drop(single);
    let file = segment(data_dir.path());
    flip_last(&file);
    let before = fs::read(&file).unwrap();
    for _ in 0..2 {
        assert_store_ahead(data_dir.path());
        assert!(fs::read(&file).unwrap() == before);
    }
}

#[test]
fn a_store_that_is_ahead_of_the_log_is_refused() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut single = SingleNode::open(data_dir.path());
    single.lead();
    single.driver.stores().flush().unwrap();
    drop(single);
    fs::remove_dir_all(data_dir.path().join("wal")).unwrap();
    assert_store_ahead(data_dir.path());
}

#[test]
fn a_directory_whose_making_was_interrupted_is_made_again_and_a_whole_one_is_not() {
    let data_dir = tempfile::tempdir().unwrap();
    let dir = data_dir.path().join("node");
    Driver::init(&dir, config()).unwrap();
    assert_matches!(
        Driver::init(&dir, config()),
        Err(OpenError::AlreadyInitialized { .. })
    );
    Driver::check_directory(&dir).unwrap();

    // What is there when the process is killed before its last step.
    fs::remove_file(dir.join("origin")).unwrap();
    assert_matches!(
        Driver::init(&dir, config()),
        Err(OpenError::AlreadyInitialized { .. })
    );
    fs::write(dir.join("unfinished"), "").unwrap();
    assert_matches!(
        Driver::check_directory(&dir),
        Err(OpenError::NotInitialized { .. })
    );
    Driver::init(&dir, config()).unwrap();
    Driver::check_directory(&dir).unwrap();
}

/// An operator may have made the directory, or mounted a disk there.
#[test]
fn other_users_cannot_read_the_data_in_a_directory_that_they_can_list() {
    let data_dir = tempfile::tempdir().unwrap();
    fs::set_permissions(data_dir.path(), fs::Permissions::from_mode(0o755)).unwrap();
    Driver::init(data_dir.path(), config()).unwrap();
    for part in ["wal", "store"] {
        let metadata = fs::metadata(data_dir.path().join(part)).unwrap();
        assert_eq!(metadata.permissions().mode() & 0o777, 0o700, "{part}");
    }
}

/// A node that still runs would go on in the renamed directory.
#[test]
fn a_rebuild_keeps_the_old_data_each_time_and_refuses_that_of_a_running_node() {
    let data_dir = tempfile::tempdir().unwrap();
    let dir = data_dir.path().join("node");
    let running = SingleNode::open(&dir);
    let refused = Driver::rebuild(&dir, config(), 1);
    assert_matches!(refused, Err(OpenError::Wal(WalError::InUse { .. })));
    assert!(segment(&dir).exists());
    drop(running);
    for number in 1..=3 {
        let old_dir = data_dir.path().join(format!("node.lost-{number}"));
        let kept = Driver::rebuild(&dir, config(), number).unwrap();
        assert_eq!(kept.as_ref(), Some(&old_dir));
        assert!(segment(&old_dir).exists());
    }
}

/// Without some of them the node would claim a bootstrap of its own, and stop its cluster.
#[test]
fn damage_to_the_records_of_a_rebuild_is_no_torn_tail() {
    let data_dir = tempfile::tempdir().unwrap();
    let dir = data_dir.path().join("data");
    Driver::rebuild(&dir, config(), 7).unwrap();
    let mut bytes = std::fs::read(segment(&dir)).unwrap();
    bytes[130] ^= 1;
    std::fs::write(segment(&dir), bytes).unwrap();
    let error = SingleNode::try_open(&dir, config()).err().unwrap();
    assert!(error.needs_rebuild(), "{error}");
}
