use std::assert_matches;
use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use super::super::{GroupResult, Synced, Wal, WalError, WalHandle};
use super::append::diverted;
use super::{TestDirectory, records};

fn spawn(wal: Wal, producers: usize) -> (WalHandle, Receiver<GroupResult>) {
    let (sender, results) = channel();
    let notify = move |result| sender.send(result).unwrap();
    let handle = WalHandle::start(wal, producers, notify).unwrap();
    (handle, results)
}

fn shutdown(handle: WalHandle) -> Result<(), WalError> {
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(handle.shutdown())
}

fn synced(result: GroupResult) -> Vec<Synced> {
    match result {
        GroupResult::Synced { synced, .. } => synced,
        GroupResult::Failed => panic!("a sync has failed"),
    }
}

#[test]
fn a_group_reports_how_many_records_of_each_partition_are_synced() {
    let test_dir = TestDirectory::new(4096);
    let (handle, results) = spawn(test_dir.open().0, 1);
    let submission: Vec<_> = [7, 2, 7, 0, 7, 2]
        .into_iter()
        .map(|partition| (partition, vec![partition]))
        .collect();
    handle.append(submission.clone()).unwrap();
    let counts = synced(results.recv().unwrap());
    let expected = [(0, 1), (2, 2), (7, 3)].map(|(partition, records)| Synced { partition, records });
    assert_eq!(counts, expected);
    shutdown(handle).unwrap();
    assert_eq!(test_dir.records(), submission);
}

#[test]
fn a_checkpoint_replaces_the_segments_before_it_and_is_not_reported() {
    let test_dir = TestDirectory::new(256);
    let (handle, results) = spawn(test_dir.open().0, 1);
    handle.append(records(0..40)).unwrap();
    let mut left: usize = 40;
    while left > 0 {
        let counts = synced(results.recv().unwrap());
        left -= counts.iter().map(|synced| synced.records as usize).sum::<usize>();
    }
    // It takes several segments itself.
    let checkpoint = records(100..120);
    handle.checkpoint(0, checkpoint.clone()).unwrap();
    handle.append(records(40..41)).unwrap();
    assert_eq!(synced(results.recv().unwrap()).len(), 1);
    shutdown(handle).unwrap();
    assert!(results.recv().is_err(), "nothing else is reported");
    let kept = test_dir.records();
    let location = kept.iter().position(|record| *record == checkpoint[0]).unwrap();
    assert!(location < 20, "the segments before the checkpoint are purged");
    assert_eq!(kept[location..], [checkpoint, records(40..41)].concat());
}

/// A worker may have no partitions. The log must not grow for ever because of it.
#[test]
fn a_producer_without_records_keeps_no_segment() {
    let test_dir = TestDirectory::new(256);
    let (handle, results) = spawn(test_dir.open().0, 2);
    handle.append(records(0..40)).unwrap();
    handle.checkpoint(1, Vec::new()).unwrap();
    handle.checkpoint(0, records(100..101)).unwrap();
    shutdown(handle).unwrap();
    drop(results);
    let kept = test_dir.records();
    assert!(kept.len() < 20, "{}", kept.len());
    assert_eq!(kept.last(), records(100..101).last());
}

/// The second empty checkpoint must release the segment that the first one has kept.
#[test]
fn the_log_stays_small_however_long_a_producer_has_no_records() {
    let test_dir = TestDirectory::new(256);
    let (handle, _results) = spawn(test_dir.open().0, 2);
    for _ in 0..5 {
        handle.append(records(0..40)).unwrap();
        handle.checkpoint(1, Vec::new()).unwrap();
        handle.checkpoint(0, records(100..101)).unwrap();
    }
    shutdown(handle).unwrap();
    let kept = test_dir.records().len();
    assert!(kept < 20, "{kept}");
}

/// A worker without partitions takes one up when a replica moves to its node.
#[test]
fn what_a_producer_appends_after_an_empty_checkpoint_is_kept() {
    let test_dir = TestDirectory::new(256);
    let (handle, _results) = spawn(test_dir.open().0, 2);
    handle.checkpoint(1, Vec::new()).unwrap();
    handle.append(records(0..40)).unwrap();
    handle.checkpoint(0, records(40..41)).unwrap();
    shutdown(handle).unwrap();
    assert_eq!(test_dir.records(), records(0..41));
}

/// A segment that one producer does not need any more may still have records of another one.
#[test]
fn a_segment_is_purged_only_after_every_producer_has_made_a_checkpoint() {
    let test_dir = TestDirectory::new(256);
    let (handle, results) = spawn(test_dir.open().0, 2);
    let mut next = 0..;
    // Enough for several segments, and synced.
    let mut write = || {
        handle.append(records(next.by_ref().take(15))).unwrap();
        synced(results.recv().unwrap());
    };
    write();
    for n in 100..103 {
        handle.checkpoint(0, records(n..n + 1)).unwrap();
        write();
        assert!(
            test_dir.segment(1).exists(),
            "only one producer has made a checkpoint"
        );
    }
    handle.checkpoint(1, records(103..104)).unwrap();
    write();
    assert!(!test_dir.segment(1).exists(), "both have made one");
    shutdown(handle).unwrap();
    let kept = test_dir.records();
    assert!(
        kept.contains(&records([102])[0]),
        "the older of the two checkpoints is needed"
    );
    assert!(!kept.contains(&records([101])[0]), "the one before it is not");
}

