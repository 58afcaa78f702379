//! Each guarantee catches its mutants, and has its scenarios.

use katakv_core::Correct;
use katakv_model_actors::scopes::Guarantee;
use katakv_model_actors::{Cluster, scopes};
use katakv_model_mutants as mutants;
use katakv_model_mutants::guarantees::assignments;
use katakv_model_search::check::{SearchOptions, Verdict};
use katakv_model_search::liveness::BuiltIn;
use katakv_model_search::trigger::Trigger;
use katakv_model_search::{check, find, scenarios};

#[test]
fn each_guarantee_catches_the_mutants_that_are_assigned_to_it() {
    let mut missed = Vec::new();
    for mutant in mutants::ALL {
        for assignment in assignments(mutant) {
            let guarantee = Guarantee::named(assignment.guarantee).unwrap();
            let trigger = Trigger::watch(mutant);
            let is_caught = if let Some(name) = assignment.scope {
                assert!(guarantee.scopes.contains(&name), "{name}");
                let cluster = || Cluster::new(scopes::find(name).unwrap(), trigger.mutant.rules);
                // Only the second search looks for stuck states, but it also looks for a shortest path.
                check::exhaust(cluster(), 1, |_| {}).verdict() == Verdict::Fails
                    || check::run_cluster(cluster(), SearchOptions::with_threads(1), |_| {}).verdict()
                        == Verdict::Fails
            } else {
                let property = BuiltIn::find(guarantee.liveness).unwrap();
                let fails =
                    |scope| property.check(scope, Some(trigger.mutant), |_| {}).verdict == Verdict::Fails;
                property.scopes().into_iter().any(fails)
            };
            if !is_caught || !trigger.has_fired() {
                missed.push((guarantee.name, mutant.name));
            }
        }
    }
    assert_eq!(missed, []);
}

#[test]
fn each_scenario_is_a_path_of_its_guarantee() {
    let steps_of_milestones: [&[usize]; 7] = [
        &[2, 3, 20],
        &[4, 11, 12, 13],
        &[1, 2, 3, 4, 5],
        &[4, 5, 7, 8, 9, 12],
        &[5, 17, 18, 21, 23],
        &[9, 11, 13, 16],
        &[4, 7, 14, 18, 21],
    ];
    for (scenario, expected) in scenarios::ALL.iter().zip(steps_of_milestones) {
        assert!(
            Guarantee::named(scenario.guarantee)
                .unwrap()
                .scopes
                .contains(&scenario.scope)
        );
        let steps = find::trace_of(scenario).expect(scenario.name).steps;
        let cluster = Cluster::new(scopes::find(scenario.scope).unwrap(), &Correct);
        assert!(cluster.scope.has_server_switches(), "{}", scenario.name);
        let passed = scenario.passed_by(&cluster, &steps);
        assert_eq!(
            Vec::from_iter(passed.iter().map(|(step, _)| *step)),
            expected,
            "{}",
            scenario.name
        );
        assert_eq!(
            scenario.missed_by(&cluster, &steps[..steps.len() - 1]),
            passed.last().map(|(_, says)| *says)
        );
    }
}
