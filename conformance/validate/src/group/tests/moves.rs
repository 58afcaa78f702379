//! Steps of a move that no correct replica takes.

use super::steps::broken;
use super::*;
use crate::properties::Property::*;
use katakv_core::{Effect, Move, StartFact, Tail};

fn removal(at: &str) -> Input {
    let (from, epoch, members) = (NodeId(1), Epoch(1), Members::new([1, 2, 3].map(NodeId)));
    let message = Message::Dismissed {
        epoch,
        at: id(at),
        members,
    };
    Input::Receive { from, message }
}

/// n3 has nothing, so the entry has to be on both others.
#[test]
fn a_replica_removes_its_data_too_early() {
    let (long, short) = (Disk::new(1, &[1, 1, 1], 3), Disk::new(1, &[1, 1], 2));
    for (third, at, expected) in [
        (&long, "e1:3", None),
        (&short, "e1:3", Some(MovingLosesNothing)),
        (&long, "e1:4", Some(DismissedStaysOut)),
    ] {
        let mut group = started([&long, &long, third]);
        let found = group.replay_input(NodeId(0), None, removal(at)).err();
        let found = found.map(|error| match error {
            EventError::BrokenProperty(broken) => broken.property,
            error => panic!("{error}"),
        });
        assert_eq!(found, expected, "as of {at}");
    }
}

#[test]
fn a_replica_enters_the_epoch_of_one_that_it_reports_as_removed() {
    let disk = |epoch| Disk::new(epoch, &[1, 1], 2);
    let Input::Receive { message, .. } = removal("e1:2") else {
        unreachable!()
    };
    let effects = [Effect::Send {
        to: NodeId(3),
        message,
    }];
    for (epoch, expected) in [(1, None), (2, Some(DismissedStaysOut))] {
        let mut group = started([&disk(1); REPLICAS]);
        let found = broken(&mut group, disk(epoch).replayed(0), &Input::Resume, &effects);
        assert_eq!(found, expected);
    }
}

/// n0 leads n0 n1 n2 with n0 n2 n3, and n1 has all of its log. That is a majority of the old group only.
#[test]
fn the_old_group_commits_without_the_new_one() {
    struct OldGroupCommits;
    impl katakv_core::Rules for OldGroupCommits {
        fn committers(&self, latest: Members) -> Members {
            latest.with_move(None)
        }
    }
    let (from, to, is_joint) = (NodeId(1), NodeId(3), true);
    let members = Members::new(MEMBERS).with_move(Some(Move { from, to, is_joint }));
    let (at, note) = (Index(3), Default::default());
    let joint = Entry {
        id: id("e1:3"),
        payload: Payload::Group(katakv_core::Group { at, members, note }.into()),
    };
    let with_joint = |node, later: &[Entry]| {
        let recorded = Disk::new(2, &[1, 1], 2).recorded(node);
        let entries = Vec::from_iter([&joint].into_iter().chain(later).cloned()).into();
        let tail = Some(Tail {
            after: Index(2),
            entries,
        });
        let hard = Some(HardState {
            epoch: Epoch(1 + later.len() as u64),
            ..HardState::default()
        });
        let (mut recovery, record) = (
            Recovery::new(recorded.log().clone(), false),
            Record {
                hard,
                tail,
                base: None,
            },
        );
        recovery.push(record).unwrap();
        recovery
            .finish(*recorded.config(), recorded.store().clone(), &mut Vec::new())
            .unwrap()
    };
    let barrier = Entry {
        id: id("e2:4"),
        payload: Payload::Barrier,
    };
    let mut group = Group::default();
    for recorded in [with_joint(0, &[]), with_joint(1, &[barrier]), with_joint(2, &[])] {
        group.restart(&recorded, false).unwrap();
    }
    let leader = group.replica(NodeId(0)).unwrap();
    leader.rules = &OldGroupCommits;
    let receive = |from, message| Input::Receive {
        from: NodeId(from),
        message,
    };
    let (epoch, matched) = (Epoch(2), Index(4));
    for input in [
        Input::Start(StartFact::Allow { start_id: 1 }),
        Input::Timeout(Timer::Election),
        receive(2, Message::PreVoted { epoch: Epoch(1) }),
        Input::Synced(1),
        receive(2, Message::Vote { epoch }),
        Input::Synced(1),
    ] {
        step(&Correct, &mut leader.node, input, &mut Vec::new());
    }
    let error = group
        .replay_input(NodeId(0), None, receive(1, Message::Appended { epoch, matched }))
        .unwrap_err();
    assert!(
        error
            .to_string()
            .starts_with("two groups never decide apart does not hold"),
        "{error}"
    );
}

