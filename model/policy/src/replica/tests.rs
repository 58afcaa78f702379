//! The cases that the model leaves out: stops, operators, bad links and the lengths of pauses.

use super::*;
use crate::health::HealthFault;
use core::time::Duration;
use katakv_core::{Index, NodeId};

const SICK: TransferBlocker = TransferBlocker::Sick(HealthFault::LogIsSlow);
const BEHIND: TransferBlocker = TransferBlocker::Behind { bytes: 0 };

/// n0 leads, and its followers n1 and n2 have these transfer blockers.
fn leader(condition: Condition, blockers: [&[TransferBlocker]; 2]) -> Leader {
    let peer = |(id, blockers): (u8, &[TransferBlocker])| Peer {
        id: NodeId(id),
        files: Files::Intact,
        blockers: blockers.to_vec(),
        matched: Index(1),
    };
    Leader {
        replica: Replica {
            id: NodeId(0),
            leader: Some(NodeId(0)),
            condition,
            peers: (1..).zip(blockers).map(peer).collect(),
        },
        is_free: true,
        is_new: false,
        is_silent: false,
        is_stopping: false,
        is_review: true,
        attempt: None,
        pause_max: Duration::from_millis(100),
        election_min: Duration::from_secs(10),
    }
}

fn sick(sickness: Sickness) -> Condition {
    Condition {
        sickness: Some(sickness),
        ..Condition::HEALTHY
    }
}

#[test]
fn a_stopping_leader_takes_a_slow_successor_and_otherwise_lets_the_core_choose() {
    for (blockers, to) in [
        ([&[][..], &[BEHIND]], Some(NodeId(1))),
        ([&[TransferBlocker::Silent], &[SICK, BEHIND]], Some(NodeId(2))),
        ([&[TransferBlocker::Silent], &[TransferBlocker::Learner]], None),
    ] {
        let mut leader = leader(Condition::HEALTHY, blockers);
        assert_eq!(Correct.hand_over(&leader), Decision::Stay);
        leader.is_stopping = true;
        assert_eq!(Correct.hand_over(&leader), Decision::Transfer(to, Reason::Stop));
    }
}

#[test]
fn each_reason_bears_its_own_transfer_blockers() {
    let (slow, crawling) = (sick(Sickness::Slow), sick(Sickness::ReadsCrawl));
    let blockers = [
        TransferBlocker::Silent,
        SICK,
        BEHIND,
        TransferBlocker::Congested,
        TransferBlocker::Lossy,
    ];
    for (reason, own, borne) in [
        (Reason::Halt, Condition::HEALTHY, &blockers[1..]),
        (Reason::Sickness, crawling, &blockers[2..]),
        (Reason::Sickness, slow, &[TransferBlocker::Lossy]),
        (Reason::Operator, slow, &[SICK, TransferBlocker::Lossy]),
        (Reason::Operator, Condition::HEALTHY, &[TransferBlocker::Lossy]),
        (Reason::Damage, Condition::HEALTHY, &[]),
        (Reason::Balance, Condition::HEALTHY, &[]),
    ] {
        for blocker in blockers {
            let replica = leader(own, [&[blocker], &[]]).replica;
            let found = Correct.transfer_blocker(replica.condition, reason, &replica.peers[0]);
            assert_eq!(
                found,
                (!borne.contains(&blocker)).then_some(blocker),
                "{reason:?}"
            );
        }
    }
}

#[test]
fn a_leader_waits_a_stall_out_in_silence_once_a_transfer_has_failed_in_it() {
    let transfer = |reason| Decision::Transfer(Some(NodeId(2)), reason);
    let silence = Decision::FallSilent;
    // The log has hung for a second, so a transfer of that age is from before the hang. A pause takes 100 ms.
    for (age_ms, is_free, is_stopping, blockers, decision) in [
        (1000, true, false, &[][..], transfer(Reason::Sickness)),
        (1000, true, true, &[], transfer(Reason::Stop)),
        (999, true, false, &[], silence),
        (999, true, true, &[], silence),
        (999, true, false, &[TransferBlocker::Silent], silence),
        (99, true, false, &[], silence),
        (100, false, false, &[], silence),
        (99, false, false, &[], Decision::Stay),
    ] {
        let mut leader = leader(sick(Sickness::LogHangs(Duration::from_secs(1))), [blockers; 2]);
        (leader.is_free, leader.is_stopping) = (is_free, is_stopping);
        leader.attempt = Some(Attempt {
            to: NodeId(1),
            is_of_this_epoch: true,
            age: Duration::from_millis(age_ms),
        });
        assert_eq!(Correct.hand_over(&leader), decision, "{leader:?}");
    }
}

#[test]
fn a_leader_whose_silence_ends_begins_a_transfer_before_its_followers_answer() {
    let mut leader = leader(sick(Sickness::Slow), [&[TransferBlocker::Silent]; 2]);
    leader.attempt = Some(Attempt {
        to: NodeId(1),
        is_of_this_epoch: true,
        age: Duration::from_secs(2),
    });
    assert_eq!(Correct.hand_over(&leader), Decision::Stay);
    leader.is_silent = true;
    assert_eq!(
        Correct.hand_over(&leader),
        Decision::Transfer(None, Reason::Sickness)
    );
}

#[test]
fn a_sick_leader_does_not_wait_for_a_target_that_has_died() {
    let transfer = Decision::Transfer(Some(NodeId(1)), Reason::Sickness);
    for (of_target, decision) in [(BEHIND, Decision::Stay), (TransferBlocker::Silent, transfer)] {
        let mut leader = leader(sick(Sickness::Slow), [&[], &[of_target]]);
        leader.is_free = false;
        leader.attempt = Some(Attempt {
            to: NodeId(2),
            is_of_this_epoch: true,
            age: Duration::ZERO,
        });
        assert_eq!(Correct.hand_over(&leader), decision);
    }
}

#[test]
fn a_damaged_leader_waits_for_its_review_and_for_four_pauses_after_a_failed_transfer() {
    let damaged = Condition {
        files: Files::Faulty,
        ..Condition::HEALTHY
    };
    for (is_review, age_ms, transfers) in [(true, 400, true), (true, 399, false), (false, 400, false)] {
        let mut leader = leader(damaged, [&[], &[SICK]]);
        leader.is_review = is_review;
        leader.attempt = Some(Attempt {
            to: NodeId(1),
            is_of_this_epoch: true,
            age: Duration::from_millis(age_ms),
        });
        assert_eq!(Correct.hand_over(&leader) != Decision::Stay, transfers);
    }
}

#[test]
fn a_halted_leader_without_reports_passes_over_a_sick_follower() {
    let halted = Condition {
        halt: Some(Halt::Lasts),
        ..Condition::HEALTHY
    };
    let mut leader = leader(halted, [&[SICK], &[]]);
    (leader.replica.peers.iter_mut()).for_each(|peer| peer.files = Files::Faulty);
    assert_eq!(
        Correct.hand_over(&leader),
        Decision::Transfer(Some(NodeId(2)), Reason::Halt)
    );
}
