//! Compares every kind of query with a naive reference search. A seed decides a scope, a mutant, a trace to
//! begin with, and some queries. `SEEDS=100..2000` runs other seeds, and `--nocapture` prints how the
//! verdicts are distributed.

mod naive;
mod predicates;
mod queries;

use katakv_core::Correct;
use katakv_model_actors::{Scope, ScopeSet, scopes};
use katakv_model_mutants as mutants;
use katakv_model_process::terminal::say;
use katakv_model_search::mix::rng::Rng;
use katakv_model_search::own::onward;
use katakv_model_search::random_walks;
use katakv_model_trace::Trace;
use katakv_model_ui::trace_source;
use naive::Graph;
use predicates::Predicate;
use queries::Case;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

const QUERIES_PER_SEED: usize = 16;

const TINY: [&str; 10] = [
    "disks=immediate",
    "start=leading,writes=1",
    "start=leading,crashes=1",
    "start=leading,losses=1",
    "start=leading,heartbeats=1,crashes=1",
    "start=leading,epochs=2,disks=immediate",
    "start=leading,writes=1,levels=[leader],crashes=1",
    "start=leading,writes=1,compactions=1",
    "start=leading,reads=1",
    "start=leading,crashes=1,recall_attempts=1",
];

/// Picks a random trace for the queries to start from: in a tiny scope, a random walk through any scope, or a
/// mutant's counterexample without up to three of its last steps.
fn draw_start(rng: &mut Rng) -> Option<Trace> {
    let mut mutants = Vec::from_iter(mutants::ALL);
    if rng.below(4) == 0 {
        // Favour the few mutants that make a replica fail an assertion.
        mutants.retain(|mutant| mutant.caught_by.name() == "no valid message is refused");
    }
    let mutant = rng.one_of(&mutants);
    let (scope, steps) = match rng.below(4) {
        0 => {
            let mut trace = trace_source::golden_counterexample(mutant)?;
            trace
                .steps
                .truncate(trace.steps.len().saturating_sub(rng.below(4)));
            return Some(trace);
        }
        1 => (rng.one_of(&scopes::of(ScopeSet::Full)), 10 + rng.below(30)),
        _ => {
            let network = rng.one_of(&["unordered", "unordered", "ordered", "duplicating"]);
            let bounds = format!("{},network={network}", rng.one_of(&TINY));
            (
                scopes::with(Scope::BASE, &bounds).expect("it is a scope"),
                rng.one_of(&[0, 0, 2, 5]),
            )
        }
    };
    let mut trace = Trace::new(scope.name, (rng.below(3) == 0).then_some(mutant.name), Vec::new());
    trace.steps = random_walks::path(&trace.cluster().ok()?, rng.word(), 0, steps);
    Some(trace)
}

/// Asks the queries of one seed, and counts their verdicts. Panics at the first disagreement.
fn ask(seed: u64, verdicts: &mut BTreeMap<String, usize>) -> Option<()> {
    let rng = &mut Rng::new([seed]);
    let mut from = draw_start(rng)?;
    let mutant = from.mutant.as_deref().and_then(mutants::find);
    let rules = mutant.map_or(&Correct as _, |mutant| mutant.rules);
    let mut scope = scopes::find(&from.scope)?;
    if rng.below(4) == 0 {
        scope = onward::scope_after(&from, scope, rules).ok()?;
        from.scope = scope.name.to_owned();
    }
    let mut graph = Graph::new(scope.with_dead_messages(), rules);
    let prefix = graph.follow(&from.steps)?;
    let start = prefix.last()?;
    let everything = Predicate::new("true", |_| true);
    let (samples, has_all_samples) = graph.search(start, &everything);
    for _ in 0..QUERIES_PER_SEED {
        let sample = &samples[rng.below(samples.len())].1;
        let only = Some(Predicate::draw(rng, sample).negated());
        let only = only.filter(|only| rng.below(2) == 0 && only.holds(start));
        let (moments, is_whole) = match &only {
            Some(only) => graph.search(start, only),
            None => (samples.clone(), has_all_samples),
        };
        let only = only.as_ref().unwrap_or(&everything);
        let case = Case {
            scope,
            mutant,
            rules,
            from: &from,
            only,
            moments,
            is_whole,
        };
        let (kind, verdict) = match rng.below(6) {
            0 => ("find", case.find(rng, 1)),
            1 => ("find --count", case.find(rng, 12)),
            2 => ("explorer", case.explore(rng)),
            3 => ("eventually", case.eventually(rng, &mut graph, &prefix)),
            _ => ("always", case.always(rng)),
        };
        let verdict = verdict.map_or("too large", |has_path| if has_path { "path" } else { "no path" });
        *verdicts.entry(format!("{kind}: {verdict}")).or_default() += 1;
    }
    Some(())
}

#[test]
fn every_search_agrees_with_the_reference() {
    let chosen = std::env::var("SEEDS").ok();
    let (first, end) = chosen.as_deref().unwrap_or("0..50").split_once("..").unwrap();
    let mut verdicts = BTreeMap::new();
    let disagrees = |seed: &u64| catch_unwind(AssertUnwindSafe(|| ask(*seed, &mut verdicts))).is_err();
    let wrong = Vec::from_iter((first.parse().unwrap()..end.parse().unwrap()).filter(disagrees));
    say(format_args!("{verdicts:#?}"));
    assert!(wrong.is_empty(), "these seeds disagree: {wrong:?}");
    verdicts.retain(|verdict, count| verdict.ends_with("path") && *count >= 5);
    assert!(
        chosen.is_some() || verdicts.len() == 10,
        "each kind of query must get both verdicts"
    );
}
