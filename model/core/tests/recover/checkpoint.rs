//! A checkpoint stands for all records before it, whether they are still there or not.

use crate::records::{compacted, epoch_history, hard, id, recovered, tail};
use katakv_core::*;

/// What a disk has before the checkpoint: the log begins after e1:2 and holds e2:3 and e3:4. The replica has voted.
fn earlier() -> [Record; 3] {
    let voted = HardState {
        vote: Some(NodeId(1)),
        ..hard(3)
    };
    let last = Record {
        hard: Some(voted),
        ..tail(3, &[(3, 4)])
    };
    [compacted(&[(1, 2)]), tail(2, &[(2, 3)]), last]
}

fn checkpoint(bytes_max: usize) -> Vec<Record> {
    let node = recovered(earlier(), id(1, 2)).expect("the records are intact");
    node.checkpoint(bytes_max)
        .expect("no snapshot waits for the disk")
}

/// What the records of a disk whose oldest are purged lead to.
fn after_purge(checkpoint: Vec<Record>) -> Result<Recovery<MemLog>, RecoverError> {
    let mut recovery = Recovery::after_purge(MemLog::default(), false);
    // A record whose beginning is purged, and the end of an older checkpoint.
    recovery.push(tail(8, &[(1, 9)]))?;
    recovery.push_checkpoint(tail(8, &[(1, 9)]))?;
    checkpoint
        .into_iter()
        .try_for_each(|record| recovery.push_checkpoint(record))?;
    recovery.push(tail(4, &[(3, 5)]))?;
    Ok(recovery)
}

/// What the records lead to if none is purged.
fn after_all(checkpoint: Vec<Record>) -> Result<Recovery<MemLog>, RecoverError> {
    let mut recovery = Recovery::new(MemLog::default(), false);
    recovery.push(Record {
        hard: Some(hard(2)),
        ..tail(0, &[(1, 1), (1, 2)])
    })?;
    earlier()
        .into_iter()
        .try_for_each(|record| recovery.push(record))?;
    checkpoint
        .into_iter()
        .try_for_each(|record| recovery.push_checkpoint(record))?;
    recovery.push(tail(4, &[(3, 5)]))?;
    Ok(recovery)
}

#[test]
fn it_leads_to_the_same_state_as_the_records_before_it() {
    // In records of one entry each, or all together.
    for (bytes_max, records) in [(1, 4), (1 << 20, 3)] {
        assert_eq!(checkpoint(bytes_max).len(), records);
        let (purged, whole) = (
            after_purge(checkpoint(bytes_max)),
            after_all(checkpoint(bytes_max)),
        );
        let (purged, whole) = (purged.unwrap(), whole.unwrap());
        assert_eq!(purged.state(), whole.state());
        let (hard, log) = purged.state();
        assert_eq!((hard.epoch, hard.vote), (Epoch(3), Some(NodeId(1))));
        assert_eq!((log.compacted(), log.last()), (id(1, 2), id(3, 5)));
    }
}

#[test]
fn it_must_not_contradict_the_records_before_it() {
    let other = |at, change: &dyn Fn(&mut Vec<Record>)| {
        let mut checkpoint = checkpoint(1);
        change(&mut checkpoint);
        let at = RecoverError::OtherCheckpoint { at };
        assert_eq!(after_all(checkpoint).unwrap_err(), at);
    };
    other(id(1, 2), &|records| records[0].hard = Some(hard(3)));
    other(id(1, 1), &|records| records[0].base = compacted(&[(1, 1)]).base);
    other(id(3, 3), &|records| records[1] = tail(2, &[(3, 3)]));
}

/// A crash may cut off the end of a later checkpoint.
#[test]
fn a_later_one_without_its_end_takes_nothing_away() {
    let mut recovery = after_purge(checkpoint(1)).unwrap();
    for record in checkpoint(1).into_iter().take(2) {
        recovery.push_checkpoint(record).unwrap();
    }
    assert_eq!(recovery.state().1.last(), id(3, 5));
}

/// A power failure has cut off its end, and what followed it does not continue it.
#[test]
fn an_earlier_one_without_its_end_is_dropped() {
    for cut in 1..checkpoint(1).len() {
        for records_between in 0..2 {
            let mut recovery = Recovery::after_purge(MemLog::default(), false);
            for record in checkpoint(1).into_iter().take(cut) {
                recovery.push_checkpoint(record).unwrap();
            }
            let agrees = recovery.agrees_with(id(1, 2));
            assert_eq!(agrees, Err(RecoverError::NoCheckpoint), "{cut}");
            for _ in 0..records_between {
                recovery.push(tail(9, &[(3, 10)])).unwrap();
            }
            for record in checkpoint(1) {
                recovery.push_checkpoint(record).unwrap();
            }
            assert_eq!(recovery.agrees_with(id(1, 2)), Ok(()));
            recovery.push(tail(4, &[(3, 5)])).unwrap();
            assert_eq!(recovery.state(), after_all(checkpoint(1)).unwrap().state());
        }
    }
}

#[test]
fn what_is_left_after_a_purge_must_begin_with_one() {
    let none = after_purge(Vec::new()).unwrap().agrees_with(EntryId::ZERO);
    assert_eq!(none, Err(RecoverError::NoCheckpoint));
    assert_eq!(after_purge(checkpoint(1)).unwrap().agrees_with(id(1, 2)), Ok(()));

    let mut later = checkpoint(1);
    later[0].hard = Some(hard(0));
    assert_eq!(after_purge(later).unwrap_err(), RecoverError::EpochOrder(hard(0)));
}

/// The snapshot is only in its own record, so that must not be purged.
#[test]
fn there_is_none_while_a_snapshot_waits_for_the_disk() {
    let mut node = recovered([], id(1, 1)).unwrap();
    let snapshot = Snapshot {
        epoch_history: epoch_history(&[(1, 2), (2, 4)]),
        state: SnapshotData::Inline(Box::default()),
    };
    let message = Message::Snapshot {
        epoch: Epoch(2),
        snapshot,
    };
    let from = NodeId(1);
    step(
        &Correct,
        &mut node,
        Input::Receive { from, message },
        &mut Vec::new(),
    );
    assert_eq!(node.checkpoint(1), None);
    step(&Correct, &mut node, Input::Synced(1), &mut Vec::new());
    let records = node.checkpoint(1).unwrap();
    assert_eq!(records.len(), 2);
    // It begins with an entry of the present epoch.
    let mut recovery = Recovery::after_purge(MemLog::default(), false);
    assert_eq!(recovery.push_checkpoint(records[0].clone()), Ok(()));
}
