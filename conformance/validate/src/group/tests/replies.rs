//! Replies that contradict what the replicas have.

use super::*;
use crate::properties::Property::{self, *};
use katakv_core::{AckLevel, Bytes, Fate, LostRange, Outcome, Reply, ScanPage};

/// Four entries are committed. The fifth is on two disks, and those after it are on one. A failover has truncated
/// e2:3, but n2 does not know it yet.
fn disks() -> [Disk; REPLICAS] {
    let leader = Disk::new(3, &[1, 1, 3, 3, 3, 3, 3, 3], 4);
    let follower = Disk {
        compacted: 2,
        ..Disk::new(3, &[1, 1, 3, 3, 3], 2)
    };
    [leader, follower, Disk::new(2, &[1, 1, 2], 2)]
}

fn partition() -> Group {
    started(disks().each_ref())
}

/// Which property the reply of a replica breaks.
fn broken(group: &mut Group, node: u8, asked: RequestSummary, reply: &Reply) -> Option<Property> {
    let (replicas, properties) = (&group.replicas, &mut group.properties);
    let replica = replicas.get(NodeId(node)).unwrap();
    let replied = properties.check_reply(replica, replicas, asked, reply);
    replied.err().map(|broken| broken.property)
}

/// Each reply is that of n0 in the same partition.
fn assert_broken<const N: usize>(cases: [(RequestSummary, Reply, Option<Property>); N]) {
    for (asked, reply, expected) in cases {
        let found = broken(&mut partition(), 0, asked, &reply);
        assert_eq!(found, expected, "{asked:?}: {reply}");
    }
}

fn write_at(level: AckLevel) -> RequestSummary {
    RequestSummary::Write {
        level,
        write_id: None,
        after: None,
    }
}

fn written(at: &str) -> Reply {
    changed(at, Outcome::Done)
}

fn changed(at: &str, outcome: Outcome) -> Reply {
    let (at, copies) = (id(at), 2);
    Reply::Written { at, copies, outcome }
}

fn value(at: &str) -> Reply {
    Reply::Value {
        value: None,
        version: None,
        expires_ms: None,
        at: id(at),
    }
}

fn lost(at: &str) -> Reply {
    let EntryId { epoch, index } = id(at);
    Reply::Lost(LostRange {
        epoch,
        first: index,
        last: index,
    })
}

#[test]
fn a_write_is_acknowledged_that_has_not_reached_its_level() {
    let [leader, quorum, all] = [AckLevel::Leader, AckLevel::Quorum, AckLevel::All].map(write_at);
    assert_broken([
        (quorum, written("e3:3"), None),
        (quorum, written("e3:5"), Some(QuorumAcksDurable)),
        (quorum, written("e2:3"), Some(QuorumAcksDurable)),
        (all, written("e1:2"), None),
        (all, written("e3:3"), Some(QuorumAcksDurable)),
        (leader, written("e3:6"), None),
        (leader, written("e3:9"), Some(LeaderAcksDurable)),
    ]);
    let [leader, quorum, all] =
        [AckLevel::Leader, AckLevel::Quorum, AckLevel::All].map(RequestSummary::AwaitLevel);
    assert_broken([
        (quorum, written("e3:3"), None),
        (quorum, written("e3:5"), Some(LevelStatusCorrect)),
        (all, written("e1:2"), None),
        (all, written("e3:3"), Some(LevelStatusCorrect)),
        (leader, written("e3:6"), None),
        (leader, written("e2:3"), Some(LevelStatusCorrect)),
    ]);
}

