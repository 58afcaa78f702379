//! The scopes: where they begin, and what each must show.

use crate::cli::run;
use katakv_core::{AckLevel, Correct, Limits, NodeId};
use katakv_model_actors::properties::witnesses;
use katakv_model_actors::scopes::GUARANTEES;
use katakv_model_actors::{
    Action, Cluster, NetworkKind, Scope, ScopeSet, Start, State, StoreAfterCrash, properties, scopes,
};
use katakv_model_mutants as mutants;
use katakv_model_search::check::{Progress, ScopeReport, SearchOptions, Stage, Verdict};
use katakv_model_search::recoverability::Recoverability;
use katakv_model_search::{check, shortest};

fn find(name: &str) -> Scope {
    scopes::find(name).expect("it is a scope")
}

#[test]
fn depth_first_and_breadth_first_count_the_same_states() {
    let cluster = || Cluster::new(find("tiny"), &Correct);
    let depth_first = check::exhaust(cluster(), 1, |_| {});
    let breadth_first = shortest::search(&cluster(), usize::MAX, |_| false);
    assert!(breadth_first.exhausted);
    assert_eq!(depth_first.unique, breadth_first.unique);
}

#[test]
fn a_leader_is_elected_before_the_start_on_every_network() {
    for network in [
        NetworkKind::Ordered,
        NetworkKind::Unordered,
        NetworkKind::Duplicating,
    ] {
        let scope = Scope {
            start: Start::Leading,
            network,
            ..Scope::BASE
        };
        let state = Cluster::new(scope, &Correct).initial();
        assert!(state.replica(NodeId(0)).node().serving());
    }
}

#[test]
fn a_search_that_is_cut_off_reports_what_is_left() {
    let mut scope = find("main");
    scope.stop.states_max = 1000;
    let report = check::exhaust(Cluster::new(scope, &Correct), 2, |so_far| {
        assert!(so_far.queue.is_some_and(|queue| queue <= so_far.unique));
    });
    assert!(!report.exhausted && !report.passes() && report.left > 0);
    let search = shortest::search(&Cluster::new(scope, &Correct), 1000, |_| false);
    assert!(!search.exhausted);
    assert_eq!(search.unique, 1000);
}

#[test]
fn a_scope_with_a_stuck_state_fails() {
    let mut report = check::exhaust(Cluster::new(Scope::BASE, &Correct), 1, |_| {});
    assert_eq!(report.verdict(), Verdict::Holds);
    report.recovery = Some(Recoverability {
        states: report.unique,
        stuck: 1,
        timers: 2,
        nearest: None,
    });
    assert_eq!(report.verdict(), Verdict::Fails);
}

#[test]
fn progress_reports_the_rate_and_the_time_left() {
    let search = Progress {
        unique: 2_000,
        states: 6_000,
        queue: Some(1_234),
        depth: 12,
        seconds: 4.0,
        seconds_max: 60,
        memory_mib: 30,
    };
    assert_eq!(
        search.to_string(),
        "6,000 states, 2,000 unique, 500/s, queue 1,234, depth 12, 30 MiB, 4 s, at most 56 s more"
    );
    let recoverability = Stage::Recoverability {
        unique: 1_000,
        of: 4_000,
        seconds: 2.0,
        memory_mib: 30,
    };
    assert_eq!(
        recoverability.to_string(),
        "recoverability: 1,000 of 4,000 states, 500/s, 30 MiB, 2 s, about 6 s more"
    );
}

/// The number of a walk and the seed reproduce it, with any number of threads. Walks never claim to have seen
/// every state.
#[test]
fn random_walks_are_reproducible() {
    let mut scope = find("storm");
    scope.stop.states_max = 20_000;
    let walk = |threads, from| {
        let options = SearchOptions {
            seed: 7,
            from,
            ..SearchOptions::with_threads(threads)
        };
        check::walk(&Cluster::new(scope, &Correct), options, |_| {})
    };
    let (one, again) = (walk(1, 0), walk(1, 0));
    assert_eq!((one.states, one.unique), (again.states, again.unique));
    assert_eq!(one.verdict(), Verdict::NotExhausted);
    assert!(one.violated.is_empty(), "{:?}", one.violated);
    let to = |report: &ScopeReport| report.walks.expect("it was walked").to;
    assert_eq!(walk(2, to(&one)).walks.expect("it was walked").from, to(&one));
}

#[test]
fn a_random_walk_catches_a_mutant_and_reports_the_path() {
    let mutant = mutants::find("commit-on-one-copy").expect("it is a mutant");
    let cluster = Cluster::new(find("storm"), mutant.rules);
    let report = check::walk(&cluster, SearchOptions::with_threads(2), |_| {});
    assert_eq!(report.verdict(), Verdict::Fails);
    let trace = report.counterexample.expect("the walk has met it");
    let states = trace.replay(&cluster).expect("every step is possible");
    let last = states.last().expect("there is an initial state");
    assert!(
        properties::ALL
            .iter()
            .any(|property| !property.holds(&cluster, last))
    );
}

#[test]
fn sets_and_scopes_have_different_names_and_larger_sets_include_smaller_ones() {
    let mut words = scopes::names();
    words.sort_unstable();
    let count = words.len();
    words.dedup();
    assert_eq!(words.len(), count);
    let names = |set| scopes::of(set).iter().map(|scope| scope.name).collect::<Vec<_>>();
    let (standard, full) = (names(ScopeSet::Standard), names(ScopeSet::Full));
    assert!(names(ScopeSet::Quick).iter().all(|name| standard.contains(name)));
    assert!(standard.iter().all(|name| full.contains(name)));
    assert!(names(ScopeSet::Deep).iter().all(|name| !full.contains(name)));
}

