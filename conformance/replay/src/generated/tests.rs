//! Checks the generated tests. Above all, each mutant's test must fail once its bug is switched on in the
//! real nodes. Where the real code has no switch, the bug is switched on in the model instead.

use super::select::{branches_of, goals, mutants_of};
use super::*;
use crate::real::{Mismatch, RealCluster};
use crate::shrink::without_impossible_steps;
use katakv_core::{Branch, Correct};
use katakv_model_actors::{Action, DynRules};
use katakv_model_process::panic_guard::guard_panic;
use katakv_model_search::find::Goal;
use katakv_model_search::{scenarios, shortest};
use std::collections::{BTreeMap, BTreeSet};

const AGAIN: &str = "run `.ci/regenerate`, which checks the model before it stores the tests again";

fn traces(guarantee: &Guarantee) -> BTreeMap<&'static str, Trace> {
    stored_traces(guarantee)
        .into_iter()
        .map(|(name, trace)| (name, trace.unwrap()))
        .collect()
}

#[test]
fn each_scenario_witness_and_mutant_has_a_trace_that_shows_what_its_name_says() {
    for guarantee in &GUARANTEES {
        let traces = traces(guarantee);
        let trace_of = |words: &[&str]| {
            traces
                .get(&*name(words))
                .unwrap_or_else(|| panic!("no test for {words:?}: {AGAIN}"))
        };
        for (title, ..) in goals(guarantee).unwrap() {
            let trace = trace_of(&[guarantee.name, title]);
            let cluster = trace.cluster().unwrap();
            let shows_it = match Goal::named(title) {
                Some(Goal::Scenario(scenario)) => scenario.missed_by(&cluster, &trace.steps).is_none(),
                Some(Goal::Witness(witness)) => shortest::ends_with_witness(&cluster, trace, witness),
                _ => false,
            };
            assert!(shows_it, "{title}: {AGAIN}");
        }
        for mutant in mutants_of(guarantee) {
            let trace = trace_of(&[guarantee.name, "mutant", mutant.name]);
            let contrast = mutant::MutantComparison::new(mutant, &trace.scope).unwrap();
            assert!(
                contrast.is_mutant_exposed_by(&trace.steps),
                "{}: {AGAIN}",
                mutant.name
            );
        }
    }
}

#[test]
fn the_traces_take_every_branch_of_the_core() {
    let all = Vec::from_iter(
        GUARANTEES
            .iter()
            .flat_map(|guarantee| traces(guarantee).into_values()),
    );
    let taken = branches_of(&all).unwrap();
    let missing = Vec::from_iter(Branch::ALL.iter().filter(|branch| !taken.contains(branch)));
    assert!(
        missing.is_empty(),
        "add a scope with {missing:?} to `FOR_BRANCHES`, and {AGAIN}"
    );
}

#[test]
fn names_are_unique_and_every_scenario_runs_on_whole_servers() {
    let tests = all();
    let names = BTreeSet::from_iter(tests.iter().map(|test| &*test.name));
    assert_eq!(names.len(), tests.len());
    assert!(names.contains("failover::leader_crashes_during_flush"));
    for scenario in &scenarios::ALL {
        let name = name(&[scenario.guarantee, scenario.name, "on servers"]);
        assert!(names.contains(&*name), "{name}");
    }
}

/// These mistakes are in recovery, the store, the disk or the client, whose real code takes no mutant. So the sides change
/// places: the model makes the mistake, and the real code must differ from it.
const ONLY_IN_THE_MODEL: [&str; 12] = [
    "forget-vote-on-restart",
    "quarantine-forgotten-at-restart",
    "quarantine-skipped-by-snapshot",
    "quarantine-without-deletes",
    "snapshot-before-sync",
    "snapshot-without-client-table",
    "snapshot-without-deadlines",
    "deposed-write-untracked",
    "fallback-drops-token",
    "later-leader-is-trusted",
    "lost-resets-session",
    "write-hides-a-loss",
];

/// No replay tells the real router of elections. It calls the same function of the core, whose result is in the script.
const ONLY_IN_THE_SCRIPT: &str = "last-publication-wins";

