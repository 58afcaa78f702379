//! Recoverability: the correct rules have it, and some mutants lose it.

use katakv_core::{Correct, Index, Rules};
use katakv_model_actors::{Cluster, Scope, scopes};
use katakv_model_mutants as mutants;
use katakv_model_search::check::SearchOptions;
use katakv_model_search::recoverability::Recoverability;
use katakv_model_search::{check, mutant_search, recoverability};
use std::ops::ControlFlow;

/// Searches the whole graph. `check` takes a shortcut, and must come to the same result.
fn analyze(cluster: &Cluster, mutant: Option<&str>) -> Recoverability {
    let recovery = recoverability::analyze(cluster, mutant, |_| ControlFlow::Continue(()));
    let recovery = recovery.expect("nothing ends the search early");
    let scope = Scope {
        recoverability: true,
        ..cluster.scope
    };
    let report = check::run_cluster(
        Cluster::new(scope, cluster.rules),
        SearchOptions::with_threads(2),
        |_| {},
    );
    if report.violated.is_empty() {
        let counts = |found: &Recoverability| (found.states, found.stuck, found.timers);
        assert_eq!(report.recovery.as_ref().map(counts), Some(counts(&recovery)));
    }
    recovery
}

fn of_mutant(name: &str) -> Recoverability {
    let mutant = mutants::find(name).expect("it is a mutant");
    analyze(&mutant_search::cluster(mutant), Some(name))
}

/// One timer elects a leader. Its heartbeat then sends the commit index to the followers.
#[test]
fn without_pre_vote_two_timers_are_enough() {
    for scope in ["tiny", "takeover"] {
        let scope = scopes::find(scope).expect("it is a scope");
        let recovery = analyze(&Cluster::new(scope, &Correct), None);
        assert_eq!((recovery.stuck, recovery.timers), (0, 2), "{}", scope.name);
        assert!(recovery.nearest.is_none());
    }
}

/// Two replicas restart, and the third has lost its disk. So each of the two waits for three timeouts.
#[test]
fn waiting_for_a_silent_peer_is_not_being_stuck() {
    let bounds = "disks=immediate,crashes=2,losses=[1,[Disk]],recall_attempts=3";
    let scope = scopes::chosen("base with start=leading,network=ordered", bounds).expect("it is accepted");
    assert_eq!(analyze(&Cluster::new(scope, &Correct), None).stuck, 0);
}

/// The mutant is stuck in this scope: a failover and a lost disk, while the joint group is in one log.
#[test]
fn a_move_recovers_from_a_leader_that_is_lost_before_its_barrier_is_committed() {
    let mutant = mutants::find("newcomer-fed-early").expect("it is a mutant");
    let scope = mutant_search::cluster(mutant).scope;
    let report = check::run(scope, SearchOptions::with_threads(2), |_| {});
    assert_eq!(report.recovery.map(|recovery| recovery.stuck), Some(0));
}

/// These mutants violate no property, and never get anything done.
#[test]
fn a_protocol_without_progress_is_stuck_from_the_start() {
    for mutant in ["held-forever", "window-blocks-probe"] {
        let recovery = of_mutant(mutant);
        assert_eq!(recovery.stuck, recovery.states, "{mutant}");
        let nearest = recovery.nearest.expect("there is a stuck state");
        assert!(nearest.steps.is_empty(), "{mutant}");
    }
}

#[test]
fn the_path_to_a_stuck_state_can_be_replayed() {
    let recovery = of_mutant("pre-vote-keeps-epoch");
    assert!(0 < recovery.stuck && recovery.stuck < recovery.states);
    let trace = recovery.nearest.expect("there is a stuck state");
    let cluster = trace.cluster().expect("scope and mutant exist");
    let states = trace.replay(&cluster).expect("every step is possible");
    let last = states.last().expect("there is an initial state");
    let epochs = last.replicas().map(|replica| replica.node().epoch().0);
    // The replica that has crashed stays ahead of the others for ever.
    assert_eq!(epochs, [1, 2, 1]);
}

struct NeverPromotes;

impl Rules for NeverPromotes {
    fn promotes(&self, _: Index, _: Index) -> bool {
        false
    }
}

/// It has the whole log and follows, but the next failure would stop the group.
#[test]
fn a_replica_that_stays_a_learner_has_not_recovered() {
    let scope = Scope {
        epochs: 1,
        ..scopes::find("rebuild-damage").expect("it is a scope")
    };
    let recovery = analyze(&Cluster::new(scope, &NeverPromotes), None);
    assert!(0 < recovery.stuck && recovery.stuck < recovery.states);
}

/// The restart would leave two learners, which no protocol can repair. A stored trace may still have that step.
#[test]
fn a_replaced_disk_is_a_lost_one_again_if_it_restarts_empty() {
    let path = "scope: base with crashes=1,losses=[2,[Disk,{Latest=255}]],recall_attempts=1
        n2 loses its disk, and is started as a new replica
        n2 → n0: Restarted e0
        n2 → n1: Restarted e0
        n0 → n2: Promised e0: in e0 durable up to e0:0, last e0:0
        n1 → n2: Promised e0: in e0 durable up to e0:0, last e0:0
        n0 loses its disk, and is rebuilt
        n2 crashes, with nothing unsynced, and restarts";
    let trace = katakv_model_trace::Trace::from_text(path).unwrap();
    let states = trace.replay(&trace.cluster().unwrap()).unwrap();
    let today = Cluster::new(scopes::find(&trace.scope).unwrap(), &katakv_core::Correct);
    let may_crash = |after: usize, node| {
        let crash = katakv_model_actors::Action::Crash {
            node: katakv_core::NodeId(node),
            keep: 0,
            of: 0,
            store: katakv_model_actors::StoreAfterCrash::Kept,
        };
        today.assumes(&states[after], &crash)
    };
    assert!(may_crash(5, 2) && may_crash(6, 1) && !may_crash(6, 2));
}
