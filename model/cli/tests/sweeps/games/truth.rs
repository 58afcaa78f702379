//! Compares what the Explorer says with what has happened, on every golden trace and on seeded random games.

use super::{futures, game, request};
use crate::explorer::{address, explorer};
use crate::phrases::{Run, phrases};
use katakv_model_actors::Action;
use katakv_model_actors::world::digest::mix;
use katakv_model_mutants as mutants;
use katakv_model_search::own::onward;
use katakv_model_search::play::{Answer, Command, Game};
use katakv_model_trace::Trace;
use katakv_model_ui::diagram;
use katakv_model_ui::harm::Futures;
use serde_json::json;
use std::path::Path;
use std::sync::LazyLock;

static GOLDEN: LazyLock<Vec<Trace>> = LazyLock::new(|| {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../specs/traces");
    let read = |name| Trace::read(&folder.join(name)).expect("they are golden traces");
    ["mutants", "witnesses", "saved"].map(read).concat()
});

/// Every other game has a mutant.
static RANDOM: LazyLock<Vec<Game>> = LazyLock::new(|| {
    let verbs = "put-leader put-quorum get kill restart isolate reconnect stall resume timeout wait wait";
    let verbs = Vec::from_iter(verbs.split(' '));
    Vec::from_iter((0..120).map(|seed| {
        let below = |bound: usize, turn| mix([seed, turn, bound as u64]) as usize % bound;
        let commands = String::from_iter((0..14).map(|turn| {
            let limit = ["", "", "", ".0", ".3"][below(5, turn)];
            format!("{}-n{}{limit}_", verbs[below(verbs.len(), turn)], below(3, turn))
        }));
        let scope = ["sandbox", "sandbox with pre_vote=false"][below(2, 0)];
        let mutant = mutants::ALL[below(mutants::ALL.len(), 0)].name;
        game(scope, (seed % 2 == 1).then_some(mutant), &commands)
    }))
});

fn counterexamples() -> impl Iterator<Item = &'static Trace> {
    GOLDEN.iter().filter(|trace| trace.mutant.is_some())
}

/// Continues the counterexample of `mutant`.
fn continued(mutant: &str, commands: &str) -> Futures {
    let path = counterexamples().find(|it| it.mutant.as_deref() == Some(mutant));
    futures(path.expect("the mutant has a golden trace"), commands)
}

fn runs(game: &Game) -> impl Iterator<Item = Run<'_>> {
    let steps = game.states.iter().zip(&game.trace.steps);
    steps.map(|(before, action)| Run::new(&game.cluster, before, action))
}

fn page(want: &str, game: &Game) -> String {
    let mut request = request(
        want,
        game.trace.mutant.as_deref(),
        &Command::join(&game.commands()),
    );
    request["setting"]["scope"] = json!(game.trace.scope);
    explorer(request)["answer"]["markup"].to_string()
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    let (_, rest) = text.split_once(start).expect(start);
    rest.split_once(end).expect(end).0
}

/// A phrase of a kind that `Run` does not know fails, too.
fn check_step(run: &Run<'_>, event: &str, outcome: &str, context: &str) {
    assert!(run.is_called(event), "{event}\n{context}");
    for phrase in phrases(outcome).iter().filter(|phrase| !phrase.is_empty()) {
        assert_eq!(run.does(phrase), Some(true), "{event}: {phrase}\n{context}");
    }
    let acknowledges = run.after.history.acks.len() > run.before.history.acks.len();
    assert!(
        !acknowledges || outcome.contains("acknowledges"),
        "{event}\n{context}"
    );
}

