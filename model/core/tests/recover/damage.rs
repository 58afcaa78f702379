//! A damaged disk is refused.

use crate::records::{compacted, hard, id, installed, recovered, tail};
use katakv_core::*;

#[test]
fn intact_records_are_recovered() {
    let node = recovered([], id(1, 1)).unwrap();
    let watermarks = (node.durable(), node.commit(), node.applied());
    assert_eq!(node.epoch(), Epoch(2));
    assert_eq!(watermarks, (Index(2), Index(1), id(1, 1)));
}

#[test]
fn a_whole_log_is_applied_only_to_its_own_store() {
    let mut recovery = Recovery::new(MemLog::default(), true);
    let mut record = tail(0, &[(1, 1), (2, 2), (2, 3)]);
    record.hard = Some(hard(2));
    recovery.push(record).unwrap();
    let store = |applied| MemStore::new(applied, StoreData::default(), Vec::new());
    assert_eq!(
        recovery.clone().apply_all(store(id(1, 1))).unwrap().applied(),
        id(2, 3)
    );
    assert!(recovery.apply_all(store(id(1, 2))).is_err());
}

/// The caller must keep the snapshot on its disk, and can show what was truncated without starting the replica.
#[test]
fn a_recovery_says_what_the_store_may_lack() {
    let mut recovery = Recovery::new(MemLog::default(), true);
    let mut first = Record {
        hard: Some(hard(2)),
        ..tail(0, &[(1, 1)])
    };
    let lost = Payload::Op(Op::Delete { key: "k".into() });
    let entry = Entry {
        id: id(1, 1),
        payload: lost.clone(),
    };
    first.tail.as_mut().unwrap().entries = vec![entry].into();
    recovery.push(first).unwrap();
    recovery.push(installed(&[(2, 3)])).unwrap();
    assert_eq!(recovery.staged().map(Snapshot::last), Some(id(2, 3)));
    assert_eq!(*recovery.quarantined(), [(id(1, 1), lost)].into());
}

/// Epochs are counted up, so a later one could overflow.
#[test]
fn a_replica_in_the_last_epoch_refuses_a_later_one() {
    let last = Record {
        hard: Some(hard(Epoch::LIMIT.0)),
        ..Record::default()
    };
    let node = recovered([last], id(1, 1)).unwrap();
    let is_valid = |epoch| node.validate(NodeId(1), &Message::Vote { epoch }).is_ok();
    assert!(is_valid(Epoch::LIMIT) && !is_valid(Epoch::LIMIT.next()));
}

#[test]
fn damaged_records_are_refused() {
    let gap = |last, after| RecoverError::Gap {
        last,
        after: Index(after),
    };
    let broken = |compacted| RecoverError::BrokenBase {
        last: id(1, 2),
        compacted,
    };
    let back = Record {
        hard: Some(hard(1)),
        ..Record::default()
    };
    for (what, records, error) in [
        (
            "a gap before the record",
            vec![tail(3, &[(2, 4)])],
            gap(id(1, 2), 3),
        ),
        (
            "a gap inside the record",
            vec![tail(2, &[(2, 3), (2, 5)])],
            gap(id(2, 3), 4),
        ),
        ("an earlier epoch", vec![back], RecoverError::EpochOrder(hard(1))),
        (
            "an entry of a later epoch",
            vec![tail(2, &[(3, 3)])],
            RecoverError::EpochOrder(hard(2)),
        ),
        (
            "entries whose epochs decrease",
            vec![tail(2, &[(2, 3), (1, 4)])],
            RecoverError::EpochOrder(hard(2)),
        ),
        (
            "compaction beyond the log",
            vec![compacted(&[(1, 3)])],
            broken(id(1, 3)),
        ),
        (
            "compaction of another log",
            vec![compacted(&[(2, 2)])],
            broken(id(2, 2)),
        ),
        (
            "a tail in the dropped part",
            vec![compacted(&[(1, 2)]), tail(1, &[(2, 2)])],
            gap(id(1, 2), 1),
        ),
        (
            "a snapshot of a later epoch",
            vec![installed(&[(3, 4)])],
            RecoverError::EpochOrder(hard(2)),
        ),
        (
            "a snapshot without new entries",
            vec![installed(&[(1, 2)]), installed(&[(1, 2)])],
            broken(id(1, 2)),
        ),
    ] {
        assert_eq!(recovered(records, EntryId::ZERO), Err(error), "{what}");
    }
    let error = recovered([tail(3, &[(2, 4)])], EntryId::ZERO).unwrap_err();
    assert_eq!(
        error.to_string(),
        "a record continues after index 3, but the log ends at e1:2"
    );
}

