//! How a session advances, and that it never drops a write that may be lost.

use super::*;
use katakv_core::{Epoch, Index};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

const P: Partition = Partition(4);

fn id(epoch: u64, index: u64) -> EntryId {
    EntryId::new(Epoch(epoch), Index(index))
}

fn lost(epoch: u64, first: u64, last: u64) -> LostRange {
    LostRange {
        epoch: Epoch(epoch),
        first: Index(first),
        last: Index(last),
    }
}

#[test]
fn reads_only_move_the_session_forward() {
    let mut session = Session::default();
    for (at, seen) in [
        (id(1, 5), id(1, 5)),
        (id(1, 3), id(1, 5)),
        (id(2, 6), id(2, 6)),
        (id(1, 9), id(2, 6)),
    ] {
        session.record_read(P, at);
        assert_eq!((session.seen(P), session.in_doubt(P)), (seen, None));
    }
    assert_eq!(session.seen(Partition(5)), EntryId::ZERO);
}

#[test]
fn a_write_of_another_epoch_leaves_the_lower_position_in_doubt() {
    let mut session = Session::default();
    for (at, expected) in [
        (id(1, 5), (id(1, 5), None)),
        (id(1, 7), (id(1, 7), None)),
        (id(1, 6), (id(1, 7), None)),
        (id(2, 8), (id(2, 8), Some(id(1, 7)))),
    ] {
        session.record_write(P, at);
        assert_eq!((session.seen(P), session.in_doubt(P)), expected);
    }
    session.resolve_in_doubt(P);
    assert_eq!((session.seen(P), session.in_doubt(P)), (id(2, 8), None));
    // A deposed leader that does not know it yet can still acknowledge writes.
    session.record_write(P, id(1, 9));
    assert_eq!((session.seen(P), session.in_doubt(P)), (id(2, 8), Some(id(1, 9))));
}

#[test]
fn forgetting_goes_back_to_what_survived() {
    let mut session = Session::default();
    session.record_read(P, id(1, 5));
    for (range, seen) in [(lost(1, 4, 5), id(1, 3)), (lost(1, 1, 3), EntryId::ZERO)] {
        session.forget(P, &range);
        assert_eq!(session.seen(P), seen);
    }
    // With two epochs, the other one stays.
    for (range, seen) in [(lost(1, 1, 5), id(2, 6)), (lost(2, 1, 6), id(1, 5))] {
        let mut session = Session::default();
        session.record_write(P, id(1, 5));
        session.record_write(P, id(2, 6));
        session.forget(P, &range);
        assert_eq!((session.seen(P), session.in_doubt(P)), (seen, None));
    }
}

#[test]
fn a_session_belongs_to_one_cluster() {
    let mut session = Session::default();
    session.bind_cluster(ClusterId(1)).unwrap();
    session.bind_cluster(ClusterId(1)).unwrap();
    assert!(session.bind_cluster(ClusterId(2)).is_err());
    assert_eq!(session.cluster(), Some(ClusterId(1)));
    let mut fresh = Session::default();
    fresh.take_over(P, &session);
    assert_eq!(fresh.cluster(), Some(ClusterId(1)));
}

/// Until a read has shown that a write is committed, the session has a position of the same epoch that
/// includes it. A read under that position either includes the write or reports it as LOST.
#[test]
fn an_acknowledged_write_stays_in_the_session_until_it_is_resolved() {
    let mut rng = StdRng::seed_from_u64(7);
    for _ in 0..200 {
        let mut session = Session::default();
        let mut unresolved: Vec<EntryId> = Vec::new();
        for _ in 0..20 {
            if session.in_doubt(P).is_some() {
                // What a client does before it writes. The answer shows that the lower position is committed.
                session.resolve_in_doubt(P);
                unresolved.retain(|at| at.epoch == session.seen(P).epoch);
            }
            let at = id(rng.random_range(1..4), rng.random_range(1..10));
            session.record_write(P, at);
            unresolved.push(at);
            let positions = [Some(session.seen(P)), session.in_doubt(P)];
            for at in &unresolved {
                let covers = |position: &EntryId| position.epoch == at.epoch && position.index >= at.index;
                assert!(
                    positions.iter().flatten().any(covers),
                    "{at} is dropped: {session}"
                );
            }
        }
    }
}