#[test]
fn saved_traces_and_diagrams_say_what_each_step_has_done() {
    for trace in GOLDEN.iter().chain(RANDOM.iter().map(|game| &game.trace)) {
        let cluster = trace.cluster().unwrap();
        let states = trace.replay(&cluster).unwrap();
        let text = trace.with_violations().unwrap();
        assert_eq!(Trace::from_text(&text).unwrap().steps, trace.steps);
        let drawn = diagram::page(&diagram::TraceSteps::of(trace).unwrap());
        let mut drawn = drawn.split("\"description\":").skip(2);
        for (number, (before, action)) in (1..).zip(states.iter().zip(&trace.steps)) {
            let start = format!("\n{number:>4}. ");
            let event = between(&text, &start, "\n");
            let below = between(&text, &format!("{start}{event}\n"), "\n").trim();
            let outcome = below
                .strip_prefix("# ")
                .filter(|it| it.starts_with(char::is_lowercase));
            check_step(
                &Run::new(&cluster, before, action),
                event,
                outcome.unwrap_or_default(),
                &text,
            );
            assert!(
                drawn.next().unwrap().starts_with(&json!(event).to_string()),
                "{event}"
            );
        }
    }
}

#[test]
fn the_sandbox_says_what_each_step_has_done() {
    let mut said = String::new();
    for game in RANDOM.iter() {
        let board = page("board", game);
        let commands = Command::join(&game.commands());
        let context = format!("{}, {:?}: {commands}", game.trace.scope, game.trace.mutant);
        for (number, run) in (1..).zip(runs(game)) {
            let step = between(&board, &format!("<div>{number}. "), "</div>");
            let (event, outcome) = step.split_once(" <b>").unwrap_or((step, ""));
            check_step(&run, event, outcome.trim_end_matches("</b>"), &context);
            said += outcome;
        }
        if board.contains("“Run until quiet” elects") {
            let later = super::game(
                &game.trace.scope,
                game.trace.mutant.as_deref(),
                &(commands + "_wait"),
            );
            assert!(later.current.leader().is_some(), "{context}");
        }
    }
    for words in ["stops leading:", "is fresher", "grants", "refuses", "holds back"] {
        assert!(said.contains(words), "no game says “{words}”");
    }
}