#[test]
fn submissions_during_a_sync_form_one_group() {
    let test_dir = TestDirectory::new(4096);
    let (sender, results) = channel();
    let (resume, resumed): (Sender<()>, _) = channel();
    let handle = WalHandle::start(test_dir.open().0, 1, move |result| {
        sender.send(result).unwrap();
        let _ = resumed.recv();
    })
    .unwrap();
    handle.append(records(0..1)).unwrap();
    assert_eq!(synced(results.recv().unwrap()).len(), 1);
    for n in 1..20 {
        handle.append(vec![(5, vec![n])]).unwrap();
    }
    drop(resume);
    let (partition, records) = (5, 19);
    assert_eq!(synced(results.recv().unwrap()), [Synced { partition, records }]);
}

#[test]
fn many_producers_lose_nothing_and_keep_their_order() {
    const PRODUCERS: u8 = 8;
    const SUBMISSIONS: u8 = 100;
    let submission = |producer, n| {
        let other = producer + PRODUCERS;
        vec![(producer, vec![n; 20]), (other, vec![n; 40]), (producer, vec![n])]
    };
    let test_dir = TestDirectory::new(4096);
    let (handle, results) = spawn(test_dir.open().0, 1);
    thread::scope(|scope| {
        for producer in 0..PRODUCERS {
            let handle = &handle;
            scope.spawn(move || {
                for n in 0..SUBMISSIONS {
                    handle.append(submission(producer, n)).unwrap();
                }
            });
        }
    });
    shutdown(handle).unwrap();

    let mut counts = BTreeMap::new();
    for result in results {
        for Synced { partition, records } in synced(result) {
            *counts.entry(partition).or_insert(0) += records;
        }
    }
    let per_submission = |partition| if partition < PRODUCERS { 2 } else { 1 };
    let expected =
        (0..2 * PRODUCERS).map(|partition| (partition, u32::from(SUBMISSIONS) * per_submission(partition)));
    assert_eq!(counts, expected.collect());

    let mut next = [0; PRODUCERS as usize];
    let replayed = test_dir.records();
    assert_eq!(
        replayed.len(),
        3 * usize::from(PRODUCERS) * usize::from(SUBMISSIONS)
    );
    for replayed in replayed.chunks(3) {
        let producer = replayed[0].0;
        let n = next[usize::from(producer)];
        assert_eq!(replayed, submission(producer, n));
        next[usize::from(producer)] += 1;
    }
}

#[test]
fn dropping_the_handle_syncs_and_reports_all_submitted_records() {
    let test_dir = TestDirectory::new(4096);
    let (handle, results) = spawn(test_dir.open().0, 1);
    for n in 0..100 {
        handle.append(records([n])).unwrap();
    }
    drop(handle);
    let reported: u32 = results
        .into_iter()
        .flat_map(synced)
        .map(|synced| synced.records)
        .sum();
    assert_eq!(reported, 100);
    assert_eq!(test_dir.records(), records(0..100));
}

#[test]
fn a_failed_sync_is_reported_once_and_ends_group_commit() {
    let test_dir = TestDirectory::new(4096);
    let (handle, results) = spawn(diverted(&test_dir, "/dev/null"), 1);
    handle.append(records(0..3)).unwrap();
    assert_matches!(results.recv(), Ok(GroupResult::Failed));
    // By then submitting fails.
    assert_matches!(handle.append(records(3..4)), Err(WalError::Poisoned));
    assert_matches!(shutdown(handle), Err(WalError::Io { action: "sync", .. }));
    assert!(results.recv().is_err(), "reported once");
}

#[test]
fn a_submission_is_accepted_whole_or_not_at_all() {
    let test_dir = TestDirectory::new(200);
    let (handle, _results) = spawn(test_dir.open().0, 1);
    let error = handle.append(vec![(1, vec![1]), (2, vec![2; 500])]).unwrap_err();
    assert_matches!(error, WalError::PayloadTooLarge { bytes: 500, max: 127 });
    handle.append(vec![]).unwrap();
    handle.append(vec![(3, vec![3; 127])]).unwrap();
    shutdown(handle).unwrap();
    assert_eq!(test_dir.records(), [(3, vec![3; 127])]);
}

#[test]
fn a_checkpoint_without_any_records_purges_nothing_and_is_not_reported() {
    let test_dir = TestDirectory::new(256);
    test_dir.write_synced(0..40);
    let (handle, results) = spawn(test_dir.open().0, 1);
    handle.checkpoint(0, Vec::new()).unwrap();
    shutdown(handle).unwrap();
    assert!(results.recv().is_err());
    assert_eq!(test_dir.records(), records(0..40));
}
