//! Steps that no correct replica takes.

use super::*;
use crate::properties::Property::{self, *};
use katakv_core::{
    AckLevel, Base, Effect, EpochHistory, Outcome, Reply, Request, Snapshot, SnapshotData, Tail,
};

/// Which property a replica breaks that takes the input, has these effects, and is then `after`.
pub(super) fn broken(
    group: &mut Group,
    after: ModelNode,
    input: &Input,
    effects: &[Effect],
) -> Option<Property> {
    let id = after.id();
    let replica = group.replicas.replicas[id].as_mut().unwrap();
    let before = BeforeStep::of(&replica.node, input);
    replica.node = after;
    let (replicas, properties) = (&group.replicas, &mut group.properties);
    let step = StepTaken {
        before,
        node: &replicas.get(id).unwrap().node,
        effects,
        replicas,
    };
    properties.check_step(&step).err().map(|broken| broken.property)
}

const NOTHING: Input = Input::Resume;

fn send(message: Message) -> Effect {
    let to = NodeId(1);
    Effect::Send { to, message }
}

fn append_after(after: u64, new: &str) -> Effect {
    Effect::Persist(Record {
        tail: Some(Tail {
            after: Index(after),
            entries: vec![entry(id(new))].into(),
        }),
        ..Record::default()
    })
}

#[test]
fn a_follower_does_more_than_answer_its_clients() {
    let follower = Disk::new(1, &[1, 1], 2);
    let input = Input::Requests(vec![Request {
        id: RequestId(1),
        body: RequestBody::Register,
    }]);
    let reply = || Effect::Reply {
        request: RequestId(1),
        reply: Reply::ClientExpired,
    };
    let timer = || Effect::Arm(Timer::Election);
    for (effects, expected) in [
        (vec![reply()], None),
        (vec![], Some(RefusalsChangeNothing)),
        (vec![timer()], Some(RefusalsChangeNothing)),
        (vec![reply(), timer()], Some(RefusalsChangeNothing)),
        (vec![reply(), reply()], Some(RefusalsChangeNothing)),
    ] {
        let mut group = started([&follower; REPLICAS]);
        let found = broken(&mut group, follower.replayed(0), &input, &effects);
        assert_eq!(found, expected, "{effects:?}");
    }
}

/// It has five entries, and has applied the first two.
#[test]
fn a_stale_read_shows_another_state_or_hides_its_lag() {
    let voter = Disk::new(1, &[1, 1, 1, 1, 1], 2);
    let learner = voter.clone().with(Membership::Learner { rebuild_id: 7 });
    for (disk, at, lag, expected) in [
        (&voter, "e1:2", 3, None),
        (&voter, "e1:2", 4, None),
        (&voter, "e1:2", 2, Some(StaleReadsReportLag)),
        (&voter, "e1:1", 4, Some(StaleReadsReportLag)),
        (&voter, "e1:3", 3, Some(StaleReadsReportLag)),
        (&learner, "e1:2", 3, Some(StaleReadsReportLag)),
    ] {
        let reply = Reply::StaleValue {
            value: None,
            version: None,
            at: id(at),
            lag,
            leader: None,
        };
        let request = RequestId(1);
        let effects = [Effect::Reply { request, reply }];
        let mut group = started([disk, &voter, &voter]);
        let found = broken(&mut group, disk.replayed(0), &NOTHING, &effects);
        assert_eq!(found, expected, "{effects:?}");
    }
}

