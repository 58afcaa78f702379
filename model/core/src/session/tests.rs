use super::*;
use crate::{EntryId, Epoch, Fate, Index, LostRange, Payload, Refusal, Reply, RequestBody};

fn id(epoch: u64, index: u64) -> EntryId {
    EntryId::new(Epoch(epoch), Index(index))
}

fn after_writes(writes: &[EntryId]) -> Token {
    let mut token = Token::default();
    writes.iter().for_each(|at| token.record_write(*at));
    token
}

fn value(at: EntryId) -> Reply {
    Reply::Value {
        value: None,
        version: None,
        expires_ms: None,
        at,
    }
}

fn lost(epoch: u64, first: u64, last: u64) -> LostRange {
    LostRange {
        epoch: Epoch(epoch),
        first: Index(first),
        last: Index(last),
    }
}

#[test]
fn writes_and_merges_keep_the_highest_position_of_each_epoch() {
    let doubtful = Token::new(id(2, 6), Some(id(1, 5)));
    for (one, other, both) in [
        (EntryId::ZERO, EntryId::ZERO, Token::default()),
        (id(1, 5), id(1, 7), Token::new(id(1, 7), None)),
        (id(1, 5), id(2, 6), doubtful),
        (id(2, 6), id(1, 5), doubtful),
    ] {
        assert_eq!(after_writes(&[one, other]), both);
        assert_eq!(after_writes(&[one]).merge(&after_writes(&[other])), Some(both));
    }
    assert_eq!(doubtful.merge(&after_writes(&[id(3, 7)])), None);
}

#[test]
fn forgetting_keeps_what_has_survived() {
    for (range, left) in [
        (lost(1, 5, 5), Token::new(id(2, 7), None)),
        (lost(2, 7, 7), Token::new(id(2, 6), Some(id(1, 5)))),
        (lost(2, 1, 7), Token::new(id(1, 5), None)),
    ] {
        let mut token = after_writes(&[id(1, 5), id(2, 7)]);
        token.forget(&range);
        assert_eq!(token, left, "{range}");
    }
}

#[test]
fn the_leaders_answer_is_enough_only_later_in_the_same_epoch() {
    for (writes, next) in [
        (&[][..], Next::Return),
        (&[id(2, 6)], Next::Return),
        (&[id(2, 7)], Next::Request),
        (&[id(1, 5)], Next::Request),
        (&[id(1, 5), id(2, 6)], Next::Request),
    ] {
        let mut token = after_writes(writes);
        assert_eq!(Read::leader_first().receive(&mut token, &value(id(2, 6))), next);
    }
}

#[test]
fn a_read_resolves_the_doubt_and_returns_the_newer_answer() {
    for (reply, next, newest) in [
        (value(id(2, 7)), Next::ReturnFirst, id(2, 8)),
        (value(id(2, 9)), Next::Return, id(2, 9)),
        (value(id(1, 9)), Next::Invalid, id(2, 6)),
        (Reply::Lost(lost(2, 6, 6)), Next::Lost(lost(2, 6, 6)), id(2, 6)),
    ] {
        let mut token = after_writes(&[id(1, 5), id(2, 6)]);
        let mut read = Read::leader_first();
        for (answered_at, carried_next) in [(id(2, 8), id(1, 5)), (id(1, 5), id(2, 6))] {
            assert_eq!(read.receive(&mut token, &value(answered_at)), Next::Request);
            assert_eq!(read.request(&token, "k".into()).seen(), Some(carried_next));
        }
        assert_eq!(read.receive(&mut token, &reply), next);
        assert_eq!(token, Token::new(newest, None));
    }
}

#[test]
fn a_reply_is_final_unless_another_replica_may_know_more() {
    let at = id(1, 5);
    let read = Read::session().request(&after_writes(&[at]), "k".into());
    assert!(is_final(&read, &value(at)) && is_final(&read, &Reply::Lost(lost(1, 5, 5))));
    assert!(answers(&read, &Refusal::Busy.into()));
    for reply in [value(id(1, 4)), Refusal::Busy.into(), Reply::Unknown { at }] {
        assert!(!is_final(&read, &reply), "{reply}");
    }
    assert!(is_final(&RequestBody::Register, &Reply::Unknown { at }));
    let ends = |fate, lost| is_final(&RequestBody::Fate { at }, &Reply::Fate { at, fate, lost });
    assert!(ends(Fate::Committed, None) && ends(Fate::Truncated, Some(Payload::Barrier)));
    assert!(!ends(Fate::Unknown, None) && !ends(Fate::Truncated, None));
}
