//! Tests that a scope's state graph does not depend on the query. The module `reference` checks the same with
//! random queries. The tests here cover cases that it rarely generates, and the program's output.

use crate::{read, run};
use katakv_core::Correct;
use katakv_model_actors::{Cluster, scopes};
use katakv_model_mutants as mutants;
use katakv_model_search::shortest;

#[test]
fn no_reduction_changes_the_first_state() {
    for scope in scopes::all() {
        let first = |scope| Cluster::new(scope, &Correct).initial();
        let reduced = first(scope);
        assert!(reduced == first(scope.with_no_op_deliveries()), "{}", scope.name);
        let whole = first(scope.with_no_op_deliveries().with_dead_messages());
        let is_kept = |message| whole.network().envelopes().any(|it| it == message);
        assert!(
            reduced.all().eq(whole.all()) && reduced.network().envelopes().all(is_kept),
            "{}",
            scope.name
        );
    }
}

#[test]
fn no_true_property_and_no_flag_changes_a_verdict() {
    let lacking = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&lacking, "start = 'leading'\nshows = ['a session gets LOST']").unwrap();
    for (scope, flag, verdict) in [
        (
            "rebuild-crash with epochs=1,writes=0",
            "--always=n0.is_voter || n0.epoch == 0",
            "VIOLATED",
        ),
        (
            "takeover with disks=immediate",
            "--mutant=stale-epoch-heard",
            "VIOLATED",
        ),
        ("tiny with writes=0", "--mutant=held-forever", "STUCK"),
        (
            lacking.path().to_str().unwrap(),
            "--always=true",
            "witnesses missing",
        ),
    ] {
        for more in [
            "--threads=1",
            "--always=losses >= before.losses",
            "--show=before.messages",
        ] {
            let printed = run(&["check", scope, flag, more], 1);
            assert!(printed.contains(verdict), "{printed}");
        }
    }
}

#[test]
fn a_search_that_prunes_is_not_exhausted() {
    let scope = crate::scope("base with start=leading,writes=1,compactions=1");
    let cluster = Cluster::new(scope, mutants::find("compacts-unapplied").unwrap().rules);
    let whole = shortest::search(&cluster, usize::MAX, |_| false);
    let pruned = shortest::search_beyond(&cluster, usize::MAX, 0, |_| false);
    assert!(whole.exhausted && !pruned.exhausted && pruned.unique < whole.unique);
}

#[test]
fn the_crash_of_a_leader_and_of_a_follower_are_two_paths() {
    let printed = run(
        &[
            "find",
            "base with start=leading,crashes=1",
            "crashes > 0",
            "--count=3",
        ],
        0,
    );
    assert!(
        printed.starts_with("Found 2 of 3 paths. The search keeps one"),
        "{printed}"
    );
}

#[test]
fn find_looks_for_the_violation_of_a_named_property() {
    for name in ["election safety", katakv_model_proof::refinement::NAME] {
        let printed = run(&["find", "votes", name, "--mutant=two-votes-an-epoch"], 0);
        assert_eq!(
            printed.matches(&format!("“{name}” is violated")).count(),
            1,
            "{printed}"
        );
    }
    assert!(run(&["find", "base", "Election Safety"], 1).contains("is violated in none"));
    assert!(run(&["find", "base", "election safty"], 2).contains("election safety"));
    assert!(run(&["find", "base", "a committed write reaches every replica"], 2).contains("--eventually"));
}

#[test]
fn a_violation_is_put_down_to_the_mutant_even_if_the_answer_is_not() {
    let printed = run(&["find", "--from=vote-not-persisted", "n0.serves"], 0);
    assert!(
        printed.contains("but the violation of “election safety” does"),
        "{printed}"
    );
    assert!(!printed.contains("can do the same"), "{printed}");
}

#[test]
fn a_random_walk_to_a_violation_needs_each_of_its_steps() {
    let printed = run(
        &["check", "storm", "--mutant=vote-without-freshness", "--threads=1"],
        1,
    );
    let walk = read(&printed).unwrap().remove(0);
    let cluster = walk.cluster().unwrap();
    assert!(!walk.violations(&cluster).unwrap().is_empty());
    for step in 0..walk.steps.len() {
        let mut shorter = walk.clone();
        shorter.steps.remove(step);
        assert!(
            shorter.violations(&cluster).unwrap_or_default().is_empty(),
            "{step}: {printed}"
        );
    }
}

#[test]
fn a_constraint_neither_hides_a_stuck_state_nor_invents_one() {
    let stuck = run(
        &[
            "check",
            "first-start-rebuild",
            "--mutant=founder-is-doubted",
            "--only=true",
        ],
        1,
    );
    assert!(stuck.contains("STUCK"), "{stuck}");
    let without_syncs = run(
        &[
            "check",
            "base with writes=1,recoverability=true",
            "--only=last.kind != 'sync'",
        ],
        0,
    );
    assert!(!without_syncs.contains("within"), "{without_syncs}");
}

#[test]
fn a_bound_that_changes_nothing_keeps_the_required_witnesses() {
    let shows = |bounds| scopes::chosen("tiny", bounds).unwrap().shows;
    assert!(!shows("").is_empty() && shows("writes=2").is_empty());
    assert_eq!(shows("writes=1"), shows(""));
}