/// Whether real nodes that get `rules` after the setup steps differ from the correct model.
fn fails_on_nodes_with(rules: &'static DynRules, trace: &Trace, data_dir: &Path) -> bool {
    let cluster = trace.cluster().unwrap();
    let mut nodes = RealCluster::new(data_dir, cluster.scope).unwrap();
    let mut state = cluster.empty();
    let mut take = |nodes: &mut RealCluster, action: &Action| {
        let next = cluster.perform(&state, action).unwrap();
        state = next.state.clone();
        guard_panic(|| nodes.perform(&cluster, action, &next)).unwrap_or(Err(Mismatch::Assertion))?;
        let mut enabled = Vec::new();
        cluster.enabled(&state, &mut enabled);
        nodes.compare_enabled(&enabled)
    };
    for action in cluster.prelude() {
        take(&mut nodes, &action).expect(&trace.scope);
    }
    nodes.install_mutant(rules);
    trace.steps.iter().any(|action| take(&mut nodes, action).is_err())
}

#[test]
fn the_test_of_each_mutant_fails_with_that_mutant() {
    let mut blind = Vec::new();
    for guarantee in &GUARANTEES {
        let traces = traces(guarantee);
        for mutant in mutants_of(guarantee) {
            let name = name(&[guarantee.name, "mutant", mutant.name]);
            let trace = &traces[&*name];
            let wrong = Trace::new(&trace.scope, Some(mutant.name), trace.steps.clone());
            let dir = katakv_simulation::data_dir::temporary_in_memory().unwrap();
            let fails = if mutant.name == ONLY_IN_THE_SCRIPT {
                check_script(&name, &wrong)
                    .is_err_and(|error| error.to_string().contains("sends writes to n0"))
            } else if ONLY_IN_THE_MODEL.contains(&mutant.name) {
                harness::replay(
                    &[without_impossible_steps(&wrong).unwrap()],
                    dir.path(),
                    1,
                    |_| {},
                )
                .is_err_and(|it| it.step > 0)
            } else {
                assert!(!fails_on_nodes_with(&Correct, trace, dir.path()), "{name}");
                fails_on_nodes_with(mutant.rules, trace, dir.path())
            };
            blind.extend((!fails).then_some(name));
        }
    }
    assert!(blind.is_empty(), "these pass with their bugs: {blind:#?}");
}

#[test]
fn every_trace_has_steps_and_whole_servers_follow_nine_in_ten() {
    let mut is_followed = BTreeMap::new();
    for (name, trace) in GUARANTEES.iter().flat_map(traces) {
        assert!(!trace.steps.is_empty(), "{name}");
        let skip_reason = skip_reason_of_trace(&trace.cluster().unwrap(), &trace.steps).unwrap();
        let compacts = trace
            .steps
            .iter()
            .any(|step| matches!(step, Action::Compact { .. }));
        assert!(!compacts || skip_reason.is_none(), "{name}: {skip_reason:?}");
        is_followed.insert(serde_json::to_string(&trace).unwrap(), skip_reason.is_none());
    }
    let followed = is_followed.values().filter(|it| **it).count();
    assert!(
        10 * followed >= 9 * is_followed.len(),
        "{followed} of {}",
        is_followed.len()
    );
}

#[test]
fn a_script_with_another_reply_message_or_log_fails() {
    let trace = &traces(&GUARANTEES[0])["replication::acknowledged_at_all"];
    let stored = script::of(trace).unwrap();
    script::check(&stored, trace).unwrap();
    for (right, wrong) in [
        ("durable on 3", "durable on 2"),
        ("to n0: Appended", "to n0: Rejected"),
        ("e1:1  e1:2\n", "e1:1\n"),
    ] {
        let error = script::check(&stored.replace(right, wrong), trace).unwrap_err();
        assert!(error.to_string().contains(wrong), "{error}");
    }
    let wrong = Trace::new(&trace.scope, None, trace.steps[..1].to_vec());
    let advice = check_script("replication::acknowledged_at_all", &wrong).unwrap_err();
    assert!(advice.to_string().contains("check the model first"), "{advice}");
    let (shorter, _) = stored.trim_end().rsplit_once('\n').unwrap();
    assert!(script::check(shorter, trace).is_err());
}

#[test]
fn two_names_of_one_trace_replay_it_once_unless_it_fails() {
    let dir = katakv_simulation::data_dir::temporary_in_memory().unwrap();
    let run = |name: &str, mutant| {
        let text = format!(
            "scope: restart\nmutant: {mutant}\na client writes at n0, to be acknowledged at level leader"
        );
        let case = Case::Lockstep(Trace::from_text(&text).unwrap(), None);
        let test = Test {
            name: name.to_owned(),
            case,
        };
        test.run(dir.path()).ok().map(|coverage| coverage.traces)
    };
    assert_eq!(["a", "b"].map(|name| run(name, "none")), [Some(1), Some(0)]);
    assert_eq!(
        ["a", "b"].map(|name| run(name, "acknowledge-before-sync")),
        [None; 2]
    );
}
