use super::*;
use crate::driver::checkpoint::decode_tag;
use katakv_codec as codec;
use katakv_core::{Entry, EpochHistory, Payload, Record, RecoverError, Snapshot, SnapshotData, Store};
use katakv_storage::wal::WalError;
use std::fs;

/// Writes `count` keys, each on two disks.
pub(super) fn write_keys(single: &mut SingleNode, count: u64) {
    for request in 1..=count {
        single.write(request, &format!("key-{request}"), AckLevel::Quorum);
        single.sync();
        single.peer_has_all();
    }
}

/// Compacts the log and makes a checkpoint, as a worker does. Returns the segment in which the checkpoint
/// begins.
pub(super) fn checkpoint(single: &mut SingleNode, retained_bytes: usize) -> u64 {
    append_checkpoint(single, retained_bytes, usize::MAX)
}

/// The same, but the power fails after `records_max` records.
fn append_checkpoint(single: &mut SingleNode, retained_bytes: usize, records_max: usize) -> u64 {
    let compaction = single.driver.begin_compaction();
    let compactable = loop {
        if let Some(compactable) = single.driver.compactable(&compaction, retained_bytes, |_| None) {
            break compactable;
        }
    };
    let of_partition = compactable.iter().find(|(partition, _)| *partition == P);
    let (_, to) = *of_partition.unwrap();
    single.handle(Input::Compact { to }).unwrap();
    let records = single.driver.checkpoint(compaction).unwrap();
    let appended: Vec<_> = records
        .iter()
        .take(records_max)
        .map(|(tag, record)| single.wal.append(*tag, record).unwrap())
        .collect();
    single.sync();
    appended[0].segment
}

/// Everything that a restart has to bring back.
fn describe(single: &SingleNode) -> String {
    let (node, log) = (single.node(), single.node().log());
    let entries = log.entries_after(log.compacted().index, usize::MAX, usize::MAX);
    let data = single.driver.stores().dump(P).unwrap();
    let epoch_history = log.epoch_history(log.last().index);
    let (hard, applied) = (node.hard(), node.applied());
    format!("{hard:?} {epoch_history} {entries:?} {applied} {data:?}")
}

#[test]
fn a_node_recovers_from_its_store_and_a_checkpoint_wherever_a_purge_was_interrupted() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut single = SingleNode::open(data_dir.path());
    single.lead();
    write_keys(&mut single, 400);
    let segment = checkpoint(&mut single, 300);
    assert!(segment > 3, "small segments");
    let compacted = single.node().log().compacted().index;
    assert!(compacted > Index(390) && compacted < single.node().applied().index);
    single.write(1000, "after it", AckLevel::Leader);
    single.sync();
    let expected = describe(&single);
    for first in 2..=segment {
        single.wal.purge_before(first).unwrap();
        drop(single);
        assert!(
            !data_dir
                .path()
                .join(format!("wal/wal-{:08}.seg", first - 1))
                .exists()
        );
        single = SingleNode::open(data_dir.path());
        assert_eq!(describe(&single), expected, "segments from {first} on");
    }
}

#[test]
fn a_checkpoint_that_a_power_failure_has_cut_off_does_not_count_after_a_purge() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut single = SingleNode::open(data_dir.path());
    single.lead();
    let mut in_one_segment = 0;
    for records in 1..20 {
        write_keys(&mut single, 3);
        let cut_off = append_checkpoint(&mut single, 300, records);
        drop(single);
        single = SingleNode::open(data_dir.path());
        single.lead();
        write_keys(&mut single, 1);
        let segment = checkpoint(&mut single, 300);
        in_one_segment += u32::from(cut_off == segment);
        single.wal.purge_before(segment).unwrap();
        let expected = describe(&single);
        drop(single);
        single = SingleNode::open(data_dir.path());
        assert_eq!(describe(&single), expected, "cut off after {records} records");
    }
    assert!(in_one_segment > 5);
}

