//! Features together: `mix` finds mistakes without being told where, and raises no false alarm.

use katakv_core::{NodeId, Sound};
use katakv_model::search::check::{self, SearchOptions, Verdict};
use katakv_model::search::shard::Shard;
use katakv_model::{Action, Loss, System, Trace, mutants, scopes};
use katakv_model_search::mix::{Features, Mixed, Plan, blind};
use serde_json::Value;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// Walks alone: the pairs end at their first state.
const WALKS: Plan = Plan {
    seed: 1,
    time: Duration::MAX,
    scopes: 30,
    states_max: 1,
    shard: Shard::first(100),
    threads: 2,
    mutant: None,
    own: &katakv_model_search::own::NONE,
};

fn run(plan: Plan) -> Mixed {
    plan.run(&mut |_| {}).expect("it has something to search")
}

/// The exit code of `katakv-model mix`, and what it prints.
fn mix(args: &str) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_katakv-model"));
    let output = command
        .arg("mix")
        .args(args.split(' '))
        .output()
        .expect("it runs");
    (
        output.status.code(),
        String::from_utf8_lossy(&output.stdout).into(),
    )
}

fn violations(trace: &Trace) -> String {
    let system = trace.system().expect("its scope exists");
    trace.violations(&system).expect("each step is possible").concat()
}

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

/// Without a leader only faults and reads of nothing can occur, whatever the scopes allow.
#[test]
fn features_count_only_where_they_have_occurred() {
    let (mutant, triples) = (mutants::find("held-forever"), Features::combinations(3));
    let missing = run(Plan { mutant, ..WALKS }).missing_triples();
    for triple in triples.iter().filter(|triple| !missing.contains(triple)) {
        let is_possible = |name: &&str| ["crash", "lost disk", "old disk", "init", "client"].contains(name);
        assert!(triple.names().iter().all(is_possible), "{:?}", triple.names());
    }
    let sound = run(Plan { scopes: 90, ..WALKS });
    assert!(sound.findings.is_empty(), "{:?}", sound.findings[0].trace);
    assert!(sound.missing_triples().len() < triples.len() / 4);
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
fn a_walk_finds_a_state_from_which_the_replicas_do_not_recover() {
    let mutant = mutants::find("heartbeat-hides-a-gap");
    let found = run(Plan { mutant, ..WALKS }).findings;
    let stuck = found.iter().find(|found| found.property == "recoverability");
    let trace = &stuck.expect("it is found").trace;
    let scope = scopes::find(&trace.scope).expect("it is a scope");
    assert!(scope.recoverability && trace.steps.len() < 40, "{trace:?}");
    assert_eq!(violations(trace), "");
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
fn mutants_are_caught_without_their_scopes() {
    let names = ["commit-on-one-copy", "life-id-from-logs", "reads-join-a-round"];
    let chosen = names.map(|name| mutants::find(name).expect("it is a mutant"));
    let hunts = blind::hunt(&Plan { scopes: 200, ..WALKS }, &chosen, &mut |_| {});
    let by_witness = hunts
        .iter()
        .map(|hunt| Some(hunt.caught_by.as_ref()?.starts_with("never seen")));
    assert_eq!(Vec::from_iter(by_witness), [Some(false), Some(false), Some(true)]);
    let (code, text) = mix("--mutants old-vote-counts --scopes 1");
    assert!(
        code == Some(3) && text.contains("0 of 1 mutants caught"),
        "{text}"
    );
}

#[test]
fn one_more_feature_raises_no_false_alarm() {
    for name in [
        "client with ttl=1,ticks=1,expiries=1,crashes=0,epochs=1",
        "client with increments=true,crashes=0,epochs=1",
        "reader with ttl=1,ticks=1,expiries=1,disks=immediate,epochs=1",
        "restored with compactions=1,epochs=1",
        "takeover with network=duplicating,epochs=1",
        "move-joint with network=duplicating",
        "rebuild-crash with epochs=1,crashes=1,push_commit=true",
    ] {
        let mut scope = scopes::find(name).expect("it is accepted");
        scope.stop.states_max = 30_000;
        let report = check::run(scope, SearchOptions::with_threads(1), |_| {});
        assert_ne!(report.verdict(), Verdict::Fails, "{:?}", report.counterexample);
    }
    let saved = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../specs/traces/saved");
    for trace in Trace::read(&saved).expect("they are traces") {
        let violations = violations(&trace);
        assert!(trace.mutant.is_none(), "{}", trace.scope);
        assert!(
            violations.is_empty() || violations.contains("beyond"),
            "{violations}"
        );
    }
}

#[test]
fn a_stale_read_is_found_after_every_kind_of_write() {
    let mutant = mutants::find("reads-without-round").expect("it is a mutant");
    for writes in [
        "writes=1,increments=true",
        "writes=2,deletes=true",
        "writes=1,ttl=1,ticks=1,expiries=1",
        "writes=1,start=registered,retries=1",
        "writes=0,transactions=1",
        "writes=1,client={writes=[],reads=1}",
    ] {
        let bounds = format!("{writes},reads=1,network=ordered,disks=immediate,levels=[quorum]");
        let scope = scopes::chosen("takeover", &bounds).expect("it is accepted");
        let violated = |rules| check::exhaust(System::new(scope, rules), 1, |_| {}).violated;
        assert_eq!(violated(mutant.rules), ["linearizable"], "{writes}");
        assert!(violated(&Sound).is_empty(), "{writes}");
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

/// The first assumption of `specs/fault-model.md`. In each path, one peer alone knows of the leader's last synced entry.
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
        let system = trace.system().expect("its scope exists");
        let states = trace.replay(&system).expect("each step is possible");
        let last = states.last().expect("a trace has a state");
        assert_eq!(system.assumes(last, &rollback), may_go_back, "{peer}");
    }
}
