//! Features together: `mix` finds mistakes without being told where, and raises no false alarm.

use crate::mixing::{WALKS, mix, run, violations};
use katakv_core::NodeId;
use katakv_model_actors::{Action, Loss, scopes};
use katakv_model_search::check;
use katakv_model_search::check::{SearchOptions, Verdict};
use katakv_model_search::mix::Plan;
use katakv_model_trace::Trace;
use serde_json::Value;
use std::path::Path;

#[test]
fn the_seed_decides_the_walks_and_they_prove_nothing() {
    let few = Plan { scopes: 6, ..WALKS };
    let (one, two) = (run(Plan { threads: 1, ..few }), run(few));
    assert_eq!(
        (&one.samples, one.steps, one.scopes),
        (&two.samples, two.steps, 6)
    );
    assert_ne!(one.samples, run(Plan { seed: 2, ..few }).samples);
    let shard = "2/100".parse().expect("it is a share");
    assert_ne!(one.samples, run(Plan { shard, ..few }).samples);
    assert_eq!(one.verdict(), Verdict::NotExhausted);
    // A sample is the path with the most features, and only among those the longest. So one of them may be short.
    let steps: usize = one.samples.iter().map(|walk| walk.steps.len()).sum();
    assert!(steps > 10 * one.samples.len(), "{steps}");
    for walk in &one.samples {
        assert!(!walk.steps.is_empty(), "{}", walk.scope);
        assert_eq!(violations(walk), "", "{}", walk.scope);
    }
}

#[test]
fn a_finding_is_shrunk_and_what_is_printed_is_a_trace() {
    let (code, text) = mix("--mutant two-votes-an-epoch --scopes 20 --shard 100/100 --seconds 900");
    assert_eq!(code, Some(1), "{text}");
    let trace = Trace::from_text(&text).expect("it is a trace");
    assert!(violations(&trace).contains("is violated"), "{text}");
    let scope = scopes::find(&trace.scope).expect("it is a scope");
    assert!(
        trace.steps.len() <= 16 && scope.heartbeats + scope.writes + scope.reads == 0,
        "{text}"
    );
}

#[test]
fn only_pairs_can_hold() {
    let (code, text) = mix("--scopes 0 --shard 17/78 --json --seconds 900");
    let found: Value = serde_json::from_str(&text).expect("it is JSON");
    assert_eq!((code, &found["verdict"]), (Some(0), &"holds".into()));
    assert_eq!(
        found["pairs"][0]["features"],
        serde_json::json!(["crash", "compaction"])
    );
    let (code, text) = mix("--scopes 1 --shard 17/78 --seconds 900");
    assert!(
        code == Some(3) && text.contains("1 of 78 pairs exhausted"),
        "{text}"
    );
    assert!(
        text.contains(&format!("- {:>6} ", found["pairs"][0]["unique"].to_string())),
        "{text}"
    );
    for wrong in [
        "--scopes 0 --shard 100/100",
        "--mutant nobody",
        "--seconds 0",
        "--samples /dev/null/x",
    ] {
        assert_eq!(mix(wrong).0, Some(2), "{wrong}");
    }
}

#[test]
fn a_violation_beyond_the_assumptions_names_the_assumption() {
    for (bounds, assumption) in [
        (
            "losses=2,losses_at_once=true",
            "until the replica that lost the last one is a voter again",
        ),
        ("losses=[1,[{Latest=1}]]", "with recall_attempts=0"),
    ] {
        let scope = scopes::chosen("base with start=leading,writes=1", bounds).expect("it is accepted");
        let report = check::run(scope, SearchOptions::with_threads(1), |_| {});
        let said = violations(&report.counterexample.expect("a write is lost"));
        assert!(
            said.contains("is beyond the assumption") && said.contains(assumption),
            "{said}"
        );
    }
}

/// The assumption of `specs/durability.md` that no disk goes back. In each path, one peer alone knows of the
/// leader's last synced entry.
#[test]
fn a_leaders_disk_may_go_back_only_if_a_peer_will_tell_it() {
    let saved = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../specs/traces/saved");
    let rollback = Action::Lose {
        node: NodeId(0),
        loss: Loss::Latest(1),
    };
    for (peer, may_go_back) in [
        ("a-new-voter", true),
        ("a-learner", false),
        ("an-unnamed-member", false),
    ] {
        let text = std::fs::read_to_string(saved.join(format!("known-to-{peer}.trace"))).expect("it exists");
        let mut trace = Trace::from_text(&text).expect("it is a trace");
        trace.steps.retain(|step| *step != rollback);
        let cluster = trace.cluster().expect("its scope exists");
        let states = trace.replay(&cluster).expect("each step is possible");
        let last = states.last().expect("a trace has a state");
        assert_eq!(cluster.assumes(last, &rollback), may_go_back, "{peer}");
    }
}