/// The leader's disk may be behind, but not that of everybody.
#[test]
fn a_write_is_acknowledged_that_only_the_memory_of_the_leader_has() {
    let (long, short) = (Disk::new(1, &[1, 1, 1], 2), Disk::new(1, &[1, 1], 2));
    for (others, expected) in [
        ([&long, &long], None),
        ([&long, &short], Some(LeaderAcksDurable)),
        ([&short, &short], Some(LeaderAcksDurable)),
    ] {
        let mut group = started([&short, others[0], others[1]]);
        let message = Message::Append {
            epoch: Epoch(1),
            prev: id("e1:2"),
            commit: Index(2),
            entries: vec![entry(id("e1:3"))].into(),
            durable: Index::ZERO,
        };
        let from = NodeId(1);
        let input = Input::Receive { from, message };
        group.replay_input(NodeId(0), None, input).unwrap();
        let found = broken(&mut group, 0, write_at(AckLevel::Leader), &written("e1:3"));
        assert_eq!(found, expected);
        let asked = RequestSummary::AwaitLevel(AckLevel::Leader);
        let found = broken(&mut group, 0, asked, &written("e1:3"));
        assert_eq!(found, Some(LevelStatusCorrect), "its own disk is meant");
    }
}

/// A rebuilt replica has no copy that counts. Until it is a voter again, two of three are all.
#[test]
fn a_copy_of_a_learner_is_counted() {
    let long = Disk::new(1, &[1, 1, 1], 3);
    let learner = long.clone().with(Membership::Learner { rebuild_id: 7 });
    for (follower, expected) in [
        (&long, None),
        (&Disk::new(1, &[1, 1], 2), Some(QuorumAcksDurable)),
    ] {
        let mut group = started([&long, follower, &learner]);
        let found = broken(&mut group, 0, write_at(AckLevel::All), &written("e1:3"));
        assert_eq!(found, expected);
    }
}

/// One entry may wait for a second copy. Those of earlier leaders and those on two disks do not count.
#[test]
fn too_many_writes_are_acknowledged_that_a_failover_would_take() {
    let mut disks = disks();
    disks[0].limits.leader_acks_max = 1;
    let mut group = started(disks.each_ref());
    for (node, at, expected) in [
        (2, "e2:3", None),
        (0, "e3:5", None),
        (0, "e3:6", None),
        (0, "e3:7", Some(LeaderAcksBounded)),
    ] {
        let found = broken(&mut group, node, write_at(AckLevel::Leader), &written(at));
        assert_eq!(found, expected, "{at}");
    }
}

#[test]
fn a_client_gets_another_result_than_its_write_has() {
    let version = Some(id("e3:3"));
    let conflict = Outcome::Conflict {
        condition: 0,
        version,
    };
    let [leader, quorum, all] = [AckLevel::Leader, AckLevel::Quorum, AckLevel::All].map(write_at);
    assert_broken([
        // It changed nothing, so it needs no copies.
        (all, changed("e3:4", conflict), None),
        (quorum, written("e3:4"), Some(TransactionOutcomesFinal)),
        (quorum, changed("e3:3", conflict), Some(TransactionOutcomesFinal)),
        // An increment that is not committed has no result yet.
        (
            leader,
            changed("e3:8", Outcome::Incremented { value: 1 }),
            Some(TransactionOutcomesFinal),
        ),
    ]);
}

#[test]
fn a_write_is_taken_for_the_repetition_of_another_one() {
    let once = |level, seq| RequestSummary::Write {
        level,
        write_id: Some((id("e1:1"), seq)),
        after: None,
    };
    let (leader, quorum) = (AckLevel::Leader, AckLevel::Quorum);
    let nothing = Outcome::NotANumber { op: 0 };
    assert_broken([
        (once(quorum, 1), written("e1:2"), None),
        (once(quorum, 2), written("e1:2"), Some(NoFalseDuplicate)),
        (once(quorum, 1), written("e3:3"), Some(NoFalseDuplicate)),
        (once(leader, 2), written("e3:7"), None),
        (once(leader, 1), written("e3:7"), Some(NoFalseDuplicate)),
        // The write is there, but this is not its id.
        (once(leader, 2), changed("e2:7", nothing), Some(NoFalseDuplicate)),
    ]);
    // The log of n1 has dropped the entry, and the committed history still knows it.
    let found = broken(&mut partition(), 1, once(quorum, 1), &written("e1:2"));
    assert_eq!(found, None);
}