#[test]
fn a_store_ahead_of_the_log_is_refused() {
    for applied in [id(1, 3), id(2, 2)] {
        let last = id(1, 2);
        assert_eq!(
            recovered([], applied),
            Err(RecoverError::StoreAhead { applied, last })
        );
    }
}

#[test]
fn a_store_needs_the_dropped_entries_or_a_snapshot_of_them() {
    let (applied, compacted_to) = (id(1, 1), id(1, 2));
    let behind = RecoverError::StoreBehind {
        applied,
        compacted: compacted_to,
    };
    assert_eq!(recovered([compacted(&[(1, 2)])], applied), Err(behind));
    let node = recovered([compacted(&[(1, 2)])], compacted_to).unwrap();
    assert_eq!(node.log().epoch_at(Index(1)), Some(Epoch(1)));

    let node = recovered([installed(&[(1, 2), (2, 4)])], applied).unwrap();
    assert_eq!((node.applied(), node.store().clock_ms()), (id(2, 4), 7));
    assert_eq!((node.durable(), node.commit()), (Index(4), Index(4)));

    // Once the store had more than the snapshot, the snapshot does not make up for a store that has gone back.
    let records = [
        installed(&[(1, 2), (2, 4)]),
        tail(4, &[(2, 5)]),
        compacted(&[(1, 2), (2, 5)]),
    ];
    let compacted = id(2, 5);
    let behind = RecoverError::StoreBehind { applied, compacted };
    assert_eq!(recovered(records, applied), Err(behind));
}

/// The disk of a former learner may have gone back to before its promotion. A replica that asks its peers
/// finds out, and gets another promotion.
#[test]
fn an_applied_promotion_counts_unless_the_replica_asks_its_peers() {
    let rebuild_id = 7;
    let learner = Membership::Learner { rebuild_id };
    let promotion = Entry {
        id: id(1, 1),
        payload: Payload::Promote { rebuild_id },
    };
    let append = Record {
        hard: Some(HardState {
            membership: learner,
            ..hard(1)
        }),
        tail: Some(Tail {
            after: Index::ZERO,
            entries: vec![promotion].into(),
        }),
        ..Record::default()
    };
    for (recall_attempts, expected) in [(0, Membership::Rebuilt { rebuild_id }), (1, learner)] {
        let limits = Limits {
            recall_attempts,
            ..Limits::default()
        };
        let config = Config::new(NodeId(0), [NodeId(0), NodeId(1), NodeId(2)], limits);
        let store = MemStore::new(id(1, 1), StoreData::default(), Vec::new());
        let records = [rebuild(rebuild_id), append.clone()];
        let node = recover(config, records, MemLog::default(), store, &mut Vec::new()).unwrap();
        assert_eq!(node.membership(), expected);
    }
}

#[test]
fn with_the_limits_of_a_server_a_replica_does_not_trust_an_empty_disk() {
    let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId), Limits::of_server());
    let node = recover(
        config,
        [],
        MemLog::default(),
        MemStore::default(),
        &mut Vec::new(),
    )
    .unwrap();
    assert!(node.is_new());
}