/// It counts again when the entry is committed that names its rebuild, whatever it says about itself.
#[test]
fn a_learner_promises_something() {
    let epoch = Epoch(1);
    let messages = [
        (Message::Vote { epoch }, Some(LearnerNeverVotes)),
        (Message::PreVoted { epoch }, Some(LearnerNeverVotes)),
        (
            Message::Appended {
                epoch,
                matched: Index(1),
            },
            Some(LearnerNeverCounted),
        ),
        (Message::Confirmed { epoch, round: 1 }, Some(LearnerNeverCounted)),
        (Message::Restarted { epoch }, None),
    ];
    let log = [1; 9];
    let rebuilt = Membership::Rebuilt { rebuild_id: 7 };
    for (rebuild_id, committed, is_voter) in [(7, 8, false), (7, 9, true), (6, 9, false)] {
        let learner = Disk::new(1, &log, 2).with(Membership::Learner { rebuild_id });
        for (message, expected) in messages.clone() {
            let mut group = started([&learner; REPLICAS]);
            let after = Disk::new(1, &log, committed).with(rebuilt).replayed(0);
            let found = broken(&mut group, after, &NOTHING, &[send(message)]);
            let expected = expected.filter(|_| !is_voter);
            assert_eq!(found, expected, "rebuild {rebuild_id}, committed {committed}");
        }
    }
}

#[test]
fn a_learner_campaigns() {
    let voter = Disk::new(1, &[1, 1], 2);
    let learner = voter.clone().with(Membership::Learner { rebuild_id: 7 });
    for (before, expected) in [(&voter, None), (&learner, Some(LearnerNeverCampaigns))] {
        let mut group = started([before, &voter, &voter]);
        let mut after = voter.replayed(0);
        let timeout = Input::Timeout(Timer::Election);
        step(&Correct, &mut after, timeout.clone(), &mut Vec::new());
        assert_eq!(broken(&mut group, after, &timeout, &[]), expected);
    }
}

/// Only the entry that names its newest rebuild makes it a voter, and no restart does.
#[test]
fn a_learner_forgets_that_it_is_one() {
    let vote = || [send(Message::Vote { epoch: Epoch(1) })];
    let rebuilt = Membership::Rebuilt { rebuild_id: 7 };
    let learner = |rebuild_id| Disk::new(1, &[1; 9], 2).with(Membership::Learner { rebuild_id });
    let mut group = started([&learner(7), &learner(7), &learner(7)]);
    let renamed = learner(8).replayed(0);
    assert_eq!(broken(&mut group, renamed, &NOTHING, &[]), None);
    let promoted = Disk::new(1, &[1; 9], 9).with(rebuilt).replayed(0);
    let found = broken(&mut group, promoted, &NOTHING, &vote());
    assert_eq!(found, Some(LearnerNeverVotes));

    for (must_trust, expected) in [(false, Some(LearnerNeverVotes)), (true, None)] {
        let mut group = started([&learner(7), &learner(7), &learner(7)]);
        let voter = Disk::new(1, &[1; 9], 2).with(rebuilt).replayed(0);
        group.properties.restarted(&voter, must_trust, false).unwrap();
        assert_eq!(broken(&mut group, voter, &NOTHING, &vote()), expected);
    }
}

#[test]
fn a_voter_becomes_a_learner_although_its_disk_is_whole() {
    let voter = Disk::new(1, &[1, 1], 2);
    let learner = voter.clone().with(Membership::Learner { rebuild_id: 7 });
    let mut group = started([&voter, &voter, &learner]);
    let still_one = learner.replayed(2);
    assert_eq!(broken(&mut group, still_one, &NOTHING, &[]), None);
    let found = broken(&mut group, learner.replayed(0), &NOTHING, &[]);
    assert_eq!(found, Some(NoNeedlessRebuild));
}

