//! Long runs of `mix` find mistakes without being told where, and raise no false alarm.

use crate::mixing::{WALKS, mix, run, violations};
use katakv_core::Correct;
use katakv_model_actors::{Cluster, scopes};
use katakv_model_mutants as mutants;
use katakv_model_search::check;
use katakv_model_search::check::{SearchOptions, Verdict};
use katakv_model_search::mix::{Features, Plan, blind};
use katakv_model_trace::Trace;
use std::path::Path;

/// Without a leader only faults and reads of nothing can occur, whatever the scopes allow.
#[test]
fn features_count_only_where_they_have_occurred() {
    let (mutant, triples) = (mutants::find("held-forever"), Features::combinations(3));
    let missing = run(Plan { mutant, ..WALKS }).missing_triples();
    for triple in triples.iter().filter(|triple| !missing.contains(triple)) {
        let is_possible = |name: &&str| ["crash", "lost disk", "old disk", "init", "client"].contains(name);
        assert!(triple.names().iter().all(is_possible), "{:?}", triple.names());
    }
    let correct = run(Plan { scopes: 90, ..WALKS });
    assert!(correct.findings.is_empty(), "{:?}", correct.findings[0].trace);
    assert!(correct.missing_triples().len() < triples.len() / 4);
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
        let violated = |rules| check::exhaust(Cluster::new(scope, rules), 1, |_| {}).violated;
        assert_eq!(violated(mutant.rules), ["linearizable"], "{writes}");
        assert!(violated(&Correct).is_empty(), "{writes}");
    }
}
