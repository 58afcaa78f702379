//! A printed bound is a reached bound.

use crate::cli::run;
use katakv_core::Correct;
use katakv_model_actors::scopes::GUARANTEES;
use katakv_model_actors::{Cluster, Scope, scopes};
use katakv_model_search::{advice, check};
use serde_json::{Value, json};

#[test]
fn check_says_what_it_has_reached_and_what_the_start_has_spent() {
    let args = ["check", "third-leader", "--with", "pre_votes=3", "--json"];
    let text = run(&args[..4], 0);
    let expected = "(start: n0 leads): successive leaders 2, committed writes 1, epochs 2 of 3 (1 at the start), \
                    writes 1 of 1, pre_votes 3 of 3 (1 at the start).";
    assert!(text.contains(expected), "{text}");
    let json: Value = serde_json::from_str(&run(&args, 0)).unwrap();
    let reached = &json["scopes"][0]["reached"];
    let found = ["start", "epochs", "leaders", "committed_writes", "crashes"].map(|key| &reached[key]);
    assert_eq!(json!(found), json!(["Leading", 2, 2, 1, 0]));
    assert_eq!(reached["at_start"]["pre_votes"], 1);
}

#[test]
fn each_size_limit_of_replication_binds_in_a_scope_of_that_guarantee() {
    let states =
        |scope: Scope| check::exhaust(Cluster::new(Scope { epochs: 1, ..scope }, &Correct), 1, |_| {}).unique;
    for (name, limit) in [
        ("server-window", "window"),
        ("large-entries", "append_bytes_max"),
        ("full-queue", "append_entries_max"),
        ("full-queue", "uncommitted_max"),
    ] {
        assert!(GUARANTEES[0].scopes.contains(&name));
        let [limited, lifted] = ["", &format!("{limit}=1000")].map(|it| scopes::chosen(name, it).unwrap());
        assert_ne!(states(limited), states(lifted), "{limit}");
    }
    // This limit only delays a reply, so it adds no state.
    let shows = scopes::find("full-queue").unwrap().shows;
    assert!(shows.contains(&"a write at level leader waits for the bound"));
}

#[test]
fn files_and_traces_keep_the_former_budgets_of_a_corrected_scope() {
    let file = tempfile::NamedTempFile::with_suffix(".toml").unwrap();
    for (parent, expected) in [("two-failovers", [3, 2]), ("two-failovers with writes=1", [3, 1])] {
        std::fs::write(&file, format!("extends = {parent:?}")).unwrap();
        let scope = scopes::chosen(file.path().to_str().unwrap(), "").unwrap();
        assert_eq!([scope.pre_votes, scope.writes], expected);
    }
    let write = "a client writes at n0, to be acknowledged at level leader";
    let trace =
        katakv_model_trace::Trace::from_text(&format!("scope: two-failovers\n1. {write}\n2. {write}"))
            .unwrap();
    assert_eq!(trace.mutant, None);
    assert_eq!(trace.replay(&trace.cluster().unwrap()).unwrap().len(), 3);
}

#[test]
fn a_search_from_a_trace_has_the_paths_of_its_scope_in_every_release() {
    let file = tempfile::NamedTempFile::with_suffix(".trace").unwrap();
    let write = "a client writes at n0, to be acknowledged at level quorum";
    std::fs::write(&file, format!("scope: two-failovers\n1. {write}")).unwrap();
    run(
        &["find", "--from", file.path().to_str().unwrap(), "writes == 3"],
        0,
    );
}

#[test]
fn a_scope_with_a_spare_epoch_gets_an_election_from_other_bounds() {
    for (scope, bounds) in [("quorum-disks", "transfers=1"), ("move-unsynced", "pre_votes=3")] {
        run(&["find", scope, "n1.epoch == 2", "--with", bounds], 0);
    }
}

#[test]
fn a_violation_that_is_found_at_a_limit_is_reported() {
    let file = tempfile::NamedTempFile::with_suffix(".toml").unwrap();
    let flags = ["--mutant", "two-votes-an-epoch", "--threads", "1"];
    for (states_max, code) in [(5, 3), (10, 1), (20, 1)] {
        let scope = format!("extends = 'base'\ndisks = 'Immediate'\nstates_max = {states_max}");
        std::fs::write(&file, scope).unwrap();
        run(
            &[&["check", file.path().to_str().unwrap()], &flags[..]].concat(),
            code,
        );
    }
}

#[test]
fn every_bound_that_is_advised_is_accepted() {
    for scope in scopes::all() {
        for advised in advice::smaller_bounds(&scope).split(", or --with ").skip(1) {
            let bound = advised.split(',').next().unwrap();
            assert!(scopes::with(scope, bound).is_ok(), "{}: {bound}", scope.name);
        }
    }
}

#[test]
fn a_stopped_search_names_its_limit_and_first_the_bound_that_was_raised() {
    for [command, what] in [["check", "server"], ["liveness", "replication"]] {
        let text = run(
            &[command, what, "--with", "compactions=2", "--memory-mib", "1"],
            3,
        );
        let text = Vec::from_iter(text.split_whitespace()).join(" ");
        assert!(text.contains("the memory limit of 1 MiB"), "{text}");
        assert!(text.contains("--memory-mib, or --with compactions=1"), "{text}");
    }
}

#[test]
fn each_guarantee_searches_what_a_server_runs() {
    for guarantee in &GUARANTEES {
        let mut scopes = guarantee.all_scopes();
        scopes.retain(|it| it.has_server_switches() && it.all_writes() > 0);
        assert!(
            scopes
                .iter()
                .any(|it| it.start == katakv_model_actors::Start::Fresh)
        );
        assert!(scopes.iter().any(|it| it.crashes > 1));
        assert!(scopes.iter().any(|it| it.epochs > 2));
    }
}