/// A leader of e4 replaces `e3:3` by `e2:3`, and its barrier comes in a later append.
#[test]
fn a_restart_after_entries_were_replaced_by_older_ones_is_a_reason_to_become_a_learner_only_up_to_0_3_0() {
    let [before, older, later] = [&[1, 1, 3][..], &[1, 1, 2], &[1, 1, 2, 4]].map(|log| Disk::new(4, log, 2));
    let rebuilt = older.clone().with(Membership::Learner { rebuild_id: 7 });
    for (version, replaced, restarts, expected) in [
        (10, &older, &[&older][..], None),
        (11, &older, &[&older], Some(NoNeedlessRebuild)),
        (10, &older, &[], Some(NoNeedlessRebuild)),
        (10, &before, &[&older], Some(NoNeedlessRebuild)),
        (10, &older, &[&older, &later], Some(NoNeedlessRebuild)),
        (10, &older, &[&rebuilt], Some(NoNeedlessRebuild)),
    ] {
        let mut group = started([&before; REPLICAS]);
        group.replicas.replicas[NodeId(0)].as_mut().unwrap().rules = crate::replica::rules_of(version);
        assert_eq!(broken(&mut group, replaced.replayed(0), &NOTHING, &[]), None);
        for disk in restarts {
            let restarted = disk.replayed(0);
            group.properties.restarted(&restarted, false, false).unwrap();
        }
        assert_eq!(broken(&mut group, rebuilt.replayed(0), &NOTHING, &[]), expected);
    }
}

/// The leader is n0 in e1. A target in a later epoch has another leader, and a learner does not campaign.
#[test]
fn a_transfer_target_lacks_entries() {
    let leader = Disk::new(1, &[1, 1, 1], 2);
    let behind = Disk::new(1, &[1, 1], 2);
    let learner = behind.clone().with(Membership::Learner { rebuild_id: 7 });
    let effects = [send(Message::TimeoutNow { epoch: Epoch(1) })];
    for (target, is_incomplete, expected) in [
        (&leader, false, None),
        (&behind, false, Some(TransferTargetCaughtUp)),
        (&behind, true, None),
        (&learner, false, None),
        (&Disk::new(2, &[1, 1], 2), false, None),
    ] {
        let mut group = started([&leader, target, &leader]);
        group.replicas.incomplete[NodeId(1)] = is_incomplete;
        let found = broken(&mut group, leader.replayed(0), &NOTHING, &effects);
        assert_eq!(found, expected, "{:?}, {is_incomplete}", target.hard);
    }
    let mut group = started([&leader, &behind, &leader]);
    group.replicas.restored[NodeId(1)] = true;
    assert_eq!(broken(&mut group, leader.replayed(0), &NOTHING, &effects), None);
}

#[test]
fn a_leader_leaves_while_a_client_waits_for_it() {
    let disk = Disk::new(1, &[1, 1], 2);
    let later = Disk::new(9, &[1, 1], 2);
    let mut leader = disk.replayed(0);
    lead(&mut leader);
    let (from, epoch) = (NodeId(1), leader.epoch());
    let matched = leader.log().last().index;
    let message = Message::Appended { epoch, matched };
    let input = Input::Receive { from, message };
    step(&Correct, &mut leader, input, &mut Vec::new());
    let mut busy = leader.clone();
    let body = RequestBody::Register;
    let id = RequestId(1);
    let request = Input::Requests(vec![Request { id, body }]);
    step(&Correct, &mut busy, request, &mut Vec::new());
    for (leader, expected) in [(leader, None), (busy, Some(TransferTargetCaughtUp))] {
        let mut group = started([&disk, &later, &disk]);
        let effects = [send(Message::TimeoutNow { epoch })];
        assert_eq!(broken(&mut group, leader, &NOTHING, &effects), expected);
    }
}

#[test]
fn a_replica_campaigns_for_a_leader_of_the_past() {
    let disk = |epoch| Disk::new(epoch, &[1, 1], 2);
    for (asked_in, after, expected) in [(3, 4, None), (2, 4, Some(OnlyALeaderTransfers)), (2, 3, None)] {
        let mut group = started([&disk(3), &disk(3), &disk(3)]);
        let (from, epoch) = (NodeId(1), Epoch(asked_in));
        let message = Message::TimeoutNow { epoch };
        let input = Input::Receive { from, message };
        let found = broken(&mut group, disk(after).replayed(0), &input, &[]);
        assert_eq!(found, expected, "asked in e{asked_in}, then in e{after}");
    }
}

