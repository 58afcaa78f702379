//! The replay of whole scopes, and of every mutant.

use katakv_core::Correct;
use katakv_model_actors::{Action, Cluster, Scope, scopes};
use katakv_model_mutants as mutants;
use katakv_model_mutants::CaughtBy;
use katakv_model_trace::Trace;
use katakv_model_ui::{golden, trace_source};
use katakv_replay::harness::{Harness, replay};
use katakv_replay::traces::{Suite, load};
use katakv_simulation::data_dir::temporary_in_memory;
use std::collections::{BTreeMap, HashSet};
use std::iter::zip;
use std::path::{Path, PathBuf};
use std::slice;

fn scope(name: &str) -> Scope {
    scopes::find(name).expect("the scope exists")
}

fn suite(name: &str) -> Suite {
    Suite::named(name).expect("it can be replayed")
}

fn data_dir() -> tempfile::TempDir {
    temporary_in_memory().expect("a temporary directory")
}

/// Another test replays these traces on real nodes.
#[test]
fn the_traces_of_a_scope_take_every_edge() {
    let suite = suite("takeover");
    let cluster = Cluster::new(scope("takeover"), &Correct);
    let (mut taken, mut possible) = (HashSet::new(), HashSet::new());
    let (mut seen, mut enabled) = (HashSet::new(), Vec::new());
    for trace in &suite.traces {
        let states = trace.replay(&cluster).unwrap();
        for (state, action) in zip(&states, &trace.steps) {
            let names = state.canonical_renaming(cluster.scope.symmetry);
            let edge = |action: &Action| (state.digest(), action.renamed(names).to_string());
            taken.insert(edge(action));
            if seen.insert(state.digest()) {
                enabled.clear();
                cluster.enabled(state, &mut enabled);
                enabled.retain(|action| cluster.perform(state, action).is_some());
                possible.extend(enabled.iter().map(edge));
            }
        }
    }
    assert_eq!(taken.len(), suite.edge_count());
    let missing = possible.difference(&taken).next();
    assert!(missing.is_none(), "no trace takes {missing:?}");
}

#[test]
fn crashes_are_replayed() {
    let suite = suite("tiny");
    let some: Vec<Trace> = suite.traces.into_iter().step_by(20).collect();
    let coverage = replay(&some, data_dir().path(), 2, |_| {}).unwrap();
    assert_eq!(coverage.traces, some.len());
    assert!(
        coverage.edges().keys().eq(suite.edges.keys()),
        "every class: {:?}",
        coverage.edges()
    );
}

#[test]
fn crashes_are_replayed_on_a_disk() {
    let loses = |action: &Action| matches!(action, Action::Crash { keep, of, .. } if keep < of);
    let mut traces = suite("tiny").traces;
    traces.retain(|trace| trace.steps.iter().any(loses));
    let some: Vec<Trace> = traces.into_iter().step_by(100).take(8).collect();
    let data_dir = tempfile::tempdir().unwrap();
    let coverage = replay(&some, data_dir.path(), 1, |_| {}).unwrap();
    assert_eq!(coverage.traces, 8);
}

/// Most scopes are too large to be replayed edge by edge. Each test takes some of them, and together they take all.
mod random_walks {
    use super::*;

    #[test]
    fn with_clocks_that_tick_and_keys_that_expire() {
        through(|scope| scope.ticks > 0);
    }

    #[test]
    fn with_transactions() {
        through(|scope| scope.ticks == 0 && scope.transactions > 0);
    }

    #[test]
    fn with_lost_disks() {
        through(|scope| scope.ticks == 0 && scope.transactions == 0 && scope.losses.0 > 0);
    }

    #[test]
    fn through_all_other_scopes() {
        through(|scope| scope.ticks == 0 && scope.transactions == 0 && scope.losses.0 == 0);
    }

    fn through(is_chosen: fn(&Scope) -> bool) {
        const WALKS: u64 = 20;
        const STEPS_MAX: usize = 60;
        let scopes = scopes::all().into_iter().filter(is_chosen);
        let walk = |scope: Scope, number| {
            trace_source::walk(scope.name, 1, number, STEPS_MAX).expect("the scope exists")
        };
        let traces: Vec<Trace> = scopes
            .flat_map(|scope| (0..WALKS).map(move |number| walk(scope, number)))
            .collect();
        assert!(!traces.is_empty(), "no scope is like that");
        let coverage = replay(&traces, data_dir().path(), 2, |_| {}).expect("the nodes follow");
        assert_eq!(coverage.traces, traces.len());
    }
}

