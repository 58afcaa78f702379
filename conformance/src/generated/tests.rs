use super::select::{branches_of, goals, mutants_of};
use super::*;
use katakv_core::Branch;
use katakv_model_search::find::Goal;
use katakv_model_search::{scenarios, shortest};
use std::collections::{BTreeMap, BTreeSet};

const AGAIN: &str = "run `katakv-conformance generate --guarantee` again, as CONTRIBUTING.md says";

fn traces(guarantee: &Guarantee) -> BTreeMap<&'static str, Trace> {
    stored(guarantee)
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
            let system = trace.system().unwrap();
            let shows_it = match Goal::named(title) {
                Some(Goal::Scenario(scenario)) => scenario.missed_by(&system, &trace.steps).is_none(),
                Some(Goal::Witness(witness)) => shortest::ends_with_witness(&system, trace, witness),
                _ => false,
            };
            assert!(shows_it, "{title}: {AGAIN}");
        }
        for mutant in mutants_of(guarantee) {
            trace_of(&[guarantee.name, "mutant", mutant.name]);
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