/// A node that was added begins without its partitions when it has lost its disk. A bootstrap member never
/// does.
#[test]
fn only_a_partition_that_came_later_may_be_missing_after_a_restart() {
    let bootstrap_member = Disk::new(1, &[1, 1], 2);
    let learner = bootstrap_member
        .clone()
        .with(Membership::Learner { rebuild_id: 7 });
    let empty = Disk::new(0, &[], 0);
    for (disk, is_added, may_be_missing) in [
        (&bootstrap_member, false, false),
        (&empty, false, false),
        (&learner, false, true),
        (&empty, true, true),
    ] {
        let mut group = Group::default();
        match is_added {
            true => group.add(&disk.recorded(0)).unwrap(),
            false => drop(group.restart(&disk.recorded(0), false).unwrap()),
        }
        group.process_ended(NodeId(0), false);
        assert_eq!(
            group.check_effects_executed(NodeId(0)).is_ok(),
            may_be_missing,
            "{:?}",
            disk.hard
        );
    }
    assert!(
        Group::default().add(&bootstrap_member.recorded(0)).is_err(),
        "it comes with nothing"
    );
}

#[test]
fn a_node_that_never_had_the_partition_has_no_copy_even_if_its_disk_has_gone_back() {
    let mut group = started([&Disk::new(1, &[1, 1], 2); REPLICAS]);
    group.process_ended(NodeId(3), true);
    assert!(!group.replicas.has_copy(NodeId(3), id("e1:2")));
}

#[test]
fn two_rebuilds_begin_with_the_same_id() {
    let learner = |rebuild_id| Disk::new(1, &[1, 1], 2).with(Membership::Learner { rebuild_id });
    let mut group = started([&learner(7); REPLICAS]);
    for (rebuild_id, expected) in [(8, None), (8, None), (9, None), (8, Some(LifeIdsUnique))] {
        assert_eq!(
            broken(&mut group, learner(rebuild_id).replayed(0), &Input::Resume, &[]),
            expected
        );
    }
}

#[test]
fn only_a_stranger_a_removal_or_a_join_shows_that_the_members_have_changed() {
    let confirm = |from| Input::Receive {
        from: NodeId(from),
        message: Message::PreVoted { epoch: Epoch(1) },
    };
    for (input, has_moved) in [
        (confirm(1), false),
        (confirm(3), true),
        (removal("e1:3"), true),
        (Input::Start(StartFact::Seed(1)), false),
        (Input::Start(StartFact::Join { start_id: 1 }), true),
    ] {
        let recorded = Disk::new(0, &[], 0).recorded(0);
        assert_eq!(
            crate::replica::shows_member_change(&input, recorded.config()),
            has_moved,
            "{input:?}"
        );
    }
}

#[test]
fn a_replica_that_joins_becomes_a_learner_without_a_fault() {
    let mut group = Group::default();
    group.add(&Disk::new(0, &[], 0).recorded(0)).unwrap();
    group
        .replay_input(NodeId(0), None, Input::Start(StartFact::Join { start_id: 1 }))
        .unwrap();
    assert!(!group.replica(NodeId(0)).unwrap().node.membership().is_voter());
}