/// Every file below `dir`, with its content.
fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in std::fs::read_dir(dir).expect("it is readable") {
        let path = entry.expect("it is readable").path();
        match path.is_dir() {
            true => files.extend(self::files(&path)),
            false => drop(files.insert(path.clone(), std::fs::read(&path).expect("it is readable"))),
        }
    }
    files
}

#[test]
fn the_same_traces_give_the_same_log_files() {
    let suite = suite("takeover");
    let once = || {
        let data_dir = data_dir();
        let coverage = replay(&suite.traces[..100], data_dir.path(), 2, |_| {}).unwrap();
        let logs = files(data_dir.path()).into_iter().filter_map(|(path, content)| {
            let path = path.strip_prefix(data_dir.path()).unwrap().to_owned();
            path.iter().any(|part| part == "wal").then_some((path, content))
        });
        (
            coverage.traces,
            coverage.steps,
            coverage.edges(),
            logs.collect::<BTreeMap<_, _>>(),
        )
    };
    let (first, again) = (once(), once());
    assert!(first.3.len() >= 6, "{:?}", first.3.keys());
    assert!(first == again, "{:?} and {:?}", first.3.keys(), again.3.keys());
}

#[test]
fn the_same_scope_gives_the_same_traces() {
    assert_eq!(suite("takeover").traces, suite("takeover").traces);
}

/// Whether the correct protocol goes through the same states. Then the mutant only answers questions about a
/// state wrongly, and the replay, which compares states, has nothing to find.
fn changes_only_answers(trace: &Trace) -> bool {
    let correct = Trace {
        mutant: None,
        ..trace.clone()
    };
    let replicas = |trace: &Trace| {
        let states = trace.replay(&trace.cluster().ok()?).ok()?;
        Some(Vec::from_iter(
            states
                .into_iter()
                .map(|state| state.replicas().map(std::sync::Arc::clone)),
        ))
    };
    // Also exempt the traces that have a client. The mutants of the client have their own test,
    // `the_real_client_diverges_from_every_mutant_of_the_client`.
    scope(&trace.scope).client.is_some() || replicas(&correct) == replicas(trace)
}

/// Real nodes are always correct. So they must diverge from a model with a mutant, somewhere on the way to
/// its counterexample. Otherwise the replay would not see that decision at all.
#[test]
fn real_nodes_diverge_from_every_mutant() {
    let mut diverged = 0;
    for mutant in mutants::ALL {
        // Its counterexample ends where the replicas are stuck. That may be before the decision shows.
        if mutant.caught_by == CaughtBy::Stuck {
            continue;
        }
        // A mutant may be caught by something that never happens. Then it has no counterexample.
        let specs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../specs");
        let Ok(text) = std::fs::read_to_string(specs.join(golden::of_mutant(mutant))) else {
            continue;
        };
        let trace = Trace::from_text(&text).unwrap();
        if changes_only_answers(&trace) {
            continue;
        }
        let result = replay(slice::from_ref(&trace), data_dir().path(), 1, |_| {});
        assert!(result.is_err(), "{} is not caught", mutant.name);
        diverged += 1;
    }
    assert!(diverged >= 60, "only {diverged} mutants were replayed");
}

/// A mistake of a disk, a store or a recovery cannot be built into real nodes. Most others can.
#[test]
fn real_nodes_with_a_mistake_follow_its_counterexample() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../specs/traces/mutants");
    let traces = load(&folder).unwrap();
    let follows = |trace: &&Trace| {
        Harness::with_mistakes(data_dir().path().to_owned())
            .replay(0, trace)
            .is_ok()
    };
    let followed: Vec<&str> = traces
        .iter()
        .filter(follows)
        .filter_map(|trace| trace.mutant.as_deref())
        .collect();
    for mutant in ["no-owner-check", "no-token-check", "count-older-epochs"] {
        assert!(followed.contains(&mutant), "{mutant}");
    }
    assert!(followed.len() >= 73, "{followed:?}");
}
