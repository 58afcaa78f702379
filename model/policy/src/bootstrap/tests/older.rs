//! Clusters and directories of programs before version 15.

use super::*;
use std::assert_matches;

#[test]
fn the_first_former_bootstrap_that_a_node_hears_of_decides_what_it_is() {
    for (mut node, heard, expected) in [
        (new(1, 11), listed(N0_AND_N1), BootstrapMember),
        (rebuilt(1, 11), listed(N0_AND_N1), Successor),
        (new(1, 21), listed(N0_AND_N1), Successor),
        (new(2, 12), listed(N0_AND_N1), Successor),
        (new(2, 12), Origin::unnamed(), Successor),
    ] {
        node.hear(NodeId(0), 0, heard.clone());
        node.hear(NodeId(0), 0, heard);
        assert!(!node.lets_new_replicas_go_on());
        node.wait(TIMEOUT_MS);
        assert_matches!(node.origin, Origin::Known(_, arrival) if arrival == expected);
        assert_eq!(node.strangers().next(), None);
        assert_eq!(node.is_successor(), expected == Successor);
        assert_eq!(node.lets_new_replicas_go_on(), expected == BootstrapMember);
    }
    let mut waits_for_all = start(0, listed(N0_AND_N1), THREE, true);
    waits_for_all.wait(TIMEOUT_MS);
    assert!(!waits_for_all.lets_new_replicas_go_on());
}

#[test]
fn lists_that_agree_are_merged() {
    let mut n0 = former(0, N0_AND_N1);
    tell(&former(2, [None, Some(11), Some(12)]), &mut n0);
    let mut n2 = new(2, 22);
    tell(&n0, &mut n2);
    assert_eq!((n0.strangers().next(), n2.is_successor()), (None, true));
}

#[test]
fn a_peer_that_has_run_an_older_program_is_no_stranger_after_its_upgrade() {
    let [mut n0, mut n1] = [0, 1].map(|id| former(id, N0_AND_N1));
    let mut n2 = start(2, Origin::unnamed(), THREE, false);
    // n0 has stored that it has met the older program.
    if let Origin::Known(members, _) = &mut n0.origin {
        members.has_unnamed = true;
    }
    meet(&mut [&mut n0, &mut n1, &mut n2]);
    assert_eq!([&n0, &n1, &n2].map(|node| node.strangers().next()), [None; 3]);
    assert_eq!(n2.origin, Origin::unnamed());
}

#[test]
fn version_14_has_a_form_of_everything_but_a_committed_bootstrap() {
    let new_in_14 = Origin::New {
        directory: 10,
        basis: PLACEMENT,
    };
    for (origin, expected) in [
        (empty(10), Some(new_in_14)),
        (rebuilt(0, 10).origin, Some(Origin::Joining)),
        (listed(N0_AND_N1), Some(listed(N0_AND_N1))),
        (bootstrapped(new(0, 10), new(1, 11)).origin, None),
    ] {
        assert_eq!(origin.in_version_14(), expected);
    }
}

#[test]
fn a_directory_starts_with_its_stored_origin_unless_an_older_program_has_run_there() {
    let pending = |directory, basis, is_rebuilt| Origin::Pending(Pending::new(directory, basis, is_rebuilt));
    let stored = |basis| Some(Origin::New { directory: 10, basis });
    for (stored, logs, expected) in [
        (None, Logs::Empty, empty(99)),
        (None, Logs::OfLearners, pending(99, PLACEMENT, true)),
        (None, Logs::WithEpochs, Origin::unnamed()),
        (None, Logs::WithEntries, Origin::unnamed()),
        (stored(PLACEMENT), Logs::WithEpochs, empty(10)),
        (stored(PLACEMENT), Logs::WithEntries, Origin::unnamed()),
        (stored(MONDAY), Logs::WithEntries, pending(10, MONDAY, false)),
        (Some(Origin::Joining), Logs::Empty, pending(99, PLACEMENT, true)),
        (Some(committed()), Logs::WithEntries, committed()),
    ] {
        assert_eq!(
            Origin::at_start(stored, logs, PLACEMENT, 99),
            expected,
            "{logs:?}"
        );
    }
}
