//! What `check` says of a guarantee whose scopes, bounds or steps the user has changed.

use crate::cli::{output, run};
use crate::guarantees::{assert_says, check_in};
use katakv_model_actors::scopes::{GUARANTEES, Guarantee, Selection};
use katakv_model_actors::{Scope, scopes};
use katakv_model_search::check::Verdict;
use katakv_model_search::guarantee::GuaranteeReport;
use katakv_model_search::{check, check_own};

#[test]
fn no_verdict_on_less_than_a_guarantee_passes_for_one_on_the_guarantee() {
    assert!(run(&["find", "read-your-writes", "crashes > 0"], 2).contains("handover"));
    assert!(run(&["check", "replication", "--from", "vote-not-persisted"], 2).contains("one scope"));
    assert_says(
        &run(&["liveness", "replication", "--with", "writes=0"], 3),
        &["the scope has no write"],
    );
    for (guarantee, scope, flags, code, says) in [
        (
            "replication",
            "server",
            "--mutant held-forever",
            1,
            "“a later epoch's leader serves” must happen",
        ),
        (
            "replication",
            "window",
            "--always writes<2",
            1,
            "window was not exhausted",
        ),
        (
            "replication",
            "server",
            "--with epochs=1",
            1,
            "“a later epoch's leader serves” must happen in some scope, but your bounds have removed",
        ),
        (
            "replication",
            "window",
            "",
            3,
            "“leader acknowledgements durable” was not exercised",
        ),
    ] {
        assert_says(
            &check_in(guarantee, &[scope], flags, code),
            &[&format!("NOT SHOWN: {says}")],
        );
    }
}

#[test]
fn a_narrowed_guarantee_passes_and_says_what_was_left_out() {
    for (flags, left_out) in [
        ("--with crashes=0,pre_votes=2", "the failover in server"),
        (
            "--with crashes=0,heartbeats=0",
            "the scenario “a follower detects the dead leader”",
        ),
        ("--only crashes==0&&n2.epoch<2", "the paths that --only excludes"),
    ] {
        let text = check_in("failover", &["server", "detection", "figure-8"], flags, 0);
        assert_says(&text, &["Left out:", "candidates", left_out]);
    }
}

#[test]
fn other_bounds_excuse_only_what_they_have_removed() {
    let kept = ["check-quorum", "reordered"];
    for (mutant, witness) in [
        ("never-steps-down", "a leader that hears nobody steps down"),
        (
            "idle-heartbeats-not-counted",
            "an idle leader with connected followers keeps leading",
        ),
    ] {
        let flags = format!("--mutant {mutant} --with levels=[quorum,all]");
        let says = format!("NOT SHOWN: “{witness}” must happen in check-quorum");
        assert_says(
            &check_in("failover", &kept, &flags, 1),
            &[&says, "a separate search"],
        );
    }
    let narrowed = check_in("failover", &kept, "--with heartbeats=0", 0);
    assert_says(&narrowed, &["of the scopes' witnesses"]);
}

#[test]
fn a_failover_counts_in_every_scope_and_the_lack_of_any_is_named() {
    for (kept, flags, left_out) in [
        (
            &["server", "quarantine"][..],
            "--with pre_votes=1,crashes=0,disks=immediate",
            "the failover in server",
        ),
        (&["two-restarts"], "", "every failover"),
        (&["reordered"], "--only n1.epoch+n2.epoch<3", "every failover"),
    ] {
        assert_says(&check_in("failover", kept, flags, 0), &["Left out:", left_out]);
    }
}

#[test]
fn a_stopped_second_search_blames_no_bound_for_a_failover_that_the_scope_never_had() {
    let mut scope = scopes::chosen("quorum-disks", "heartbeats=0").unwrap();
    scope.stop.states_max = 100;
    let options = check::SearchOptions {
        threads: 1,
        ..Default::default()
    };
    let (report, found) = check_own::run(scope, None, Default::default(), options, |_| {}, |_| {}).unwrap();
    let reports = [report];
    let mut report = GuaranteeReport::new(&GUARANTEES[1], &reports);
    report.reached = &found.reached;
    let left_out = report.with_scenarios(&katakv_core::Correct).left_out();
    assert!(reports[0].exhausted && left_out.contains(&"every failover".to_owned()));
    assert!(
        !left_out.iter().any(|it| it.starts_with("the failover in")),
        "{left_out:?}"
    );
}

