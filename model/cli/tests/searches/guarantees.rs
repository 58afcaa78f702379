//! The three guarantees: the bugs that they catch, their scenarios, and what `check` says of them.

use crate::cli::{output, run};
use katakv_model_actors::scopes::{GUARANTEES, Guarantee};
use katakv_model_actors::{Cluster, properties, scopes};
use katakv_model_mutants as mutants;
use katakv_model_search::check::Verdict;
use katakv_model_search::guarantee::GuaranteeReport;
use katakv_model_search::trigger::Trigger;
use katakv_model_search::{check, mutant_search, scenarios};
use katakv_model_ui::trace_source;
use serde_json::Value;
use stateright::{Checker, HasDiscoveries, Model};

/// Checks `guarantee` in only those of its scopes that are `kept`.
pub(crate) fn check_in(guarantee: &str, kept: &[&str], flags: &str, code: i32) -> String {
    let mut args = vec!["check", "--guarantee", guarantee];
    args.extend(flags.split_whitespace());
    for scope in Guarantee::named(guarantee).expect("it exists").scope_names() {
        if !kept.contains(&scope) {
            args.extend(["--except", scope]);
        }
    }
    run(&args, code)
}

/// Asserts that `text` has each of the `phrases`, however it is spaced and wrapped.
pub(crate) fn assert_says(text: &str, phrases: &[&str]) {
    let words = Vec::from_iter(text.split_whitespace()).join(" ");
    for phrase in phrases {
        assert!(words.contains(phrase), "{phrase}:\n{text}");
    }
}

fn parsed(json: &str) -> Value {
    serde_json::from_str(json).expect("it is JSON")
}

#[test]
fn watching_a_mutant_changes_no_step_of_its_counterexample_and_notices_the_bug() {
    for mutant in mutants::ALL {
        let Some(trace) = trace_source::golden_counterexample(mutant) else {
            continue;
        };
        let plain = trace.cluster().unwrap();
        let trigger = Trigger::watch(mutant);
        let [expected, watched] = [&plain, &plain.alike(plain.scope, trigger.mutant.rules)].map(|cluster| {
            let end = trace.replay(cluster).unwrap().pop().unwrap();
            (end.digest(), properties::violated(cluster, &end))
        });
        assert_eq!(watched, expected, "{}", mutant.name);
        // A stuck state may be an ordinary one, whose mutant errs only in the attempts to recover.
        assert!(
            trigger.has_fired() || mutant.caught_by == mutants::CaughtBy::Stuck,
            "{}",
            mutant.name
        );
    }
}

#[test]
fn stateright_discovers_violations_and_witnesses_by_name() {
    let scope = scopes::find("reordered").unwrap();
    let correct = Cluster::new(scope, &katakv_core::Correct)
        .checker()
        .spawn_dfs()
        .join();
    correct.assert_properties();
    correct.assert_any_discovery(Guarantee::FAILOVER);
    for name in GUARANTEES.iter().flat_map(|it| it.properties) {
        assert!(correct.model().listed().bits_of(name).is_some(), "{name}");
    }
    for (mutant, expected) in [
        ("commit-on-one-copy", "quorum acknowledgements durable"),
        ("fate-committed-from-log", "every other property"),
    ] {
        let cluster = mutant_search::cluster(mutants::find(mutant).unwrap());
        let checker = cluster.checker().finish_when(HasDiscoveries::AnyFailures);
        let checker = checker.spawn_bfs().join();
        checker.assert_any_discovery(expected);
        assert!(checker.discovery("election safety").is_none(), "{mutant}");
    }
}

