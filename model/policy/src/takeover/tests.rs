use super::TransferBlocker::*;
use super::*;
use katakv_core::{Index, Move};

#[test]
fn a_follower_can_take_over_if_it_is_a_voter_that_answers_and_has_caught_up() {
    let progress = |missed_heartbeats, promoted_at| Progress {
        missed_heartbeats,
        promoted_at: Index(promoted_at),
        ..Progress::default()
    };
    let bytes = 2_097_153;
    for (progress, bytes_behind, is_late, expected) in [
        (Some(progress(2, 0)), bytes - 1, false, &[][..]),
        (Some(progress(2, 0)), bytes, false, &[Behind { bytes }]),
        (
            Some(progress(3, 1)),
            5,
            true,
            &[Learner, MissesHeartbeats, Behind { bytes: 5 }],
        ),
        (None, 0, false, &[NoMember]),
    ] {
        let follower = Follower {
            progress: progress.as_ref(),
            bytes_behind,
            is_late,
        };
        assert_eq!(Vec::from_iter(follower.blockers()), expected);
    }
    assert!(Silent.rules_out() && !Behind { bytes }.rules_out());
}

/// Every set of replicas that are behind, with every set of links that are cut in one direction.
#[test]
fn nobody_is_awaited_exactly_if_some_leader_has_a_partner_in_each_group() {
    let three = Members::new([0, 1, 2].map(NodeId));
    let moving = |is_joint| {
        let [from, to] = [2, 3].map(NodeId);
        three.with_move(Some(Move { from, to, is_joint }))
    };
    for (members, groups) in [
        (moving(false), &[[0, 1, 2]][..]),
        (moving(true), &[[0, 1, 2], [0, 1, 3]]),
    ] {
        for faults in 0..=u16::MAX {
            let has_fault = |from: u8, to: u8| faults >> (4 * from + to) & 1 == 1;
            let of_replica = |NodeId(node)| has_fault(node, node).then_some(Behind { bytes: 0 });
            let of_link = |NodeId(from), NodeId(to)| (from != to && has_fault(from, to)).then_some(Silent);
            for without in [None, Some(0), Some(2)] {
                let is_up = |node| Some(node) != without && !has_fault(node, node);
                let follows =
                    |leader, node| is_up(node) && !has_fault(leader, node) && !has_fault(node, leader);
                let leads = |leader| {
                    let followers =
                        |group: &[u8; 3]| group.iter().filter(|node| follows(leader, **node)).count();
                    is_up(leader) && groups.iter().all(|group| followers(group) >= 2)
                };
                let found = awaited(members, without.map(NodeId), of_replica, of_link);
                assert_eq!(
                    found.is_none(),
                    groups.concat().into_iter().any(leads),
                    "{faults:b}"
                );
                if let Some(Awaited { says, node, .. }) = found {
                    assert!(has_fault(says.unwrap_or(node).0, node.0) && Some(node.0) != without);
                }
            }
        }
    }
}

#[test]
fn a_follower_has_a_worse_link_only_if_its_leader_reaches_that_member_better() {
    let members = Members::new([0, 1, 2].map(NodeId));
    let sick = Some(Sick(HealthFault::LogHangs));
    for (peer, of_follower, of_leader, is_worse) in [
        (2, Some(Silent), None, true),
        (2, Some(Silent), sick, true),
        (2, Some(Silent), Some(Lossy), true),
        (2, Some(Congested), None, true),
        (2, Some(Silent), Some(Silent), false),
        (2, None, Some(Silent), false),
        (2, sick, None, false),
        (3, Some(Silent), None, false),
    ] {
        let against_peer =
            |blocker: Option<TransferBlocker>| move |node| blocker.filter(|_| node == NodeId(peer));
        let found = has_worse_link(members, against_peer(of_follower), against_peer(of_leader));
        assert_eq!(found, is_worse, "n{peer}: {of_follower:?}, {of_leader:?}");
    }
}

#[test]
fn the_reason_names_the_node_and_who_reports_it() {
    for (says, blocker, text) in [
        (None, Behind { bytes: 0 }, "n2 has not caught up"),
        (
            None,
            Behind { bytes: 1025 },
            "n2 has not caught up with about 2 KiB of the log",
        ),
        (Some(NodeId(1)), Silent, "n1 says that n2 does not answer"),
    ] {
        let node = NodeId(2);
        assert_eq!(Awaited { says, blocker, node }.to_string(), text);
    }
}

#[test]
fn a_replica_is_late_at_first_and_while_it_takes_long_to_reach_a_commit_index() {
    let mut lag = Lag::default();
    for (now_ms, commit, reached, is_late, why) in [
        (0, 5, 4, true, "nobody knows how long it was down"),
        (10, 7, 5, false, "a busy follower is always a little behind"),
        (1009, 80, 6, false, "it still has time"),
        (1010, 90, 6, true, "its time is up"),
        (1010, 99, 7, true, "that index came late, so this one may as well"),
        (2020, 99, 99, false, "it has everything"),
        (4000, u64::MAX, 99, false, "a wrong message"),
        (6000, 99, 99, false, "the wrong message is forgotten"),
    ] {
        lag.note(Index(commit), Index(reached), now_ms, 1000);
        assert_eq!(lag.is_late(Index(reached), now_ms), is_late, "{why}");
        assert!(!lag.is_late(Index(commit), now_ms), "{why}");
    }
}

#[test]
fn a_link_is_lossy_while_it_stalls_far_more_often_than_the_steadiest_one() {
    let mut link = RoundTrips::default();
    for (asked_ms, took_ms, has_queued, stalls) in [
        (0, 300, false, 0),
        (1000, 449, false, 0),
        (1500, 300, false, 0),
        (2000, 450, true, 0),
        (3000, 450, false, 1),
        (3450, 600, false, 1),
        (3900, 600, false, 2),
    ] {
        link.note(asked_ms, asked_ms + took_ms, has_queued);
        assert_eq!((link.stalls(5000), link.blocker(5000, 0)), (stalls, None));
    }
    link.note(5000, 5999, false);
    assert_eq!(link.blocker(13_449, 0), Some(Lossy));
    assert_eq!(link.blocker(13_450, 0), None);
    for (asked_ms, expected) in [(6000, None), (7000, Some(Lossy))] {
        link.note(asked_ms, asked_ms + 300, false);
        link.note(asked_ms + 200, asked_ms + 700, false);
        assert_eq!(link.blocker(8000, 1), expected);
    }
    link.note(8000, 9000, true);
    assert_eq!(link.blocker(9000, 9), Some(Congested));
}

#[test]
fn a_link_that_becomes_slower_for_good_is_not_lossy() {
    for slow_ms in [160, 380, 900] {
        let mut link = RoundTrips::default();
        for asked_ms in (0..20_000).step_by(200) {
            let now_ms = asked_ms + if asked_ms < 5000 { 1 } else { slow_ms };
            link.note(asked_ms, now_ms, false);
            assert_eq!(link.blocker(now_ms, 0), None, "{slow_ms} ms, at {now_ms}");
        }
    }
}
