//! Checks the bootstrap. Three nodes are searched completely. Four and five nodes have too many states, so random walks cover them.

#![allow(clippy::unwrap_used)]

mod model;
mod walks;

use model::{
    Cluster, FIVE, FOUR, LISTENERS, Mistake, NEVER_MIX, NO_EMPTY_VOTER, ONCE, ONE_BACKUP, PROGRESS,
    QUORUM_GOES_ON, REFILLED, THREE, TWICE,
};
use stateright::{Checker, HasDiscoveries, Model};

const GUARANTEES: [&str; 7] = [
    ONCE,
    NO_EMPTY_VOTER,
    PROGRESS,
    NEVER_MIX,
    LISTENERS,
    QUORUM_GOES_ON,
    ONE_BACKUP,
];

/// `LONG=1` searches more, for some minutes.
fn is_long() -> bool {
    std::env::var_os("LONG").is_some()
}

#[test]
fn three_nodes_bootstrap_one_cluster_in_every_order() {
    // With the timeout, one loss at any time makes three million states.
    let long = is_long().into();
    for (is_restored, waits_for_all, losses_max) in
        [(false, true, 1), (false, false, long), (true, true, long)]
    {
        let cluster = Cluster {
            is_restored,
            losses_max,
            upsets_max: 0,
            ..Cluster::of(THREE, waits_for_all)
        };
        let checker = cluster.checker().threads(2).spawn_dfs().join();
        for property in GUARANTEES {
            checker.assert_no_discovery(property);
        }
        assert_eq!(checker.discovery(REFILLED).is_some(), losses_max > 0);
    }
}

#[test]
fn up_to_five_nodes_bootstrap_one_cluster_in_random_orders_with_restarts_and_three_losses() {
    let names = [&GUARANTEES[..], &[REFILLED]].concat();
    for groups in [THREE, FOUR, FIVE] {
        for (is_restored, waits_for_all) in [(false, true), (false, false), (true, true), (true, false)] {
            let cluster = Cluster {
                is_restored,
                ..Cluster::of(groups, waits_for_all)
            };
            let shown = cluster.walk(if is_long() { 10_000 } else { 100 }, &names);
            assert_eq!(
                shown,
                Ok([REFILLED].into()),
                "{groups:?}, {is_restored}, {waits_for_all}"
            );
        }
    }
}

#[test]
fn beyond_the_fault_model_two_bootstraps_do_not_mix_and_begin_only_beside_a_node_that_cannot_be_reached() {
    let names = [NEVER_MIX, QUORUM_GOES_ON, LISTENERS, TWICE];
    assert_eq!(Cluster::of(THREE, false).walk(2000, &names), Ok([TWICE].into()));
    assert_eq!(listening().walk(2000, &names), Ok([].into()));
}

/// One node always keeps its disk.
fn listening() -> Cluster {
    Cluster {
        all_listen: true,
        losses_max: 2,
        ..Cluster::of(THREE, false)
    }
}

#[test]
fn each_mistake_is_caught_by_a_search_that_knows_nothing_of_it() {
    let three = Cluster::of(THREE, false);
    let restored = Cluster {
        is_restored: true,
        ..three
    };
    for (mistake, cluster, broken) in [
        (Mistake::QuorumOfOnePartition, Cluster::of(FOUR, false), ONCE),
        (Mistake::AnyBootstrapIsAdmitted, three, NEVER_MIX),
        (Mistake::ListenersAreIgnored, listening(), LISTENERS),
        (Mistake::BackupsAreNotCompared, restored, ONE_BACKUP),
    ] {
        let mistake = Some(mistake);
        let walked = Cluster { mistake, ..cluster }.walk(20_000, &[broken]);
        assert!(walked.is_err(), "{mistake:?}");
    }
    for (mistake, broken) in [
        (Mistake::MembersWaitForAll, PROGRESS),
        (Mistake::DirectoriesByName, NO_EMPTY_VOTER),
        (Mistake::ConnectionsAreNotOrdered, ONCE),
    ] {
        let cluster = Cluster {
            losses_max: 1,
            upsets_max: 0,
            mistake: Some(mistake),
            ..Cluster::of(THREE, true)
        };
        let checker = cluster
            .checker()
            .finish_when(HasDiscoveries::AnyOf([broken].into()));
        checker.spawn_bfs().join().assert_any_discovery(broken);
    }
}
