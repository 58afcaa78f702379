//! What happens in every fair run.

use crate::claims::explained;
use crate::expressions::rows;
use crate::{read, run};
use katakv_model_actors::scopes;
use katakv_model_mutants as mutants;
use katakv_model_search::check::Verdict;
use katakv_model_search::liveness::{BUILT_IN, BuiltIn};
use katakv_model_search::mutant_search;
use katakv_model_ui::diagram;
use katakv_model_ui::diagram::TraceSteps;
use std::collections::BTreeSet;

#[test]
fn a_goal_is_reached_or_missed_for_ever_or_left_open() {
    // With `epochs=1`, each election after the first is beyond the budget.
    for [flags, whenever, eventually, code, said] in rows(
        r#"
        --with=crashes=1 ¦ crashes > 0 ¦ nodes.exists(n, n.serves)               ¦ 0 ¦ holds in every fair run
        --one-away       ¦ true        ¦ nodes.exists(n, n.serves && !n.is_away) ¦ 0 ¦ holds in every fair run
        --one-away       ¦ n0.is_away  ¦ !n0.serves                              ¦ 0 ¦ holds at once
        --one-away       ¦             ¦ nodes.all(n, n.commit > 0)              ¦ 1 ¦ stays away
                         ¦             ¦ nodes.all(n, n.commit > 0)              ¦ 0 ¦ holds in every fair run
        --with=network=duplicating ¦   ¦ nodes.all(n, n.commit > 0)              ¦ 0 ¦ holds in every fair run
                         ¦             ¦ n1.serves                               ¦ 1 ¦ The faults end before step 9:
                         ¦             ¦ n0.epoch == 0                           ¦ 0 ¦ holds at once
                         ¦ true        ¦ n0.epoch == 0                           ¦ 1 ¦ A standstill
                         ¦ last.kind == "heartbeat" ¦ last.kind == "timeout"     ¦ 1 ¦ A standstill
        --one-away       ¦             ¦ n0.epoch == 0                           ¦ 3 ¦ `--whenever true`
        --with=start=leading,writes=1 --one-away ¦ last.kind == "write" ¦ last.node == "n2" ¦ 1 ¦ n2 stays away
        --with=start=leading,writes=1 --one-away ¦ last.kind == "write" ¦ last.node != "n0" && last.node != "n1" ¦ 1 ¦ n2 stays away
                         ¦ writes > 0  ¦ false                                   ¦ 3 ¦ never applied
        --with=start=leading,crashes=1 ¦ true ¦ n0.serves                        ¦ 1 ¦ n0 crashes
        --with=start=leading,crashes=1 --only=crashes==0 ¦ true ¦ n0.serves      ¦ 0 ¦ `crashes==0` until the faults end
        --with=start=leading,writes=1,client={writes=[],reads=1} ¦ last.kind == "request" ¦ last.message.kind == "Reply" ¦ 0 ¦ every fair run
        --with=start=leading,losses=2,losses_at_once=true ¦ losses == 2 && !n0.is_voter ¦ n0.is_voter ¦ 3 ¦ not decided
                         ¦ n0.serves   ¦ n0.log[9].is_write                      ¦ 2 ¦ at the end of this path
                         ¦             ¦ a move end                              ¦ 2 ¦ did you mean "a move ends"?
    "#,
    ) {
        let mut args = vec!["check", "base with disks=Immediate", "--eventually", eventually];
        args.extend(
            flags.split_whitespace().chain(
                ["--whenever", whenever]
                    .into_iter()
                    .filter(|_| !whenever.is_empty()),
            ),
        );
        let printed = run(&args, code.parse().unwrap());
        assert!(printed.contains(said), "{args:?}: {printed}");
        assert!(
            code != "1" || explained(&printed).failure().is_some(),
            "{printed}"
        );
    }
}

#[test]
fn each_built_in_property_alone_catches_a_mutant_where_it_holds_for_the_correct_rules() {
    let caught = mutants::ALL
        .iter()
        .filter_map(|mutant| Some((mutant, BuiltIn::catching(mutant)?)));
    let found = caught.map(|(mutant, property)| {
        let mut scope = scopes::find(mutant.scope).unwrap();
        assert_eq!(
            [scope.limits, property.scopes()[0].limits],
            [katakv_core::Limits::of_server(); 2]
        );
        let (correct, wrong) = (property.check(scope, None, |_| {}), mutant_search::run(mutant));
        assert_eq!(
            (correct.verdict, wrong.caught_by_one()),
            (Verdict::Holds, Some(property.name)),
            "{}",
            correct.text
        );
        assert!(
            diagram::picture(&TraceSteps::of(&wrong.trace.unwrap()).unwrap()).contains("class=\"cycle\"")
        );
        scope.stop.states_max = correct.unique / 50;
        assert_eq!(property.check(scope, None, |_| {}).verdict, Verdict::NotExhausted);
        property.name
    });
    let all = BUILT_IN.iter().map(|property| property.name);
    assert_eq!(BTreeSet::from_iter(found), BTreeSet::from_iter(all));
    assert!(
        run(&["liveness", "a move ends", "--with", "moves=0", "--json"], 3).contains("\"not exercised\"")
    );
    assert!(run(&["liveness", "--with", "moves=0,crashes=0,writes=0"], 3).contains("every fair run"));
}