#[test]
fn a_mutant_that_is_never_triggered_does_not_hold() {
    let args = [
        "check",
        "base",
        "--mutant",
        "stale-append-truncates",
        "--always",
        "true",
    ];
    let text = run(&args, 3);
    assert_says(
        &text,
        &[
            "exhausted, the mutant was never triggered",
            "The scope `overtaken` shows",
        ],
    );
    assert!(!text.contains("hold") && !text.contains("true in all"), "{text}");
    let json = run(&[&args[..], &["--json"]].concat(), 3);
    assert!(
        parsed(&json)["never_triggered"] == true && !json.contains("holds"),
        "{json}"
    );
    let text = check_in("read-your-writes", &["overwrite"], "--mutant no-joint-stage", 3);
    assert_says(&text, &["NOT SHOWN: the mutant was never triggered"]);
    assert_says(
        &run(&["liveness", "replication", "--mutant", "no-joint-stage"], 3),
        &["never triggered"],
    );
    // This mutant changes steps, and does no harm without a crash.
    assert_says(
        &run(&["check", "base", "--mutant", "vote-not-persisted"], 0),
        &["survives this search"],
    );
    assert_says(
        &run(&["find", "base", "false", "--mutant", "no-joint-stage"], 1),
        &["never triggered"],
    );
}

#[test]
fn a_scenario_still_occurs_with_larger_bounds() {
    for (index, scope, bounds) in [
        (1, "server-window", "window=3,writes=4"),
        (5, "stale-follower", "writes=2"),
        (6, "overwrite", "writes=2"),
    ] {
        let scenario = &scenarios::ALL[index];
        run(&["find", scope, scenario.name, "--with", bounds], 0);
    }
}

#[test]
fn the_settings_of_a_server_add_no_milestone_for_which_a_scope_has_no_budget() {
    let file = tempfile::NamedTempFile::with_suffix(".toml").unwrap();
    for epochs in [1, 2] {
        let scope = format!("extends = 'stale-follower'\ncrashes = 1\nepochs = {epochs}");
        std::fs::write(&file, scope).unwrap();
        let name = "another replica answers for a dead one";
        let text = run(&["find", file.path().to_str().unwrap(), name], 0);
        assert_says(&text, &["Milestone: n2 answers the read with the new value"]);
    }
}

#[test]
fn a_protocol_without_a_scenario_fails_its_guarantee() {
    struct EndlessWindow;
    impl katakv_core::Rules for EndlessWindow {
        fn limit_reached(&self, _: katakv_core::Counter, count: u64, max: u64) -> bool {
            count >= max && max != 2
        }
    }
    let scope = scopes::find("server-window").unwrap();
    let reports = [check::exhaust(Cluster::new(scope, &EndlessWindow), 1, |_| {})];
    let report = GuaranteeReport::new(&GUARANTEES[0], &reports).with_scenarios(&EndlessWindow);
    let why = "“a full window slides” must happen in server-window, and never does";
    assert_eq!(report.why_unmet(), Some((Verdict::Fails, why.to_owned())));
}

#[test]
fn find_marks_the_milestones_and_counts_those_of_a_prefix() {
    let name = "a follower detects the dead leader";
    let file = tempfile::NamedTempFile::with_suffix(".trace").unwrap();
    let from = |steps: &str, code| {
        std::fs::write(&file, format!("scope: detection\n{steps}")).unwrap();
        run(&["find", name, "--from", file.path().to_str().unwrap()], code)
    };
    assert_says(
        &from("n0 sends heartbeats", 0),
        &["has 5 steps", "Milestone: n0 is down"],
    );
    assert_says(
        &run(&["find", "detection", name, "--with", "heartbeats=0"], 1),
        &["no path passes every milestone"],
    );
}

#[test]
fn a_guarantee_prints_its_bounds_properties_scenarios_and_verdict() {
    let check = |flags| {
        check_in(
            "read-your-writes",
            &["stale-follower", "server-compaction"],
            flags,
            0,
        )
    };
    let text = check("");
    assert_says(
        &text,
        &[
            "read-your-writes: A client reads its own write",
            "exhausted n0 leads 1 2 1 epoch, 2 writes, 2 reads, 1 pre-vote, server settings, router,",
            "exhausted n0 leads 2 1 2 epochs, 1 write, 3 pre-votes, 1 compaction, server settings,",
            "property monotonic reads holds",
            "scenario a read passes a stale follower occurs in stale-follower",
            "The guarantee read-your-writes holds in the 2 of its 54 scopes",
            "37 of the shared scopes",
        ],
    );
    assert!(!text.contains("not exercised"), "{text}");
    assert_says(
        &check("--verbose"),
        &["linearizable not exercised", "push_commit: true"],
    );
    let json = parsed(&check("--json"));
    assert_eq!(json["scopes"][1]["bounds"]["epochs"], 2);
    assert_eq!(json["guarantees"][0]["verdict"], "holds");
    assert_eq!(
        json["guarantees"][0]["scenarios"]["a read passes a stale follower"],
        "occurs"
    );
}