#[test]
fn properties_witnesses_and_scopes_name_each_other() {
    for witness in witnesses::all() {
        let name = witness.name;
        let is_its_property = |property: &properties::Property| property.name == witness.of;
        assert!(properties::ALL.iter().any(is_its_property), "{name}");
        let shows = |scope: &Scope| scope.shows.contains(&name);
        assert!(scopes::all().iter().any(shows), "no scope shows: {name}");
    }
    for scope in scopes::all() {
        for name in scope.shows {
            let exists = witnesses::all().any(|witness| witness.name == *name);
            assert!(exists, "{}: {name}", scope.name);
        }
    }
    for property in properties::ALL {
        // This one is about every message, so it needs no witness.
        let needs_none = property.name == "no valid message is refused";
        let has_witness = witnesses::all().any(|witness| witness.of == property.name);
        assert!(needs_none || has_witness, "{}", property.name);
    }
}

/// The connection to a crashed replica breaks, not the one from it: its last words may still arrive.
#[test]
fn a_crash_loses_only_what_was_sent_to_the_replica() {
    let scope = Scope {
        network: NetworkKind::Ordered,
        start: Start::Leading,
        writes: 1,
        ..Scope::BASE
    };
    let cluster = Cluster::new(scope, &Correct);
    let after =
        |state: &State, action: Action| cluster.perform(state, &action).expect("it is possible").state;
    let (node, level, count) = (NodeId(0), AckLevel::Quorum, 1);
    let written = after(&cluster.initial(), Action::Write { node, level, count });
    let in_flight_after_crash_of = |node| {
        let crash = Action::Crash {
            node,
            keep: 0,
            of: 0,
            store: StoreAfterCrash::Kept,
        };
        after(&written, crash).network().envelopes().len()
    };
    assert_eq!(written.network().envelopes().len(), 2);
    assert_eq!(in_flight_after_crash_of(NodeId(0)), 2);
    assert_eq!(in_flight_after_crash_of(NodeId(1)), 1);
}

#[test]
fn a_second_disk_may_go_back_when_the_first_replica_has_recovered() {
    let cluster = Cluster::new(find("restored-twice"), &Correct);
    let both = |state: &State| state.history.went_back.count_ones() == 2;
    assert!(shortest::search(&cluster, 500_000, both).found.is_some());
}

#[test]
fn a_leader_may_transfer_its_leadership_to_either_follower() {
    let cluster = Cluster::new(find("transfer"), &Correct);
    let mut actions = Vec::new();
    cluster.enabled(&cluster.initial(), &mut actions);
    for to in [1, 2].map(NodeId) {
        let transfer = Action::Transfer { node: NodeId(0), to };
        assert!(actions.contains(&transfer), "{transfer}");
    }
}

#[test]
fn a_restarted_replica_may_ask_again_what_it_had_promised() {
    let cluster = Cluster::new(find("recall-unanswered"), &Correct);
    let take = |state: &State, is_it: fn(&Action) -> bool| {
        let mut actions = Vec::new();
        cluster.enabled(state, &mut actions);
        let action = actions.into_iter().find(is_it).expect("it is possible");
        let text = action.describe(state);
        (
            cluster.perform(state, &action).expect("it is possible").state,
            text,
        )
    };
    let is_crash = |action: &Action| matches!(action, Action::Crash { node: NodeId(1), .. });
    let is_timeout = |action: &Action| matches!(action, Action::Timeout { node: NodeId(1), .. });
    let (restarted, _) = take(&cluster.initial(), is_crash);
    let mut actions = Vec::new();
    cluster.enabled(&restarted, &mut actions);
    assert!(
        !actions.iter().any(is_timeout),
        "it would change nothing before the first answer"
    );
    let (asked, _) = take(&restarted, |action| action.to_string().starts_with("n1 → n0"));
    let (answered, _) = take(&asked, |action| action.to_string().starts_with("n0 → n1"));
    let (_, text) = take(&answered, is_timeout);
    assert!(text.ends_with("asks again what it had promised"), "{text}");
}

#[test]
fn the_settings_of_a_server_meet_each_guarantee_a_lost_disk_and_a_move() {
    let mut of_server = scopes::of(ScopeSet::Full);
    of_server.retain(|scope| scope.limits == Limits::of_server());
    assert!(of_server.iter().any(|scope| scope.losses.0 > 0));
    assert!(of_server.iter().any(|scope| scope.moves > 0));
    for guarantee in &GUARANTEES {
        let scopes = guarantee.all_scopes();
        assert_eq!(scopes[0].limits, Limits::of_server(), "{}", guarantee.name);
        let fails_over = |scope: &Scope| scope.shows.contains(&"a later epoch's leader serves");
        assert!(fails_over(&scopes[0]));
        assert!(
            scopes
                .iter()
                .any(|it| fails_over(it) && it.network == NetworkKind::Unordered)
        );
        assert!(scopes.iter().any(|it| fails_over(it) && it.has_writing_client()));
    }
}

#[test]
fn a_full_queue_is_witnessed_whichever_action_brings_the_request() {
    for (request, bounds, code) in [
        ("write", "writes=2,batches=[2],uncommitted_max=1", 0),
        ("write", "writes=2,uncommitted_max=1", 0),
        ("write", "writes=1,uncommitted_max=1,no_ops=true", 0),
        ("write", "writes=2,uncommitted_max=2", 1),
        ("read", "reads=2,reads_waiting_max=1", 0),
        ("read", "reads=1,writes=2,uncommitted_max=1", 1),
    ] {
        let scope = format!("base with start=leading,disks=immediate,{bounds}");
        let witness = format!("a {request} is refused by a full queue");
        run(&["find", &scope, &witness], code);
    }
}
