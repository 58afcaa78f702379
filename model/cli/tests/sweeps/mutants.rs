//! Every mutant is killed as expected, by a counterexample as long as its golden trace. Every property is
//! needed.

use katakv_model_actors::properties;
use katakv_model_mutants as mutants;
use katakv_model_mutants::Mutant;
use katakv_model_proof::threads::side_by_side;
use katakv_model_search::matrix::Matrix;
use katakv_model_search::mutant_search;
use katakv_model_search::mutant_search::MutantResult;
use katakv_model_trace::Trace;
use katakv_model_ui::golden;
use std::path::Path;
use std::sync::OnceLock;

/// The result of a mutant's search. Only the first test that asks for it searches.
pub fn searched(name: &str) -> MutantResult {
    static RESULTS: [OnceLock<MutantResult>; mutants::ALL.len()] = [const { OnceLock::new() }; _];
    let position = mutants::ALL
        .iter()
        .position(|mutant| mutant.name == name)
        .expect("it is a mutant");
    let result = RESULTS[position].get_or_init(|| mutant_search::run(&mutants::ALL[position]));
    MutantResult {
        caught_by: result.caught_by.clone(),
        also: result.also.clone(),
        trace: result.trace.clone(),
        ..*result
    }
}

/// The steps of the mutant's golden trace, if it has one.
fn golden_length(mutant: &Mutant) -> Option<usize> {
    let specs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../specs");
    let text = std::fs::read_to_string(specs.join(golden::of_mutant(mutant))).ok()?;
    let trace = Trace::from_text(&text).expect("the trace replays");
    Some(trace.steps.len())
}

#[test]
fn every_mutant_is_killed_as_expected_and_every_property_is_needed() {
    let mutant_results = side_by_side(mutants::ALL, 2, |_, mutant| Some(searched(mutant.name)));
    let matrix = Matrix::of(&mutant_results);
    assert!(matrix.holds(), "{}", matrix.render());
    for MutantResult {
        mutant,
        caught_by,
        trace,
        ..
    } in mutant_results
    {
        assert!(
            caught_by.contains(&mutant.caught_by.name()),
            "{}: {caught_by:?}",
            mutant.name
        );
        // It changes if the protocol changes, or if a search is not breadth first.
        assert_eq!(
            trace.as_ref().map(|trace| trace.steps.len()),
            golden_length(mutant),
            "{}: `.ci/regenerate` checks the model, and then writes the traces again",
            mutant.name
        );
        if let Some(trace) = trace {
            let json = serde_json::to_string(&trace).expect("a trace is JSON");
            let read = serde_json::from_str::<Trace>(&json).expect("it can be parsed again");
            assert_eq!(read, trace);
            let cluster = read.cluster().expect("scope and mutant exist");
            let states = read.replay(&cluster).expect("every step is possible");
            assert_eq!(states.len(), trace.steps.len() + 1);
            let last = states.last().expect("there is an initial state");
            for property in properties::ALL {
                let violated = caught_by.contains(&property.name);
                assert_eq!(property.holds(&cluster, last), !violated, "{}", property.name);
            }
        }
    }
}