#[test]
fn a_violation_comes_first_ends_the_search_and_can_be_read_as_a_trace() {
    let kept = ["figure-8", "window"];
    let text = check_in(
        "replication",
        &kept,
        "--mutant append-without-prev-check --threads 1",
        1,
    );
    let first = "The guarantee replication is VIOLATED: “log matching” does not hold in figure-8.";
    assert_eq!(text.lines().next(), Some(first));
    assert!(!text.contains("\nwindow "), "{text}");
    assert_says(&text, &["VIOLATED n0 leads", "Not searched: 1 of 2 scopes."]);
    assert_eq!(
        katakv_model_trace::Trace::from_text(&text).unwrap().scope,
        "figure-8"
    );
}

#[test]
fn a_guarantee_whose_property_is_violated_in_another_scope_does_not_hold() {
    let mutant = mutants::find("commit-on-one-copy").unwrap();
    let reports = [check::exhaust(
        Cluster::new(scopes::find("takeover").unwrap(), mutant.rules),
        1,
        |_| {},
    )];
    assert_eq!(reports[0].violated, ["quorum acknowledgements durable"]);
    let [replication, _, sessions] = GUARANTEES.each_ref().map(|it| GuaranteeReport::new(it, &reports));
    assert!(replication.scopes.is_empty() && sessions.violated().is_none());
    assert_says(
        &katakv_model_ui::guarantee::text(&replication),
        &[
            "The guarantee replication is VIOLATED",
            "quorum acknowledgements durable VIOLATED in takeover",
        ],
    );
}

#[test]
fn without_a_violation_a_scope_is_listed_even_if_a_limit_stops_it_at_once() {
    let mut scope = scopes::chosen("window", "").unwrap();
    scope.stop.states_max = 0;
    let reports = [check::exhaust(
        Cluster::new(scope, &katakv_core::Correct),
        1,
        |_| {},
    )];
    assert_eq!(reports[0].left, reports[0].unique);
    let report = GuaranteeReport::new(Guarantee::named("replication").unwrap(), &reports);
    assert_says(&katakv_model_ui::guarantee::text(&report), &["window 0 stopped"]);
}

#[test]
fn the_name_of_a_guarantee_selects_its_scopes() {
    let searched = |name: &str| {
        let (_, json, _) = output(&[
            "check",
            name,
            "--json",
            "--with",
            "epochs=1,crashes=0,heartbeats=0",
        ]);
        let scopes = parsed(&json)["scopes"].as_array().unwrap().clone();
        Vec::from_iter(scopes.iter().map(|it| {
            it["scope"]
                .as_str()
                .unwrap()
                .split(' ')
                .next()
                .unwrap()
                .to_owned()
        }))
    };
    assert_eq!(searched("--guarantee=replication"), GUARANTEES[0].scopes);
    assert_eq!(searched("failover"), GUARANTEES[1].scopes);
    assert_eq!(searched("crash-and-failover"), ["crash-and-failover"]);
    for name in ["read-your-writes", "--guarantee=read-your-writes"] {
        let text = run(&["liveness", name, "--with", "epochs=1"], 0);
        assert!(
            text.contains("a session's read is answered") && !text.contains("a move ends"),
            "{text}"
        );
    }
    assert!(run(&["check", "replicaton"], 2).contains("replication"));
    assert!(run(&["explore", "--guarantee", "tiny"], 2).contains("read-your-writes"));
}