#[test]
fn a_stopped_second_search_shows_no_guarantee() {
    // What is missing: a scenario, a witness, and a failover that the scope does not list.
    for (guarantee, name, bounds) in [
        ("replication", "server-window", "writes=0"),
        ("failover", "check-quorum", "heartbeats=0"),
        ("failover", "quorum-disks", "heartbeats=0"),
    ] {
        let mut scope = scopes::chosen(name, bounds).unwrap();
        scope.shows = scopes::find(name).unwrap().shows;
        let options = check::SearchOptions::with_threads(1);
        let (mut report, found) =
            check_own::run(scope, None, Default::default(), options, |_| {}, |_| {}).unwrap();
        report.missing.clear();
        // The first search just fits into this limit, and the second one is larger.
        report.scope.stop.states_max = report.unique + 1;
        let reports = [report];
        let mut report = GuaranteeReport::new(Guarantee::named(guarantee).unwrap(), &reports);
        report.reached = &found.reached;
        let (verdict, why) = report.with_scenarios(&katakv_core::Correct).why_unmet().unwrap();
        assert_eq!(verdict, Verdict::NotExhausted, "{why}");
        assert_says(
            &why,
            &[&format!("with the built-in bounds of {name}"), "--seconds"],
        );
    }
}

#[test]
fn a_variant_of_a_scope_beside_its_guarantee_has_its_own_figures() {
    let mut args = vec!["check", "replication", "reordered with epochs=1"];
    let others = GUARANTEES[0].scope_names().filter(|name| *name != "reordered");
    args.extend(others.flat_map(|name| ["--except", name]));
    let (_, text, _) = output(&args);
    assert_says(&text, &["n0 leads 2 1 2 epochs", "n0 leads 1 1 1 epoch"]);
}

/// The scopes that `check NAMES --with BOUNDS` searches.
fn selected(names: [&str; 2], bounds: &str) -> Vec<Scope> {
    let selection = Selection::new(None, &names.map(String::from)).expect("the names exist");
    let selection = selection.with(bounds, |scope| scope);
    selection.expect("the bounds are valid").scopes
}

#[test]
fn other_bounds_leave_out_the_shared_scopes_unless_they_are_named() {
    let names = |bounds| {
        let scopes = selected(["replication", "move"], bounds);
        Vec::from_iter(scopes.iter().map(|it| it.root_name()))
    };
    let named = [GUARANTEES[0].scopes, &["move"]].concat();
    assert_eq!(names("crashes=0"), named);
    assert!(names("").starts_with(&named) && names("").contains(&"expiry-backlog"));
    let text = check_in("replication", &["reordered", "tiny"], "--with levels=[all]", 3);
    assert_says(&text, &["the guarantees share, which are left out"]);
    let text = check_in("replication", &["tiny"], "--with crashes=0", 2);
    assert_says(&text, &["leaves no scope"]);
}

#[test]
fn a_constraint_leaves_out_the_shared_scopes_unless_they_are_named() {
    // The first state of `move-joint` has a longer log.
    let only = "--only=n0.last<=2";
    let text = check_in(
        "replication",
        &["server-restart", "reordered", "move-joint"],
        only,
        0,
    );
    assert_says(
        &text,
        &[
            "`--only` is not applied to the scopes that the guarantees share, which are left out",
            "name that scope alone",
        ],
    );
    for own in [only, "--always=nodes.size()==3", "--eventually=true"] {
        let text = run(&["check", "replication", "--seconds=0", own], 3);
        assert_says(&text, &["the guarantees share, which are left out"]);
    }
    let named = run(&["check", "replication", "move-joint", "--seconds=0", only], 2);
    assert_says(&named, &["leaves no state"]);
}

#[test]
fn the_order_of_the_guarantees_changes_no_bound() {
    for names in [
        ["replication", "read-your-writes"],
        ["read-your-writes", "replication"],
    ] {
        let scopes = selected(names, "crashes=1");
        let shared = scopes.iter().find(|it| it.root_name() == "two-restarts");
        assert_eq!(shared.unwrap().crashes, 2, "{names:?}");
    }
}

#[test]
fn a_bound_that_fits_only_some_scopes_of_a_guarantee_is_remarked_on() {
    let kept = ["replication-unordered", "snapshot-contents"];
    for (bounds, remark) in [
        (
            "levels=[all]",
            "`levels=[All]` is not fully used in replication-unordered:",
        ),
        ("retries=1", "`--with` is not applied to replication-unordered:"),
    ] {
        assert_says(
            &check_in("replication", &kept, &format!("--with {bounds}"), 3),
            &[remark],
        );
    }
    assert_says(
        &check_in("replication", &kept, "--with undos=1", 2),
        &["need `moves`"],
    );
}

#[test]
fn leaving_out_a_guarantee_keeps_a_shared_scope_that_is_named() {
    let (code, text, _) = output(&["check", "tiny", "--except", "replication"]);
    assert_eq!(code, Some(0), "{text}");
    assert_eq!(
        output(&["check", "replication", "--except", "replication"]).0,
        Some(2)
    );
}