#[test]
fn a_session_misses_what_it_has_seen() {
    let session = |seen| RequestSummary::Session(id(seen));
    let page = |at| Reply::Page {
        page: ScanPage::default(),
        at: id(at),
    };
    let level = RequestSummary::AwaitLevel(AckLevel::All);
    assert_broken([
        (session("e0:0"), value("e0:0"), None),
        (session("e1:2"), value("e3:3"), None),
        (session("e3:3"), page("e3:3"), None),
        (session("e3:3"), value("e1:2"), Some(ReadYourWrites)),
        (session("e3:3"), page("e1:2"), Some(ReadYourWrites)),
        // It is lost, and the client must hear of it.
        (session("e2:3"), value("e3:4"), Some(ReadYourWrites)),
        (session("e2:3"), lost("e2:3"), None),
        (session("e3:3"), lost("e3:3"), Some(NoSilentLoss)),
        (level, lost("e2:3"), None),
        (level, lost("e3:3"), Some(LevelStatusCorrect)),
    ]);
}

#[test]
fn a_client_hears_of_another_fate_than_its_write_has() {
    let fate = |at, fate| Reply::Fate {
        at: id(at),
        fate,
        lost: None,
    };
    let wrong = Some(ReportedFatesCorrect);
    assert_broken([
        (RequestSummary::Other, fate("e0:0", Fate::Committed), None),
        (RequestSummary::Other, fate("e3:4", Fate::Committed), None),
        (RequestSummary::Other, fate("e3:5", Fate::Committed), wrong),
        (RequestSummary::Other, fate("e2:3", Fate::Truncated), None),
        (RequestSummary::Other, fate("e3:4", Fate::Truncated), wrong),
        (RequestSummary::Other, fate("e3:5", Fate::Unknown), None),
    ]);
}

/// A write at e3:3 has ended. What begins now comes after it.
#[test]
fn an_operation_has_a_place_before_one_that_had_ended() {
    let key = || Bytes::from("k");
    let op = || Op::Delete { key: key() };
    let level = AckLevel::Quorum;
    let read = RequestBody::LinearizableRead { key: key() };
    let write_again = RequestBody::Idempotent {
        write: write(1),
        level,
    };
    let transact = RequestBody::Transact {
        transaction: op().into(),
        level,
    };
    let blind = RequestBody::Write { op: op(), level };
    for (body, reply, expected) in [
        (&read, value("e3:3"), None),
        (&read, value("e1:2"), Some(Linearizable)),
        (&blind, written("e3:3"), Some(Linearizable)),
        (&transact, written("e3:3"), Some(Linearizable)),
        (&RequestBody::Register, written("e3:3"), Some(Linearizable)),
        // Its first attempt came before.
        (&write_again, written("e1:2"), None),
        (&write_again, written("e3:3"), Some(NoFalseDuplicate)),
    ] {
        let mut group = partition();
        assert_eq!(broken(&mut group, 0, write_at(level), &written("e3:3")), None);
        let asked = group.classify_request(NodeId(0), body);
        assert_eq!(broken(&mut group, 0, asked, &reply), expected, "{body}: {reply}");
    }
}

/// n2 is in a later epoch, and did not take a step yet in which its log would be compared.
#[test]
fn a_deposed_leader_acknowledges_what_its_successor_lacks() {
    let deposed = Disk::new(3, &[1, 1, 3], 3);
    for (successor, expected) in [
        (Disk::new(4, &[1, 1, 4], 3), Some(DeposedNeverAcknowledges)),
        (Disk::new(4, &[1, 1, 4], 2), None),
        (Disk::new(4, &[1, 1, 3, 4], 4), None),
    ] {
        let mut group = started([&deposed, &deposed, &successor]);
        let found = broken(&mut group, 0, write_at(AckLevel::Quorum), &written("e3:3"));
        assert_eq!(found, expected, "{:?}", successor.log);
    }
}
