//! The replay follows the golden traces, and finds differences.

use katakv_core::NodeId;
use katakv_model_actors::Action;
use katakv_model_ui::trace_source;
use katakv_replay::harness::{Harness, replay};
use katakv_replay::real::Mismatch;
use katakv_replay::traces::of_specification;
use katakv_simulation::data_dir::temporary_in_memory;
use std::assert_matches;
use std::path::Path;
use std::slice;
use std::sync::Mutex;

/// The main job claims every edge with these counts. The steps that lead to a scope's first state are no edges.
#[test]
fn the_coverage_counts_each_replayed_edge_once() {
    let walk = |name, steps| trace_source::walk(name, 1, 0, steps).unwrap();
    let traces = [walk("expiry-crash", 3), walk("expiry-crash", 3), walk("tiny", 2)];
    let done = Mutex::new(Vec::new());
    let coverage = replay(&traces, temporary_in_memory().unwrap().path(), 2, |count| {
        done.lock().unwrap().push(count)
    })
    .unwrap();
    assert_eq!(done.into_inner().unwrap(), [1, 2, 3]);
    assert_eq!(
        ["expiry-crash", "tiny"].map(|name| coverage.edges_of(name)),
        [3, 2]
    );
    assert_eq!(coverage.edges().values().sum::<usize>(), 5);
    let prelude = traces[0].cluster().unwrap().prelude().len();
    assert_eq!(coverage.steps, 2 * prelude + 8);
}

/// The replicas are correct in these traces, so only the comparison with the real client finds the
/// difference.
#[test]
fn the_real_client_diverges_from_every_mutant_of_the_client() {
    for (mutant, model, real) in [
        ("fallback-drops-token", "sends get k", "sends get k, seen e1:2"),
        ("lost-resets-session", "sends get k", "sends get k, seen e2:3"),
        (
            "later-leader-is-trusted",
            "returns no value, as of e2:2",
            "sends get k, seen e1:2",
        ),
        (
            "write-hides-a-loss",
            "has the token e2:3",
            "has the token e2:3, and e1:2 in doubt",
        ),
    ] {
        let trace = trace_source::find(mutant, None, 0).unwrap();
        let divergence = replay(&[trace], temporary_in_memory().unwrap().path(), 1, |_| {})
            .err()
            .expect(mutant);
        let sides = divergence.mismatch.sides().unwrap();
        assert!(sides[0] == model && sides[1].starts_with(real), "{divergence}");
    }
}

/// The harness skips some comparisons on the prefix that a trace shares with the previous trace. It must
/// still compare every step after that prefix.
#[test]
fn a_difference_is_found_after_a_shared_prefix_of_any_length() {
    let mut trace = trace_source::find("tiny", Some("acknowledged at leader"), 0).unwrap();
    trace.mutant = Some("no-token-check".into());
    let data_dir = temporary_in_memory().unwrap();
    let mut harness = Harness::new(data_dir.path().to_owned());
    for shared in 0..trace.steps.len() {
        let mut prefix = trace.clone();
        prefix.steps.truncate(shared);
        harness.replay(0, &prefix).unwrap();
        assert_eq!(harness.replay(1, &trace).unwrap_err().step, trace.steps.len());
    }
}

/// This mutant takes the same steps as the correct protocol, and answers a session too early.
#[test]
fn the_answers_to_sessions_are_compared() {
    let mut trace = trace_source::find("tiny", Some("acknowledged at leader"), 0).unwrap();
    trace.mutant = Some("no-token-check".into());
    let result = replay(
        slice::from_ref(&trace),
        temporary_in_memory().unwrap().path(),
        1,
        |_| {},
    );
    let divergence = result.err().expect("a replica without the write answers");
    assert_matches!(divergence.mismatch, Mismatch::Effects { .. }, "{divergence}");
    assert_eq!(divergence.step, trace.steps.len(), "{divergence}");
}

#[test]
fn real_nodes_follow_the_traces_of_the_specification() {
    let specs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../specs");
    let traces = of_specification(&specs, |_| true).unwrap();
    let coverage = replay(&traces, temporary_in_memory().unwrap().path(), 2, |_| {}).unwrap();
    assert_eq!(coverage.traces, traces.len());
    assert!(coverage.traces > 100, "only {} traces", coverage.traces);
}

#[test]
fn a_trace_that_is_no_path_of_the_model_is_refused_with_its_number() {
    let mut traces = vec![trace_source::walk("takeover", 1, 0, 1).unwrap(); 131];
    traces[130].steps = vec![Action::Sync { node: NodeId(0) }; 9];
    let divergence = replay(&traces, temporary_in_memory().unwrap().path(), 2, |_| {})
        .err()
        .unwrap();
    assert_matches!(divergence.mismatch, Mismatch::NotEnabled, "{divergence}");
    assert!(
        divergence.to_string().starts_with("trace 130, step 1, "),
        "{divergence}"
    );
}