#[test]
fn a_log_without_its_beginning_and_without_a_checkpoint_is_refused() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut single = SingleNode::open(data_dir.path());
    single.lead();
    write_keys(&mut single, 400);
    drop(single);
    fs::remove_file(segment(data_dir.path())).unwrap();
    let files = || fs::read_dir(data_dir.path().join("wal")).unwrap().count();
    let before = files();
    match SingleNode::open_error(data_dir.path()) {
        OpenError::Wal(WalError::MissingSegment { file }) => assert_eq!(file, segment(data_dir.path())),
        other => panic!("{other}"),
    }
    assert_eq!(files(), before);
}

#[test]
fn a_store_that_is_lost_after_a_compaction_is_detected() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut single = SingleNode::open(data_dir.path());
    single.lead();
    write_keys(&mut single, 10);
    checkpoint(&mut single, 0);
    drop(single);
    reset_store(data_dir.path());
    match SingleNode::open_error(data_dir.path()) {
        OpenError::Recover {
            source: RecoverError::StoreBehind { .. },
            partition: P,
            ..
        } => {}
        other => panic!("{other}"),
    }
}

/// A checkpoint replaces the record that names the snapshot, so the store must be synced with it first.
#[test]
fn a_snapshot_that_arrives_during_a_compaction_needs_another_one() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut single = SingleNode::open(data_dir.path());
    let compaction = single.driver.begin_compaction();
    let epoch = Epoch(1);
    let mut epoch_history = EpochHistory::default();
    epoch_history.append(EntryId::new(epoch, Index(1)));
    let state = SnapshotData::Stored(single.driver.stores().staging().begin());
    let snapshot = Snapshot { epoch_history, state };
    single.receive(Message::Snapshot { epoch, snapshot }).unwrap();
    single.sync();
    assert_eq!(single.driver.checkpoint(compaction), None);
    let later = single.driver.begin_compaction();
    assert!(single.driver.checkpoint(later).is_some());
}

#[test]
fn entries_in_quarantine_survive_the_purge_of_their_records() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut single = SingleNode::open(data_dir.path());
    single.lead();
    write_keys(&mut single, 100);
    let prev = single.last();
    single.write(1000, "lost", AckLevel::Leader);
    single.sync();
    let lost = single.last();
    // The barrier of a later leader replaces it.
    let epoch = lost.epoch.next();
    let barrier = Entry {
        id: EntryId::new(epoch, lost.index),
        payload: Payload::Barrier,
    };
    let append = Message::Append {
        epoch,
        prev,
        commit: lost.index,
        entries: vec![barrier].into(),
        durable: Index::ZERO,
    };
    single.receive(append).unwrap();
    single.sync();
    let segment = checkpoint(&mut single, 0);
    single.wal.purge_before(segment).unwrap();
    drop(single);
    let single = SingleNode::open(data_dir.path());
    let page = single.driver.quarantine(P, EntryId::ZERO);
    let ids: Vec<EntryId> = page.entries.iter().map(|entry| entry.id).collect();
    assert_eq!(ids, [lost]);
    assert_eq!(page.entries[0].payload.ops()[0].key(), &"lost".into());
}

#[test]
fn the_status_says_what_each_follower_lacks() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut single = SingleNode::open(data_dir.path());
    single.lead();
    write_keys(&mut single, 3);
    let status = single.driver.status().remove(usize::from(P.0));
    let lacks = status.followers.iter().map(|follower| follower.entries);
    assert!(lacks.eq([0, single.last().index.0]), "{:?}", status.followers);
}

/// Otherwise memory and disk would grow with the time that a follower is away.
#[test]
fn the_log_keeps_entries_for_a_follower_that_catches_up_but_not_for_a_silent_one() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut single = SingleNode::open(data_dir.path());
    let other_has_all = |single: &mut SingleNode| {
        let (epoch, matched) = (single.node().epoch(), single.last().index);
        let (from, message) = (NodeId(2), Message::Appended { epoch, matched });
        single.handle(Input::Receive { from, message }).unwrap();
    };
    single.lead();
    let needed = single.driver.needed_by_followers(P);
    assert_eq!(needed, Some(Index(1)), "the other one has not answered yet");
    write_keys(&mut single, 10);
    let behind = single.last().index;
    for request in 11..=30 {
        single.write(request, &format!("key-{request}"), AckLevel::Quorum);
        single.sync();
        other_has_all(&mut single);
    }
    let last = single.last().index;
    assert!(behind < last && single.node().applied().index == last);
    assert_eq!(single.driver.needed_by_followers(P), Some(behind));

    let compaction = single.driver.begin_compaction();
    single.driver.stores().flush().unwrap();
    let compactable = |single: &SingleNode| loop {
        let needed = |partition| single.driver.needed_by_followers(partition);
        if let Some(compactable) = single.driver.compactable(&compaction, 0, needed) {
            break compactable[usize::from(P.0)].1;
        }
    };
    assert_eq!(compactable(&single), behind);
    for _ in 0..config().limits.quorum_heartbeats {
        single.handle(Input::Timeout(Timer::Heartbeat)).unwrap();
        other_has_all(&mut single);
    }
    assert_eq!(compactable(&single), last, "nobody knows when it will return");
}