/// n2 leads e4 with two entries. What others have committed until then must be among them.
#[test]
fn a_leader_lacks_a_committed_entry() {
    let (long, short) = (Disk::new(3, &[1, 1, 3], 2), Disk::new(3, &[1, 1], 2));
    let committed = |epoch, log| Disk::new(epoch, log, 3);
    for (before, is_incomplete, expected) in [
        (&long, false, None),
        (&committed(3, &[1, 1, 3]), false, Some(LeaderCompleteness)),
        (&committed(3, &[1, 1, 3]), true, None),
    ] {
        let mut group = started([before, &long, &short]);
        report_commit(&mut group, 2);
        group.replicas.incomplete[NodeId(2)] = is_incomplete;
        let mut leader = short.replayed(2);
        lead(&mut leader);
        assert_eq!(broken(&mut group, leader, &NOTHING, &[]), expected);
    }
    for (epoch, log, expected) in [
        (3, &[1, 1, 3], Some(LeaderCompleteness)),
        // A later leader has replaced n2.
        (5, &[1, 1, 5], None),
    ] {
        let mut group = started([&long, &long, &short]);
        let mut leader = short.replayed(2);
        lead(&mut leader);
        assert_eq!(broken(&mut group, leader, &NOTHING, &[]), None);
        let after = committed(epoch, log).replayed(0);
        assert_eq!(broken(&mut group, after, &NOTHING, &[]), expected);
    }
}

#[test]
fn two_replicas_commit_different_entries() {
    let disk = Disk::new(3, &[1, 1, 3], 3);
    for (node, log, expected) in [
        (1, &[1, 1, 3, 3][..], None),
        (1, &[1, 1, 2], Some(StateMachineSafety)),
        // An older epoch follows a newer one.
        (0, &[1, 1, 1, 1], Some(StateMachineSafety)),
    ] {
        let mut group = started([&disk; REPLICAS]);
        let after = Disk::new(3, log, log.len() as u64).replayed(node);
        assert_eq!(broken(&mut group, after, &NOTHING, &[]), expected, "{log:?}");
    }
}

/// Sessions ask for the epochs of entries that the log has dropped.
#[test]
fn a_compacted_log_has_other_epochs() {
    let disk = Disk::new(3, &[1, 1, 3, 3], 4);
    for (log, compacted, expected) in [
        (&[1, 1, 3, 3], 2, None),
        (&[1, 1, 3, 3], 4, None),
        (&[2, 2, 3, 3], 2, Some(CompactionKeepsEpochHistory)),
        (&[2, 2, 3, 3], 4, Some(CompactionKeepsEpochHistory)),
    ] {
        let mut group = started([&disk; REPLICAS]);
        let after = Disk {
            compacted,
            ..Disk::new(3, log, 4)
        };
        let found = broken(&mut group, after.replayed(0), &NOTHING, &[]);
        assert_eq!(found, expected, "{log:?} up to {compacted}");
    }
}

