//! Gaps in a recording, and its end.

use super::*;
use katakv_core::{Snapshot, SnapshotData};

/// By induction, logs that have an entry in common also have the entries before it in common.
#[test]
fn an_entry_follows_another_one_than_elsewhere() {
    let mut group = Group::default();
    let log = |epochs| Disk::new(3, epochs, 0);
    group.restart(&log(&[1, 1, 3]).recorded(0), false).unwrap();
    group.restart(&log(&[1, 1, 3]).recorded(1), false).unwrap();
    let error = group.restart(&log(&[1, 2, 3]).recorded(2), false).unwrap_err();
    let text = error.to_string();
    assert!(
        text.contains("log matching does not hold: e3:3 has other content"),
        "{text}"
    );
}

/// Its events may be replayed later than it really acted. So its reads are not compared with what had ended by then.
#[test]
fn a_replica_that_hears_from_a_gap_may_be_late() {
    let disk = Disk::new(3, &[1, 1], 2);
    let mut group = started([&disk; REPLICAS]);
    let mut leader = disk.replayed(2);
    lead(&mut leader);
    let epoch = leader.epoch();
    group.replicas.replicas[NodeId(2)].as_mut().unwrap().node = leader;
    report_commit(&mut group, 2);
    let read = RequestBody::LinearizableRead { key: "k".into() };
    let is_compared = |group: &Group, node| match group.classify_request(NodeId(node), &read) {
        RequestSummary::Linearizable { after } => after.is_some(),
        other => panic!("{other:?}"),
    };
    assert!(is_compared(&group, 0));
    group.mark_incomplete(NodeId(1), NodeId(0), true);
    assert_eq!(MEMBERS.map(|id| group.replicas.incomplete[id]), [false; REPLICAS]);
    group.mark_incomplete(NodeId(1), NodeId(0), false);
    assert_eq!(
        MEMBERS.map(|id| group.replicas.incomplete[id]),
        [false, true, false]
    );
    assert!(!is_compared(&group, 0) && is_compared(&group, 1));
    // No leader so far was in a later epoch than this one.
    let message = Message::Vote { epoch: epoch.next() };
    let from = NodeId(1);
    let input = Input::Receive { from, message };
    group.replay_input(NodeId(0), None, input).unwrap();
    assert!(is_compared(&group, 0));
}

/// The store of n1 has lost everything, and its log has dropped it. That shows if it claims to have applied as much as
/// anybody.
#[test]
fn a_store_holds_something_else_than_the_entries_say() {
    let disk = Disk::new(1, &[1, 1, 1], 3);
    for (applied, is_rejected) in [(3, true), (2, false)] {
        let empty = Disk {
            applied,
            compacted: applied,
            ..disk.clone()
        };
        let mut group = started([&disk, &empty, &disk]);
        assert!(group.finish(NodeId(0)).is_ok());
        let found = group.finish(NodeId(1)).map_err(|error| error.to_string());
        let is_it = |error: String| error.starts_with("applied as specified does not hold");
        assert_eq!(found.is_err_and(is_it), is_rejected, "applied {applied}");
    }
}

/// Otherwise the replica would not be followed any further if the snapshot's content is in a gap.
#[test]
fn a_replica_installs_only_a_snapshot_of_its_leader_that_it_lacks() {
    let (replica, _) = ReplayedReplica::start_replay(&Disk::new(3, &[1, 1], 2).recorded(0)).unwrap();
    for (epoch, entries, is_installed) in [(3, 3, true), (3, 2, false), (2, 3, false)] {
        let leader = Disk::new(3, &[1; 3], 0).recorded(1);
        let snapshot = Snapshot {
            epoch_history: leader.log().epoch_history(Index(entries)),
            state: SnapshotData::Stored(1),
        };
        let (from, epoch) = (NodeId(1), Epoch(epoch));
        let message = Message::Snapshot { epoch, snapshot };
        let input = Input::Receive { from, message };
        assert_eq!(
            replica.snapshot_to_install(&input).is_some(),
            is_installed,
            "{input:?}"
        );
    }
}

#[test]
fn a_replica_that_has_been_in_an_epoch_had_run_before_the_first_recorded_start() {
    let first = |epoch| {
        ReplayedReplica::start_replay(&Disk::new(epoch, &[], 0).recorded(0))
            .unwrap()
            .1
    };
    assert_eq!([0, 1].map(first), [Restart::New, Restart::FirstRecorded]);
}

/// Nothing else is wrong yet: nobody has crashed, and nobody is elected.
#[test]
fn a_vote_that_leaves_before_its_record_is_synced_leaves_the_proved_protocol() {
    struct HoldsNothing;
    impl katakv_core::Rules for HoldsNothing {
        fn waits_for_sync(&self, _: &Message) -> bool {
            false
        }
    }
    let asked = |rules| {
        let mut disk = Disk::new(1, &[1], 0);
        disk.limits.recall_attempts = 0;
        let mut group = started([&disk; REPLICAS]);
        group.replica(NodeId(0)).unwrap().rules = rules;
        let (from, epoch, last) = (NodeId(1), Epoch(2), id("e1:1"));
        let message = Message::RequestVote { epoch, last };
        group.replay_input(NodeId(0), None, Input::Receive { from, message })
    };
    asked(&Correct).unwrap();
    let error = asked(&HoldsNothing).unwrap_err().to_string();
    assert!(
        error.starts_with("steps refine the proved protocol does not hold: n0 gives its vote to n1."),
        "{error}"
    );
}

#[test]
fn a_restart_is_checked_against_the_proved_protocol_unless_the_disk_may_have_gone_back() {
    let checked = |may_be_restored| {
        let disk = Disk::new(1, &[1], 0);
        let mut group = started([&disk; REPLICAS]);
        group.replicas.restored[NodeId(0)] = may_be_restored;
        group.process_ended(NodeId(0), may_be_restored);
        group.restart(&disk.recorded(0), false).unwrap();
        group.properties.times_checked()[crate::properties::Property::Refinement as usize]
    };
    assert_eq!(checked(false), checked(true) + 1);
}