/// The snapshot has no keys, so its only trace in the store is its receipt, the row that marks a snapshot as
/// complete. Older releases wrote no receipts.
#[test]
fn a_snapshot_that_is_not_in_the_store_is_refused_unless_an_older_release_has_received_it() {
    for (has_receipt, is_older, opens) in [(true, false, true), (false, false, false), (false, true, true)] {
        let data_dir = tempfile::tempdir().unwrap();
        let dir = data_dir.path();
        Driver::init(dir, config()).unwrap();
        let mut single = SingleNode::open(dir);
        let name = single.driver.stores().staging().begin();
        if has_receipt {
            single.driver.stores().staging().finish(P, name).unwrap();
        }
        let last = EntryId::new(Epoch(1), Index(1));
        let mut epoch_history = EpochHistory::default();
        epoch_history.append(last);
        let snapshot = Snapshot {
            epoch_history,
            state: SnapshotData::Stored(name),
        };
        single
            .receive(Message::Snapshot {
                epoch: last.epoch,
                snapshot,
            })
            .unwrap();
        single.wal.sync().unwrap();
        drop(single);
        if is_older {
            crate::driver::origin::mark_with_files(dir, None).unwrap();
        }
        // Start twice: the first start upgrades an older release's directory, which must then still open.
        for _ in 0..2 {
            let applied =
                Driver::start(dir, config(), &mut Vec::new()).map(|(driver, ..)| driver.node(P).applied());
            assert_eq!(applied.ok(), opens.then_some(last), "{has_receipt} {is_older}");
        }
    }
}

/// Only one partition's checkpoint is lost. The others remain, so the log as a whole looks properly purged.
#[test]
fn a_partition_whose_checkpoint_is_lost_is_not_taken_for_an_unused_one() {
    for evidence in ["nothing", "placement", "log", "store"] {
        let data_dir = tempfile::tempdir().unwrap();
        let dir = data_dir.path();
        let config = DriverConfig {
            placement: Placement::spread(5).unwrap(),
            ..config()
        };
        let is_placed = |partition: &Partition| config.placement.holds(config.id, *partition);
        let lost = Partition::all()
            .find(|partition| is_placed(partition) == (evidence == "placement"))
            .unwrap();
        let (driver, mut wal) = Driver::open(dir, config, &mut Vec::new()).unwrap();
        let empty = codec::encode(&Record::default());
        let other = config.partitions().last().unwrap();
        while wal.append(other.0, &empty).unwrap().segment == 1 {}
        for (tag, record) in driver.checkpoint(driver.begin_compaction()).unwrap() {
            if decode_tag(tag).0 != lost.0 {
                wal.append(tag, &record).unwrap();
            }
        }
        if evidence == "log" {
            wal.append(lost.0, &empty).unwrap();
        }
        wal.sync().unwrap();
        wal.purge_before(2).unwrap();
        drop((driver, wal));
        if evidence == "store" {
            let (_stores, mut partitions) = Stores::open(&dir.join("store"), config.identity()).unwrap();
            partitions[usize::from(lost.0)].apply(EntryId::new(Epoch(1), Index(1)), &[], None, 0);
        }
        let is_whole = evidence == "nothing";
        assert_eq!(crate::driver::inspect(dir).is_ok(), is_whole, "{evidence}");
        assert_eq!(
            Driver::open(dir, config, &mut Vec::new()).is_ok(),
            is_whole,
            "{evidence}"
        );
    }
}