/// n0 has acknowledged e3:5 and e3:6 at level leader. Then a leader of e4 removes them.
#[test]
fn an_acknowledged_write_is_neither_in_the_log_nor_in_quarantine() {
    let before = Disk::new(3, &[1, 1, 3, 3, 3, 3], 4);
    let acknowledged = || {
        let mut group = started([&before; REPLICAS]);
        let (replicas, properties) = (&group.replicas, &mut group.properties);
        for at in ["e3:5", "e3:6"].map(id) {
            let asked = RequestSummary::Write {
                level: AckLevel::Leader,
                write_id: None,
                after: None,
            };
            let (copies, outcome) = (1, Outcome::Done);
            let reply = Reply::Written { at, copies, outcome };
            let replica = replicas.get(NodeId(0)).unwrap();
            properties.check_reply(replica, replicas, asked, &reply).unwrap();
        }
        group
    };
    let truncated = |quarantine: &[&str]| Disk {
        quarantine: quarantine.iter().map(|at| id(at)).collect(),
        ..Disk::new(4, &[1, 1, 3, 3, 4], 4)
    };
    let lost = Some(LostWritesQuarantined);
    for (quarantine, expected) in [
        (&["e3:5", "e3:6"][..], None),
        (&["e3:6"], lost),
        (&["e3:5"], lost),
        (&[], lost),
    ] {
        let (after, effects) = (truncated(quarantine), [append_after(4, "e4:5")]);
        let found = broken(&mut acknowledged(), after.replayed(0), &NOTHING, &effects);
        assert_eq!(found, expected, "{quarantine:?}");
    }
    // A snapshot replaces the log, too.
    let mut epoch_history = EpochHistory::default();
    for at in ["e1:1", "e1:2", "e3:3", "e3:4", "e4:5"].map(id) {
        epoch_history.append(at);
    }
    let state = SnapshotData::Stored(1);
    let snapshot = Snapshot { epoch_history, state };
    let effects = [Effect::Persist(Record {
        base: Some(Base::Installed(snapshot)),
        ..Record::default()
    })];
    let found = broken(
        &mut acknowledged(),
        truncated(&[]).replayed(0),
        &NOTHING,
        &effects,
    );
    assert_eq!(found, lost);

    // A restart changes nothing about it, but a lost disk does. Without a quarantine, nothing is promised.
    let empty = Disk::new(0, &[], 0).with(Membership::Learner { rebuild_id: 7 });
    for (found_on_disk, expected) in [(&before, lost), (&empty, None)] {
        let mut group = acknowledged();
        group.process_ended(NodeId(0), false);
        group.restart(&found_on_disk.recorded(0), false).unwrap();
        let after = truncated(&[]).with(found_on_disk.hard.membership);
        assert_eq!(
            broken(&mut group, after.replayed(0), &NOTHING, &effects),
            expected
        );
    }
    let mut careless = truncated(&[]);
    careless.limits.quarantine = false;
    let found = broken(&mut acknowledged(), careless.replayed(0), &NOTHING, &effects);
    assert_eq!(found, None);
}

/// A follower that was away gets them at once. Only a leader has to wait for the one before.
#[test]
fn a_follower_gets_two_expiries() {
    let (before, after) = (Disk::new(1, &[1; 9], 9), Disk::new(1, &[1; 11], 9));
    let entries = ["e1:10", "e1:11"].map(|at| entry(id(at)));
    let tail = Tail {
        after: Index(9),
        entries: entries.to_vec().into(),
    };
    let effects = [Effect::Persist(Record {
        tail: Some(tail),
        ..Record::default()
    })];
    let mut group = started([&before; REPLICAS]);
    assert_eq!(broken(&mut group, after.replayed(0), &NOTHING, &effects), None);
    // They have the same time, so time has not gone back.
    let committed = Disk::new(1, &[1; 11], 11).replayed(0);
    assert_eq!(broken(&mut group, committed, &NOTHING, &[]), None);
}

#[test]
fn a_synced_entry_is_a_copy_also_behind_an_unsynced_snapshot() {
    let (mut replica, _) = ReplayedReplica::start_replay(&Disk::new(1, &[1], 1).recorded(1)).unwrap();
    let (from, epoch, at) = (NodeId(0), Epoch(1), id("e1:2"));
    let append = Message::Append {
        epoch,
        prev: id("e1:1"),
        commit: Index(1),
        entries: vec![entry(at)].into(),
        durable: Index(1),
    };
    let epoch_history = Disk::new(1, &[1; 3], 3).recorded(0).log().epoch_history(Index(3));
    let snapshot = katakv_core::Snapshot {
        epoch_history,
        state: katakv_core::SnapshotData::Stored(1),
    };
    for message in [append, Message::Snapshot { epoch, snapshot }] {
        replica
            .replay_input(None, Input::Receive { from, message })
            .unwrap();
        replica.append_records();
        assert!(!replica.has_durably(at));
    }
    replica.replay_input(None, Input::Synced(1)).unwrap();
    assert!(replica.node.durable() < at.index && replica.has_durably(at) && !replica.has_durably(id("e1:3")));
}
