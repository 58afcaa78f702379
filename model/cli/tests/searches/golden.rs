//! The golden files in `specs/traces` and `specs/pictures`: none is missing, none is left over, and all still
//! replay.

use katakv_core::Correct;
use katakv_model_actors::properties::witnesses;
use katakv_model_actors::{Cluster, properties};
use katakv_model_mutants as mutants;
use katakv_model_mutants::CaughtBy;
use katakv_model_search::liveness::BuiltIn;
use katakv_model_search::shortest;
use katakv_model_trace::Trace;
use katakv_model_ui::diagram::TraceSteps;
use katakv_model_ui::explain::Explainer;
use katakv_model_ui::{diagram, golden};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const UPDATE: &str = "`.ci/regenerate` checks the model, and then writes the files again";

fn specs() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../specs")
}

fn read(path: &Path) -> String {
    std::fs::read_to_string(specs().join(path)).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn trace(path: &Path) -> Trace {
    Trace::from_text(&read(path)).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

#[test]
fn no_file_is_missing_or_left_over() {
    let (present, expected) = (golden::present(&specs()), golden::expected());
    let missing: Vec<_> = expected.difference(&present).collect();
    let left_over: Vec<_> = present.difference(&expected).collect();
    assert!(
        missing.is_empty() && left_over.is_empty(),
        "missing: {missing:?}, left over: {left_over:?}. `cargo run --bin katakv-model -- golden --missing` \
         mends this"
    );
}

/// This test need not check that the stored traces are the shortest: `mutants.rs` compares their lengths with
/// what a search finds.
#[test]
fn every_mutants_trace_ends_with_the_first_violation() {
    for mutant in mutants::ALL {
        let path = golden::of_mutant(mutant);
        if !golden::expected().contains(&path) {
            continue;
        }
        let (text, trace) = (read(&path), trace(&path));
        let cluster = trace.cluster().expect("the trace replays");
        let states = trace.replay(&cluster).expect("the trace replays");
        let is_violated = |state| {
            properties::ALL
                .iter()
                .any(|property| !property.holds(&cluster, state))
        };
        let (last, before) = states.split_last().expect("there is the initial state");
        let is_about_liveness = BuiltIn::catching(mutant).is_some();
        let explained = Explainer::of(&trace)
            .and_then(|it| it.explain())
            .expect("the trace replays");
        assert_eq!(
            explained.failure().is_some_and(|failure| text.contains(failure)),
            mutant.caught_by == CaughtBy::Stuck || is_about_liveness,
            "{}: {UPDATE}",
            mutant.name
        );
        assert_eq!(
            is_violated(last),
            mutant.caught_by != CaughtBy::Stuck && !is_about_liveness,
            "{}",
            mutant.name
        );
        assert!(!before.iter().any(is_violated), "{}", mutant.name);
        // A search does not evaluate cached properties again where only the network, the router or what is spent
        // of budgets differs.
        let (initial, mut elsewhere) = (cluster.initial(), last.clone());
        if initial.router().is_some() {
            let router = usize::from(katakv_model_actors::CLIENT.0);
            elsewhere.actors.actor_states[router] = Arc::clone(&initial.actors.actor_states[router]);
        }
        elsewhere.actors.network = initial.actors.network;
        let history = Arc::make_mut(&mut elsewhere.history);
        for spent in [
            &mut history.crashes,
            &mut history.heartbeats,
            &mut history.pre_votes,
            &mut history.compactions,
            &mut history.transfers,
            &mut history.losses,
            &mut history.ticks,
            &mut history.expiries,
        ] {
            *spent += 1;
        }
        for state in [&elsewhere, last, &elsewhere] {
            let by_cache = katakv_model_actors::properties::violated(&cluster, state) != 0;
            assert_eq!(by_cache, is_violated(state), "{}", mutant.name);
        }
        for property in properties::ALL {
            let why = (property.why)(&cluster, last);
            let reason = why.map(|why| format!("“{}” is violated: {why}.", property.name));
            assert!(
                reason.is_none_or(|reason| text.contains(&reason)),
                "{}: {UPDATE}",
                mutant.name
            );
        }
    }
}

#[test]
fn every_witness_is_at_the_end_of_its_trace() {
    for witness in witnesses::all() {
        let trace = trace(&golden::of_witness(witness));
        let cluster = trace.cluster().expect("the trace replays");
        assert!(
            shortest::ends_with_witness(&cluster, &trace, witness),
            "{}",
            witness.name
        );
    }
}

#[test]
fn pictures_are_up_to_date() {
    for name in golden::DRAWN {
        let trace = trace(&golden::of_mutant(mutants::find(name).expect("it is a mutant")));
        let picture = diagram::picture(&TraceSteps::of(&trace).expect("the trace replays"));
        assert!(read(&golden::picture_of(name)) == picture, "{name}: {UPDATE}");
    }
}

#[test]
fn the_correct_rules_do_not_take_a_mutants_steps() {
    let mut trace = trace(&golden::of_mutant(
        mutants::find("early-vote-request").expect("it is a mutant"),
    ));
    trace.mutant = None;
    let cluster = Cluster::new(trace.cluster().expect("the scope exists").scope, &Correct);
    assert!(trace.replay(&cluster).is_err());
}

#[test]
fn making_the_missing_files_says_nothing_about_the_others() {
    let specs = tempfile::tempdir().unwrap();
    for path in golden::expected() {
        let file = specs.path().join(path);
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(file, "stale").unwrap();
    }
    let args = ["golden", "--missing", "--specs", specs.path().to_str().unwrap()];
    let text = crate::cli::run(&args, 0);
    assert!(text.starts_with("No file is missing"), "{text}");

    let picture = specs.path().join("pictures/own-copy-unsynced.svg");
    std::fs::remove_file(&picture).unwrap();
    let text = crate::cli::run(&args, 0);
    assert_eq!(text.matches("updated ").count(), 2, "the picture and its trace");

    let trace = specs.path().join("traces/mutants/own-copy-unsynced.trace");
    std::fs::remove_file(picture).unwrap();
    std::fs::remove_file(&trace).unwrap();
    std::fs::create_dir(trace).unwrap();
    let (code, stdout, _) = crate::cli::output(&args);
    assert!(code == Some(1) && !stdout.contains("No file"), "{stdout}");
}
