//! The proof, and its tie to the code. Without z3 the tests that need it say so and pass, unless `KATAKV_Z3` is `required`.

use katakv_core::{Correct, Rules};
use katakv_model_actors::scopes::{GUARANTEES, Guarantee};
use katakv_model_actors::{Cluster, State, scopes};
use katakv_model_mutants as mutants;
use katakv_model_proof as proof;
use katakv_model_proof::{is_there_for_tests, refinement};
use katakv_model_search::check::{SearchOptions, Verdict};
use katakv_model_search::guarantee::GuaranteeReport;
use katakv_model_search::{check, shortest};
use katakv_model_ui::{guarantee, table};
use std::collections::BTreeSet;
use std::process::Command;
use std::slice;

#[test]
#[ignore = "the main job proves the same; CI runs this when the proof changes"]
fn the_protocol_is_proved() {
    if is_there_for_tests() {
        let proof = proof::prove(2, |_| {}).unwrap();
        assert!(proof.holds(), "{proof}");
        for action in refinement::actions().chain(["got_value"]) {
            assert!(
                proof.obligations.iter().any(|each| each.action == action),
                "{action}"
            );
        }
        assert!(proof.obligations.iter().all(|each| each.proved > 0), "{proof}");
    }
}

#[test]
fn without_z3_nothing_is_said_to_be_proved() {
    let mut program = Command::new(env!("CARGO_BIN_EXE_katakv-model"));
    let output = program.arg("prove").env("PATH", "").output().unwrap();
    assert_eq!((output.status.code(), &output.stdout[..]), (Some(3), &b""[..]));
    assert!(String::from_utf8_lossy(&output.stderr).contains("apt install z3"));
}

/// So each action is also reachable, and none is there only for the proof.
#[test]
fn the_code_takes_every_action() {
    let mut taken = BTreeSet::new();
    for scope in [
        "tiny",
        "reads",
        "client with crashes=0",
        "rebuild-crash",
        "move-joint",
        "restored",
    ] {
        let cluster = Cluster::new(scopes::find(scope).unwrap(), &Correct).with_refinement();
        let has_departed = |state: &State| state.all().any(|replica| replica.departure().is_some());
        assert!(
            shortest::search(&cluster, 50_000, has_departed).found.is_none(),
            "{scope}"
        );
        taken.extend(cluster.refined_actions());
    }
    assert_eq!(taken, refinement::actions().collect());
}

#[test]
fn moves_and_lost_disks_are_refined_and_a_disk_that_goes_back_is_not() {
    for (scope, is_refined) in [
        ("move-joint", true),
        ("rebuild-damage", true),
        ("restored", false),
    ] {
        let report = check::run(
            scopes::find(scope).unwrap(),
            SearchOptions::with_threads(1),
            |_| {},
        );
        let edges = report.states - 1;
        assert_eq!(report.verdict(), Verdict::Holds, "{scope}");
        assert_eq!(
            (report.refined_edges(), report.unrefined_edges()),
            if is_refined { (edges, 0) } else { (0, edges) },
            "{scope}"
        );
    }
}

/// With one epoch and no crash, no guarantee can break by it.
#[test]
fn a_change_that_breaks_no_other_property_fails_the_check_at_its_first_step() {
    struct HoldsNothing;
    impl Rules for HoldsNothing {
        fn waits_for_sync(&self, message: &katakv_core::Message) -> bool {
            !matches!(message, katakv_core::Message::RequestVote { .. }) && Correct.waits_for_sync(message)
        }
    }
    let cluster = || {
        Cluster::new(
            scopes::find("tiny with crashes=0,epochs=1").unwrap(),
            &HoldsNothing,
        )
    };
    let run = |cluster| check::run_cluster(cluster, SearchOptions::with_threads(1), |_| {});
    assert_eq!(run(cluster()).verdict(), Verdict::Holds);
    let report = run(cluster().with_refinement());
    assert_eq!(
        (report.verdict(), report.failed(), report.refined_edges()),
        (Verdict::Fails, vec![refinement::NAME], 0)
    );
    assert!(report.exhausted && report.counterexample.is_none() && report.missing.is_empty());
    let summary = table::short_summary(slice::from_ref(&report));
    for said in [
        "LEAVES THE PROOF after 1 step in tiny",
        "No other property is violated",
    ] {
        assert!(summary.contains(said), "{summary}");
    }
}

#[test]
fn a_guarantee_is_violated_only_if_the_search_beyond_the_proof_finds_a_violation() {
    let rules = mutants::find("vote-not-persisted").unwrap().rules;
    for (crashes, verdict) in [(0, "holds"), (1, "is VIOLATED: “election safety”")] {
        let scope = scopes::find(&format!("tiny with crashes={crashes}")).unwrap();
        let cluster = Cluster::new(scope, rules).with_refinement();
        let reports = [check::run_cluster(
            cluster,
            SearchOptions::with_threads(1),
            |_| {},
        )];
        let guarantee = Guarantee {
            scopes: &["tiny"],
            shared: &[],
            properties: &["election safety"],
            ..GUARANTEES[1]
        };
        let report = GuaranteeReport::new(&guarantee, &reports);
        let said = guarantee::conclusion(&report);
        assert!(
            said.starts_with(&format!("The guarantee failover {verdict}")),
            "{said}"
        );
        assert!(said.contains("\nThe protocol LEAVES THE PROOF after "), "{said}");
        assert_eq!(said.contains("The counterexample has "), crashes == 1, "{said}");
        assert_eq!(report.verdict(), Verdict::Fails);
        let summary = table::short_summary(&reports);
        assert!(!summary.contains("not exhausted: "), "{summary}");
    }
}

#[test]
fn a_wrong_step_of_an_added_node_is_reported_too() {
    let scope = scopes::find("move-joint with disks=Deferred").unwrap();
    let rules = mutants::find("append-acknowledged-before-sync").unwrap().rules;
    let mut state = Cluster::new(scope, &Correct).initial();
    let (cluster, mut actions) = (Cluster::new(scope, rules).with_refinement(), Vec::new());
    let joining = katakv_model_actors::JOINING;
    while state.replica(joining).departure().is_none() {
        actions.clear();
        cluster.enabled(&state, &mut actions);
        actions.retain(|action| action.node() == joining);
        state = cluster.drain_step_among(&state, &actions).unwrap().1.state;
    }
    let violated = katakv_model_actors::properties::violated(&cluster, &state);
    assert!(katakv_model_actors::properties::names(violated).contains(&refinement::NAME));
}
