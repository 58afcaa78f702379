//! Checks the bootstrap. Three nodes are searched completely. Four and five nodes have too many states, so random walks cover them.

#![allow(clippy::unwrap_used)]

mod model;
mod walks;

use model::{
    Cluster, FIVE, FOUR, Mistake, NEVER_MIX, NO_EMPTY_VOTER, ONCE, PROGRESS, REFILLED, THREE, TWICE,
};
use stateright::{Checker, HasDiscoveries, Model};

const GUARANTEES: [&str; 4] = [ONCE, NO_EMPTY_VOTER, PROGRESS, NEVER_MIX];

/// `LONG=1` searches more, for some minutes.
fn is_long() -> bool {
    std::env::var_os("LONG").is_some()
}

#[test]
fn three_nodes_found_one_cluster_in_every_order() {
    // With the timeout, one loss at any time makes three million states.
    for (waits_for_all, losses_max) in [(true, 1), (false, is_long().into())] {
        let cluster = Cluster {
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
fn up_to_five_nodes_found_one_cluster_in_random_orders_with_restarts_and_three_losses() {
    let names = [&GUARANTEES[..], &[REFILLED]].concat();
    for groups in [THREE, FOUR, FIVE] {
        for waits_for_all in [true, false] {
            let shown = Cluster::of(groups, waits_for_all).walk(if is_long() { 10_000 } else { 100 }, &names);
            assert_eq!(shown, Ok([REFILLED].into()), "{groups:?}, {waits_for_all}");
        }
    }
}

#[test]
fn beyond_the_fault_model_two_foundings_stop_and_do_not_mix() {
    assert_eq!(
        Cluster::of(THREE, false).walk(2000, &[NEVER_MIX, TWICE]),
        Ok([TWICE].into())
    );
}

#[test]
fn each_mistake_is_caught_by_a_search_that_knows_nothing_of_it() {
    let with = |mistake, groups, waits_for_all| Cluster {
        mistake: Some(mistake),
        ..Cluster::of(groups, waits_for_all)
    };
    for (mistake, groups, broken) in [
        (Mistake::QuorumOfOnePartition, FOUR, ONCE),
        (Mistake::AnyFoundingIsAdmitted, THREE, NEVER_MIX),
    ] {
        let walked = with(mistake, groups, false).walk(20_000, &[broken]);
        assert!(walked.is_err(), "{mistake:?}");
    }
    for (mistake, broken) in [
        (Mistake::FoundersWaitForAll, PROGRESS),
        (Mistake::DirectoriesByName, NO_EMPTY_VOTER),
        (Mistake::ConnectionsAreNotOrdered, ONCE),
    ] {
        let cluster = Cluster {
            losses_max: 1,
            upsets_max: 0,
            ..with(mistake, THREE, true)
        };
        let checker = cluster
            .checker()
            .finish_when(HasDiscoveries::AnyOf([broken].into()));
        checker.spawn_bfs().join().assert_any_discovery(broken);
    }
}