/// The first line of the displayed history in which a get misses an acknowledged put. Like the model's oracle
/// for sessions, this checks only the results, and excuses a write only after LOST.
fn stale_get(board: &str) -> Option<&str> {
    let lines = board.split(r#"<p class=\"answer\">"#).skip(1);
    let mut written: Vec<(u8, &str)> = Vec::new();
    let number = |text: &str| text.split(',').next()?.parse::<u8>().ok();
    lines.map(|rest| between(rest, "", "</p>")).find(|line| {
        let (request, answer) = line.split_once(" → ").unwrap_or_default();
        if let Some((_, at)) = answer.split_once("acknowledged as ") {
            written.push((number(between(request, "=v", " ")).expect(line), at));
        } else if answer.contains("LOST") {
            // The session gives up its writes of that epoch.
            let epoch = between(request, " e", ":");
            written.retain(|(_, at)| between(at, "e", ":") != epoch);
        }
        let value = answer.split_once(": v").and_then(|(_, rest)| number(rest));
        answer.contains(", as of ") && written.iter().any(|(put, _)| value < Some(*put))
    })
}

#[test]
fn the_displayed_history_reads_its_writes() {
    let moves = [
        "put-quorum",
        "put-leader",
        "get-N",
        "get-N",
        "isolate_wait_put-quorum",
        "isolate_put-leader_wait",
        "kill-N_wait_restart-N",
        "reconnect-n0_reconnect-n1_reconnect-n2_wait",
    ];
    let board = |seed, mutant| {
        let commands = String::from_iter((0..8).map(|turn| {
            let node = format!("n{}", mix([seed, turn, 1]) % 3);
            moves[mix([seed, turn]) as usize % moves.len()].replace('N', &node) + "_"
        }));
        explorer(request("board", mutant, &format!("put-quorum_{commands}")))["answer"]["markup"].to_string()
    };
    let boards = Vec::from_iter((0..40).map(|seed| board(seed, None)));
    for (seed, board) in boards.iter().enumerate() {
        assert_eq!(stale_get(board), None, "seed {seed}");
    }
    for words in ["survived the failover?", "discards the value", "LOST, that"] {
        assert!(boards.iter().any(|board| board.contains(words)), "{words}");
    }
    assert!((0..40).any(|seed| stale_get(&board(seed, Some("no-token-check"))).is_some()));
}

#[test]
fn requests_that_share_an_id_keep_their_own_answers() {
    let client = continued("queue-bound-off-by-one", "isolate-n0.0_get-n0_wait_get-n0")
        .wrong
        .current
        .client;
    let answers = client.answers().join("\n");
    for words in [
        "get k → n0: no value",
        "delete k, level leader → n0: acknowledged",
    ] {
        assert!(answers.contains(words), "{answers}");
    }
    assert_eq!(client.harm, None);
}

#[test]
fn a_denial_names_the_rule_that_has_stopped_the_core() {
    // This mutant lets a learner vote, so being one is not the reason.
    let scope = "sandbox with losses=1,pre_vote=false";
    let commands = "isolate-n0_wipe-n1.0_timeout-n1.0_timeout-n2";
    for (mutant, reason) in [
        (None, "a learner has no vote"),
        (Some("learner-campaigns"), "it "),
    ] {
        let said = checked_outcomes(&game(scope, mutant, commands));
        assert!(
            said.contains(&format!("does not vote for n2: {reason}")),
            "{said}"
        );
    }
}

/// Checks every step of `game`, and returns what is said of them.
fn checked_outcomes(game: &Game) -> String {
    String::from_iter((1..).zip(runs(game)).map(|(number, run)| {
        let description = game.description(number);
        let outcome = description.in_full().unwrap_or_default();
        check_step(
            &run,
            &description.event,
            &outcome,
            &format!("{:?}", game.trace.mutant),
        );
        outcome
    }))
}

#[test]
fn another_entry_with_the_same_id_is_no_copy() {
    let commands = "settle_put-quorum_kill-n0_restart-n0_timeout-n1_put-quorum";
    let said = checked_outcomes(&continued("vote-sent-before-sync", commands).wrong);
    assert!(said.contains("n1 commits up to e1:2 (synced on n1)"), "{said}");
}

#[test]
fn an_invalid_message_is_said_to_be_refused() {
    let said = checked_outcomes(&continued("vote-without-freshness", "settle").wrong);
    assert!(said.contains("n0 refuses the message as invalid"), "{said}");
}

#[test]
fn a_question_about_a_level_is_not_called_a_read() {
    let said = checked_outcomes(&continued("level-status-lost-from-log", "await-n1").wrong);
    assert!(said.contains("n1 answers “LOST"), "{said}");
}

#[test]
fn the_summary_of_a_path_names_a_step() {
    for trace in counterexamples() {
        let summary = futures(trace, "").path_summary().unwrap_or_default();
        assert!(!summary.contains(": …"), "{:?}: {summary}", trace.mutant);
    }
}

#[test]
fn an_ending_has_the_answer_that_the_last_one_contradicts() {
    let both = continued("vote-without-freshness", "get-n0_get-n1");
    let ending = both.wrong.ending(&both.correct).join("\n");
    assert!(
        ending.contains("n0: v0, as of e1:2") && ending.contains("LOST"),
        "{ending}"
    );
}

#[test]
fn an_ending_says_that_it_omits_earlier_answers() {
    let game = game("sandbox", None, &"put-quorum_".repeat(9));
    assert_eq!(game.ending(&game)[0], "(Earlier answers are left out.)");
}

#[test]
fn a_violation_blames_a_node_only_for_an_answer_that_it_has_given() {
    for trace in counterexamples() {
        let game = futures(trace, "").wrong;
        let said = game.violations().concat();
        for id in game.current.ids() {
            let is_blamed = ["answers", "reports"]
                .iter()
                .any(|verb| said.contains(&format!("{id} {verb}")));
            assert!(!is_blamed || runs(&game).last().unwrap().replies_at(id), "{said}");
        }
    }
}

#[test]
fn the_client_knows_only_the_replies_that_were_delivered() {
    let mut undelivered = 0;
    for trace in counterexamples() {
        let game = futures(trace, "").wrong;
        for end in 0..=game.trace.steps.len() {
            let mut path = game.trace.clone();
            path.steps.truncate(end);
            let delivered = Vec::from_iter(runs(&game).take(end).flat_map(|run| run.delivered_replies()));
            for exchange in futures(&path, "").wrong.current.client.exchanges {
                match &exchange.answer {
                    Answer::Reply(reply) => assert!(delivered.contains(reply), "{exchange}: {path:?}"),
                    _ => undelivered += usize::from(game.cluster.scope.client.is_some()),
                }
            }
        }
    }
    assert!(undelivered > 0);
}

#[test]
fn a_request_that_is_answered_in_the_end_is_no_harm() {
    for (mutant, commands) in [
        (
            "heartbeat-hides-a-gap",
            "isolate-n2_put-quorum_drop_reconnect-n2_wait_get-n2",
        ),
        ("never-steps-down", "isolate-n0_put-quorum_wait_reconnect-n0"),
    ] {
        let game = game("sandbox with network=Unordered", Some(mutant), commands);
        assert_eq!(game.current.client.harm, None, "{mutant}");
    }
}

#[test]
fn no_harm_rests_on_the_clients_own_delete_or_on_a_node_that_has_panicked() {
    for (mutant, commands) in [
        ("queue-bound-off-by-one", "settle.4_read-n0_read-n0"),
        (
            "compacts-unapplied",
            "isolate-n0_wait_reconnect-n0_isolate-n1_wait_kill-n0_restart-n0_get-n0",
        ),
    ] {
        assert_eq!(continued(mutant, commands).wrong.current.client.harm, None);
    }
}

#[test]
fn a_message_that_the_mutant_loses_does_not_reach_the_correct_protocol() {
    for trace in counterexamples() {
        let both = futures(trace, "");
        for lost in both.wrong.current.state.network().envelopes() {
            let delivery = Action::Deliver {
                from: lost.from,
                to: lost.to,
                msg: lost.msg.clone(),
            };
            let [wrong, correct] = [&both.wrong, &both.correct].map(|it| it.trace.steps.contains(&delivery));
            assert!(wrong || !correct, "{:?}: {delivery}", trace.mutant);
        }
    }
}

#[test]
fn both_futures_name_an_action_that_differs() {
    for (mutant, commands, words) in [
        (
            "commit-on-one-copy",
            "put-quorum.1_fate-n1",
            "Only with the bug does action 2 happen",
        ),
        (
            "pre-vote-against-a-leader",
            "timeout-n1_put-all-n1",
            "and at n0 without it",
        ),
        (
            "pre-vote-against-a-leader",
            "timeout-n1_kill",
            "Action 2 happens at n1 with the bug, and at n0 without it",
        ),
    ] {
        assert!(
            page("futures", &game("sandbox", Some(mutant), commands)).contains(words),
            "{words}"
        );
    }
}

#[test]
fn a_stalled_disk_costs_one_epoch_however_long_the_player_waits() {
    let game = game("sandbox", None, &format!("kill-n0_stall-n1{}", "_wait".repeat(9)));
    assert!(game.current.state.all().all(|it| it.node().epoch().0 <= 2));
}

#[test]
fn the_list_of_steps_calls_no_step_down_a_heartbeat() {
    let (scope, path) = address(&explorer(request("steps", None, "kill-n1_kill-n2_wait"))["answer"]);
    let ask = |ask, path: &[_]| explorer(json!({"ask": ask, "setting": {"scope": scope}, "path": path}));
    assert_eq!(
        ask("taken", &path)
            .to_string()
            .matches("sends heartbeats")
            .count(),
        8
    );
    assert!(!ask("next", &path[..11]).to_string().contains("sends heartbeats"));
}

#[test]
fn every_game_takes_a_put_and_can_be_searched_from() {
    let continued = counterexamples().map(|trace| futures(trace, "wait_put-quorum_get").correct);
    let continued = Vec::from_iter(continued);
    for game in continued.iter().filter(|game| game.current.leader().is_some()) {
        assert_eq!(game.turns[1].refusal, None, "{:?}", game.trace);
        assert_eq!((game.violated_at, &game.current.client.harm), (None, &None));
    }
    for Game { trace, cluster, .. } in continued.iter().chain(RANDOM.iter()) {
        assert_eq!(
            onward::scope_after(trace, cluster.scope, cluster.rules).err(),
            None
        );
    }
}