#[test]
fn liveness_names_its_bounds_in_words_and_ends_with_a_verdict() {
    for (flags, code, verdict) in [
        (["--with", "epochs=1"], 0, "Liveness holds "),
        (["--with", "writes=0"], 3, "Liveness is NOT SHOWN: "),
        (
            ["--mutant", "token-must-be-passed"],
            1,
            "# Liveness is VIOLATED: ",
        ),
    ] {
        let text = run(&[&["liveness", "read-your-writes"], &flags[..]].concat(), code);
        let title = text.lines().next().unwrap().split_once("): ").unwrap().0;
        assert!(title.contains(" epoch") && !title.contains('='), "{text}");
        assert!(text.lines().last().unwrap().starts_with(verdict), "{text}");
    }
}

#[test]
fn a_run_without_a_majority_is_beyond_the_assumptions() {
    let lost = "base with disks=immediate,start=leading,losses=1";
    let printed = run(
        &[
            "check",
            lost,
            "--eventually",
            "after a leader dies, another serves",
        ],
        0,
    );
    assert!(
        printed.contains("no majority are beyond the assumptions"),
        "{printed}"
    );
    // One's own property gets the path, on which the last voter campaigns for ever.
    let own = [
        "--one-away",
        "--whenever",
        "n0.is_away",
        "--eventually",
        "nodes.exists(n, n.serves)",
    ];
    let printed = run(&[&["check", lost], &own[..]].concat(), 3);
    assert!(
        printed.contains("not decided") && printed.contains("since it has no majority"),
        "{printed}"
    );
    assert!(
        printed.matches("campaigns").count() > 10 && explained(&printed).failure().is_none(),
        "{printed}"
    );
    let json = run(&[&["check", lost, "--json"], &own[..]].concat(), 3);
    assert_eq!(read(json), read(printed));
    // With a majority a lost disk excuses nothing.
    let wrong = [
        "liveness",
        "a committed write reaches every replica",
        "--mutant",
        "heartbeat-hides-a-gap",
    ];
    run(
        &[&wrong[..], &["--with", "losses=1,crashes=0,disks=immediate"]].concat(),
        1,
    );
}

#[test]
fn only_a_fair_cycle_without_the_goal_is_a_violation() {
    let beat = "n0 sends heartbeats\n";
    let answer = |node| {
        format!(
            "n0 -> {node}: Append e1 prev e1:1 commit 1 entries []\n{node} -> n0: Appended e1 matched 1\n"
        )
    };
    let (alone, both) = (
        format!("{beat}{}", answer("n1")),
        format!("{beat}{}{}", answer("n1"), answer("n2")),
    );
    for (goal, away, steps, said) in [
        ("n1.serves", "", beat.to_owned(), "ends in no cycle"),
        ("n1.serves", "", beat.repeat(2), "no fair run"),
        ("n1.serves", "", alone.repeat(2), "no fair run"),
        (
            "n1.serves",
            "",
            both.repeat(2),
            "A standstill: steps 6 to 10 can repeat for ever, and no",
        ),
        (
            "n1.serves",
            "n2 stays away",
            alone.repeat(2),
            "steps 4 to 6 can repeat for ever, without n2",
        ),
        ("n1.serves", "n5 stays away", alone.repeat(2), "no fair run"),
        ("last.node == 'n2'", "", both.repeat(2), "ends in no cycle"),
    ] {
        let scope = "base with start=leading,heartbeats=9,skip_no_op_deliveries=false";
        let text =
            format!("scope: {scope}\neventually: {goal}\nThe faults end. {away}\nThe cycle begins.\n{steps}");
        let found = explained(&text);
        assert!(found.text().contains(said), "{}", found.text());
        assert_eq!(found.failure().is_some(), said.contains("for ever"), "{text}");
        assert_eq!(
            found.claimed.to_itf().unwrap().get("loop").is_some(),
            found.failure().is_some()
        );
    }
}
