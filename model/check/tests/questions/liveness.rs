//! What happens in every fair run.

use crate::expressions::rows;
use crate::{read, run};
use katakv_model::diagram::{self, TraceSteps};
use katakv_model::search::mutant_search;
use katakv_model::{Trace, mutants, scopes};
use katakv_model_search::check::Verdict;
use katakv_model_search::liveness::{BUILT_IN, BuiltIn, Cycle};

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
                         ¦ writes > 0  ¦ false                                   ¦ 3 ¦ never applied
        --with=start=leading,crashes=1 ¦ true ¦ n0.serves                        ¦ 1 ¦ n0 crashes
        --with=start=leading,crashes=1 --only=crashes==0 ¦ true ¦ n0.serves      ¦ 0 ¦ s, only on paths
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
            code != "1" || Cycle::of_trace(&read(&printed).unwrap()[0]).is_some(),
            "{printed}"
        );
    }
}

#[test]
fn each_built_in_property_alone_catches_a_mutant_where_it_holds_for_the_sound_rules() {
    let caught = mutants::ALL
        .iter()
        .filter_map(|mutant| Some((mutant, BuiltIn::catching(mutant)?)));
    let found = caught.map(|(mutant, property)| {
        let mut scope = scopes::find(mutant.scope).unwrap();
        assert_eq!(
            [scope.limits, property.scope().limits],
            [katakv_core::Limits::of_server(); 2]
        );
        let (sound, wrong) = (property.check(scope, None, |_| {}), mutant_search::run(mutant));
        assert_eq!(
            (sound.verdict, wrong.killed_by_one()),
            (Verdict::Holds, Some(property.name)),
            "{}",
            sound.text
        );
        assert!(
            diagram::picture(&TraceSteps::of(&wrong.trace.unwrap()).unwrap()).contains("class=\"cycle\"")
        );
        scope.stop.states_max = sound.unique / 50;
        assert_eq!(property.check(scope, None, |_| {}).verdict, Verdict::NotExhausted);
        property.name
    });
    assert!(found.eq(BUILT_IN.iter().map(|property| property.name)));
    assert!(
        run(&["liveness", "a move ends", "--with", "moves=0", "--json"], 3).contains("\"not exercised\"")
    );
    assert!(run(&["liveness", "--with", "moves=0,crashes=0,writes=0"], 3).contains("every fair run"));
}

#[test]
fn a_trace_ends_in_a_cycle_only_if_its_last_steps_can_repeat() {
    let (beat, append) = (
        "n0 sends heartbeats\n",
        "n0 -> n1: Append e1 prev e1:1 commit 1 entries []\n",
    );
    let round = format!("{beat}{append}n1 -> n0: Appended e1 matched 1\n");
    for (steps, said) in [
        (
            beat.to_owned(),
            "A standstill: step 1 can repeat for ever, without n1 and n2, and no replica changes.",
        ),
        (round.clone(), ""),
        (
            round.repeat(2),
            "A standstill: steps 4 to 6 can repeat for ever, without n2, and no replica changes.",
        ),
        (
            format!("{round}{beat}{beat}{append}{append}n2 crashes, with nothing unsynced, and restarts"),
            "",
        ),
        (
            format!("{round}{beat}{beat}{beat}{append}{append}"),
            "A standstill: steps 5 to 8 can repeat for ever, without n2, and no replica changes.",
        ),
    ] {
        let trace = Trace::from_text(&format!(
            "scope: base with start=leading,heartbeats=9,skip_no_op_deliveries=false,crashes=1\n{steps}"
        ))
        .unwrap();
        assert_eq!(
            Cycle::of_trace(&trace)
                .map(|cycle| cycle.to_string())
                .unwrap_or_default(),
            said
        );
    }
}
